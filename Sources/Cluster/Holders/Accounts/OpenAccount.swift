import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// An account that a holder is asking about, or has an allowance of.
///
/// It has one round of operations in flight. Later requests wait for its answers, so they keep their order, and an
/// allowance that comes with the answers can serve them.
struct OpenAccount {
    struct Loan {
        var view: AccountView
        /// When to ask for the next loan, if this one is still in use.
        var renewAt: ClockTime
        /// When it was last seen in use.
        var usedAt: ClockTime

        func isInWindows(of answer: AccountAnswer) -> Bool {
            view.answer.windows.elementsEqual(answer.windows) { $0.end == $1.end }
        }
    }

    let key: KeyBytes
    private(set) var demand: AccountDemand
    private var queue = ShortList<WaitingRequest>()
    /// Requests that the log could not decide yet. They go before the ``queue``.
    private var repeated: [WaitingRequest] = []
    /// The number of operations in flight, and how many of them have requests.
    private var operations: Int = 0
    private var operationsWithRequests: Int = 0
    /// The number of operations in flight that belong to calls for several permits. They wait for no round.
    private var callOperations: Int = 0
    /// Whether one of the ``callOperations`` asks for an allowance.
    private(set) var isBorrowing: Bool = false
    /// Its allowance in the table; nil if there is none.
    private(set) var loan: Loan?
    private let inPlace = InPlace()

    init(key: KeyBytes, demand: AccountDemand) { (self.key, self.demand) = (key, demand) }

    var isInRound: Bool { operations > 0 }
    var awaitsAnswers: Bool { operations + callOperations > 0 }
    @inline(__always) var isIdle: Bool { !awaitsAnswers && queue.isEmpty && repeated.isEmpty && loan == nil }

    /// Whether requests wait in the queue, and none is ahead of them.
    @inline(__always) var hasRequestsToServe: Bool { !queue.isEmpty && operationsWithRequests == 0 && repeated.isEmpty }

    func needsReview(now: ClockTime) -> Bool {
        loan != nil || !repeated.isEmpty || queue.first?.deadline ?? now + 1 <= now
    }

    mutating func noteDemand(requests: Int64, tokens: Int64, now: ClockTime) {
        demand.add(requests: requests, tokens: tokens, now: now)
    }

    // MARK: Requests

    mutating func enqueue(_ waiting: WaitingRequest) { queue.append(waiting) }

    mutating func takeQueue() -> ShortList<WaitingRequest> { queue.takeAll() }

    /// Puts back what is left after ``takeQueue()``.
    mutating func requeue(_ rest: ShortList<WaitingRequest>) { queue = rest }

    mutating func repeatLater(_ requests: some Sequence<WaitingRequest>) { repeated += requests }

    /// Lets the repeated requests ask again, and takes out all whose deadline has come. They must wait for
    /// the answers to their round, also to a direct call that `isAhead`.
    mutating func review(isAhead: Bool, now: ClockTime) -> [WaitingRequest] {
        if !isInRound, !isAhead { queue = ShortList(repeated.takeAll()) + queue }
        let late: [WaitingRequest] = (repeated + queue).filter { $0.deadline <= now }
        repeated.removeAll { $0.deadline <= now }
        if !late.isEmpty { queue = ShortList(queue.filter { $0.deadline > now }) }
        return late
    }

    // MARK: Operations

    mutating func noteAsked(requests: Int, isOfCall: Bool, borrows: Bool) {
        if isOfCall {
            callOperations += 1
            if borrows { isBorrowing = true }
        } else {
            operations += 1
            if requests > 0 { operationsWithRequests += 1 }
        }
    }

    mutating func noteAnswered(requests: Int, isOfCall: Bool, borrows: Bool) {
        if isOfCall {
            callOperations -= 1
            if borrows { isBorrowing = false }
        } else {
            operations -= 1
            if requests > 0 { operationsWithRequests -= 1 }
        }
    }

    /// Notes that an operation of the round has lost all its requests before it left.
    mutating func noteEmptiedOperation() { operationsWithRequests -= 1 }

    // MARK: The loan

    mutating func begin(_ loan: Loan) { self.loan = loan }
    mutating func noteUseOfLoan(now: ClockTime) { loan?.usedAt = now }
    mutating func endLoan() { loan = nil }
}
