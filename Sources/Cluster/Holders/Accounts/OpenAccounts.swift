import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore

/// The accounts that a holder is asking about or has an allowance of, and its operations on their way to the log.
///
/// An account has one round of operations in flight. Later requests wait for its answers, so they keep their order,
/// and an allowance that comes with the answers can serve them.
struct OpenAccounts {
    struct Account {
        let key: KeyBytes
        var demand: AccountDemand
        var queue = ShortList<Holder.Waiting>()
        /// Requests that the log could not decide yet. They go before the ``queue``.
        var repeated: [Holder.Waiting] = []
        /// The number of operations in flight, and how many of them have requests.
        var operations: Int = 0
        var operationsWithRequests: Int = 0
        /// The number of operations in flight that belong to calls for several permits. They wait for no round.
        var callOperations: Int = 0
        /// Whether one of the ``callOperations`` asks for an allowance.
        var isBorrowing: Bool = false
        /// Its allowance in the table; nil if there is none.
        var loan: Loan?
        let inPlace = InPlace()
    }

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

    /// An operation without an answer.
    struct Asked {
        /// The account with the limits that were asked for; nil if no account waits for the answer.
        var account: RequestedBucket?
        var requests = ShortList<Holder.Waiting>()
        /// How many of the first requests have timed out. Their tokens go back.
        var timedOut: Int = 0
        /// Whether the holder has or gets tokens that must go back before it leaves.
        var concernsLoan: Bool = false
        var since: ClockTime
        /// False if the clock may have stopped after ``since``, so that an allowance would have no known end.
        var mayLend: Bool = true
        /// Whether the log decides it together with the other operations of its call.
        var isOfCall: Bool = false
        let inPlace = InPlace()
    }

    var open = WorkTable<BucketID, Account>()
    /// Accounts that may have something to do. Some are listed twice.
    var due: [BucketID] = []
    var asked = WorkTable<UInt64, Asked>()
    var spareViews = SpareObjects<AccountView>()
    /// The operations that have not left yet. Their numbers end just before ``nextNumber``.
    var unsent: [AccountOperation] = []
    var nextNumber: UInt64 = 1
    /// No operation with a lower number waits for its answer.
    var oldestNumber: UInt64 = 1
    /// When an answer last came.
    var heardAt = ClockTime(ns: .min)
    /// Tokens that were counted for calls that have not passed.
    var unused: [AccountResult] = []
    var waitingCount: Int = 0
    var loanCount: Int = 0
    var nextReview = ClockTime(ns: .min)
    /// The demand of accounts that were open a moment ago. Each has one place, which the next account may take.
    private var recent: [(id: BucketID, demand: AccountDemand)?] = []

    /// The maximum number of accounts with an allowance.
    static let maximumLoans: Int = 8_192
    private static let recentCount: Int = 8_192

    func hasLoan(of id: BucketID) -> Bool {
        loanCount > 0 && open.place(of: id).map { open[at: $0].loan != nil } == true
    }

    /// Opens an account, unless it is open.
    mutating func begin(_ id: BucketID, key: KeyBytes, now: ClockTime) {
        if let demand = demand(ofClosed: id, now: now) { open.insert(Account(key: key, demand: demand), as: id) }
    }

    /// What was asked of an account lately; nil if it is open.
    mutating func demand(ofClosed id: BucketID, now: ClockTime) -> AccountDemand? {
        guard open.place(of: id) == nil else { return nil }
        if recent.isEmpty { recent = Array(repeating: nil, count: OpenAccounts.recentCount) }
        return recent[OpenAccounts.place(of: id)].flatMap { $0.id == id ? $0.demand : nil } ?? AccountDemand(now: now)
    }

    mutating func keep(_ demand: AccountDemand, ofClosed id: BucketID) {
        recent[OpenAccounts.place(of: id)] = (id, demand)
    }

    /// Closes an account that has nothing left to do.
    mutating func closeIfIdle(_ id: BucketID) {
        guard let at = open.place(of: id), open[at: at].operations == 0, open[at: at].isEmpty else { return }
        keep(open[at: at].demand, ofClosed: id)
        open.removeValue(forKey: id)
    }

    /// Counts tokens that a request was admitted with, although no allowance had them.
    mutating func noteAdmitted(_ tokens: Int64, of id: BucketID, now: ClockTime) {
        if let at = open.place(of: id) {
            open[at: at].demand.add(requests: 0, tokens: tokens, now: now)
        } else if recent[OpenAccounts.place(of: id)]?.id == id {
            recent[OpenAccounts.place(of: id)]!.demand.add(requests: 0, tokens: tokens, now: now)
        }
    }

    mutating func send(_ operation: consuming AccountOperation, _ waiting: consuming Asked) {
        unsent.append(operation)
        asked.insert(waiting, as: nextNumber)
        nextNumber += 1
    }

    /// Takes out the requests that have timed out while a client had no node. They must not use up a quota, or lock
    /// their key out, long after their callers were answered.
    mutating func refreshUnsent(first: UInt64) {
        for i in unsent.indices {
            let number: UInt64 = first + UInt64(i)
            guard case .request(var request) = unsent[i], let late: Int = asked[number]?.timedOut, late > 0 else {
                continue
            }
            (request.count, request.want) = (request.count - UInt32(late), 0)
            unsent[i] = .request(request)
            asked[known: number].requests = ShortList(asked[known: number].requests.dropFirst(late))
            asked[known: number].timedOut = 0
            guard asked[known: number].requests.isEmpty, !asked[known: number].isOfCall else { continue }
            open[known: request.account].operationsWithRequests -= 1
        }
    }

    mutating func takeAsked(_ number: UInt64) -> Asked? {
        defer { while oldestNumber < nextNumber, asked.place(of: oldestNumber) == nil { oldestNumber += 1 } }
        return asked.removeValue(forKey: number)
    }

    /// The numbers of the operations that have left and have no answer, in ascending order.
    var sentNumbers: [UInt64] { asked.keys().filter { $0 < nextNumber - UInt64(unsent.count) }.sorted() }

    /// Since when an operation has had no answer; nil if all have one.
    var unansweredSince: ClockTime? { asked.isEmpty ? nil : asked[known: oldestNumber].since }

    private static func place(of id: BucketID) -> Int { Int(truncatingIfNeeded: id.high) & (recentCount - 1) }
}

extension OpenAccounts.Account {
    fileprivate var isEmpty: Bool { queue.isEmpty && repeated.isEmpty && loan == nil && callOperations == 0 }
}
