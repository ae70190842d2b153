/// How many requests there were, and what became of them.
package struct Tally: Equatable, Sendable {
    package private(set) var requests = 0
    package private(set) var refused = 0
    package private(set) var shadowed = 0
    package private(set) var unanswered = 0
    package private(set) var admittedAlone = 0

    package init() {}

    mutating func add(_ outcome: Recording.Outcome) {
        requests += 1
        switch outcome {
        case .allowed: break
        case .refused: refused += 1
        case .shadowed: shadowed += 1
        case .admittedAlone: admittedAlone += 1
        case .unanswered: unanswered += 1
        }
    }
}

/// The same requests in two runs, and as the real cluster decided them.
package struct Tallies: Equatable, Sendable {
    package private(set) var recorded = Tally()
    package private(set) var before = Tally()
    package private(set) var after = Tally()

    package init() {}

    mutating func add(recorded: Recording.Outcome, before: Recording.Outcome, after: Recording.Outcome) {
        self.recorded.add(recorded)
        self.before.add(before)
        self.after.add(after)
    }

    package var requests: Int { recorded.requests }

    /// Whether callers would notice a difference between the runs.
    var differs: Bool {
        (before.refused, before.unanswered, before.admittedAlone) != (
            after.refused, after.unanswered, after.admittedAlone
        )
    }

    /// How many more requests were not served in the second run.
    var change: Int { after.refused + after.unanswered - before.refused - before.unanswered }
}
