import MillraceLimiterCore

/// The rules that count a proxy's visitor. They are asked in order, as ordinary calls, until one refuses.
///
/// Earlier tokens stay spent. Giving them back would let more than a burst pass, since an owner frees its latest tokens
/// first, and it would stop the key's lending.
struct Chain {
    /// One rule's call, before it is made.
    struct Link {
        let key: [UInt8]
        var answer: DecisionAnswer
        var invocation: Invocation?
        var note: CallNote?
    }

    private var current: Link
    private var later: ArraySlice<Link>
    private let drift: DriftBound

    /// The most rules in one request.
    static let maximumLength: Int = 8

    init(_ first: Link, then later: [Link], drift: DriftBound) {
        self.current = first
        self.later = later[...]
        self.drift = drift
    }

    var hasLaterRules: Bool { !later.isEmpty }

    /// Whether one of several rules may hold the visitor back. Nothing may be taken then unless the caller can wait.
    var needsPatience: Bool {
        hasLaterRules && (current.answer.bucket.maximumWait > 0 || later.contains { $0.answer.bucket.maximumWait > 0 })
    }

    /// Asks the table for as many rules as it admits. Returns the first other step, or else the last rule's.
    mutating func step(by acquirer: Acquirer) -> Acquirer.Step {
        while true {
            let step: Acquirer.Step = acquirer.step(
                taking: 1, key: current.key, drift: drift, answer: current.answer, by: current.invocation,
                note: current.note)
            guard case .decided(let decision, _) = step, goesOn(after: decision) else { return step }
        }
    }

    /// Takes the decision of the rule that was asked last. Returns false if that decides the request.
    mutating func goesOn(after decision: Decision) -> Bool {
        guard decision.isAllowed, var next = later.popFirst() else { return false }
        var passed: DecisionAnswer = current.answer
        next.answer.earlier = passed.earlier.takeAll()
        next.answer.earlier.append(DecisionAnswer.Admission(answer: passed, decision: decision))
        current = next
        return true
    }
}
