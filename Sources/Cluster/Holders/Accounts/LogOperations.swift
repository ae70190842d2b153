import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// A holder's operations on their way to the log, by number, until each has its one outcome.
///
/// An operation takes a number for each of its ``AccountOperation/records``.
struct LogOperations: ~Copyable {
    /// A record without an answer.
    struct Asked {
        /// The account with the limits that were asked for; nil if no account waits for the answer.
        var account: RequestedBucket?
        var requests = ShortList<WaitingRequest>()
        /// How many of the first requests have timed out. Their tokens go back.
        var timedOut: Int = 0
        /// Whether the holder has or gets tokens that must go back before it leaves.
        var concernsLoan: Bool = false
        var since: ClockTime
        /// False if the clock may have stopped after ``since``, so that an allowance would have no known end.
        var mayLend: Bool = true
        /// Whether it is a permit of a ``LoggedCall``.
        var isOfCall: Bool = false
        let inPlace = InPlace()
    }

    private var asked = WorkTable<UInt64, Asked>()
    /// The operations that have not left yet, and the number of the first one.
    private var unsent: [AccountOperation] = []
    private var firstUnsent: UInt64 = 1
    private(set) var nextNumber: UInt64 = 1
    /// No operation with a lower number waits for its answer.
    private var oldestNumber: UInt64 = 1
    /// When an answer last came.
    private(set) var heardAt = ClockTime(ns: .min)
    /// Since when one of the ``DirectCalls`` has had no outcome. They share their way to the log with these operations.
    private var directSince: ClockTime?
    /// A holder whose operation has had no answer for this long is cut off from the log.
    private let isolationAfter: Int64
    private let inPlace = InPlace()

    init(isolationAfter: Int64) { self.isolationAfter = isolationAfter }

    var isEmpty: Bool { asked.isEmpty }

    /// Since when an operation has had no answer; nil if all have one.
    var unansweredSince: ClockTime? { asked.isEmpty ? nil : asked[known: oldestNumber].since }

    /// False once the log has left a request unanswered for longer than a failover takes.
    func reachesLog(now: ClockTime) -> Bool { now - min(unansweredSince ?? now, directSince ?? now) <= isolationAfter }

    mutating func noteDirectCalls(unansweredSince: ClockTime?) { directSince = unansweredSince }

    /// Whether an operation returns tokens, or may bring some.
    var concernLoans: Bool { !asked.keys(where: \.concernsLoan).isEmpty }

    /// The numbers of the operations that have left and have no answer, in ascending order.
    var sentNumbers: [UInt64] { asked.keys().filter { $0 < firstUnsent }.sorted() }

    /// Those of the ``sentNumbers`` that have waited for longer than `patience`.
    func lostNumbers(after patience: Int64, now: ClockTime) -> [UInt64] {
        guard now - (unansweredSince ?? now) > patience else { return [] }
        return sentNumbers.filter { now - asked[known: $0].since > patience }
    }

    mutating func send(_ operation: consuming AccountOperation, _ waiting: consuming Asked) {
        unsent.append(operation)
        asked.insert(waiting, as: nextNumber)
        nextNumber += 1
    }

    /// `waiting` has one for each permit.
    mutating func send(_ call: consuming LoggedCall, _ waiting: [Asked]) {
        unsent.append(.call(call))
        for one in waiting {
            asked.insert(one, as: nextNumber)
            nextNumber += 1
        }
    }

    /// The operations that have not left yet, with the number of the first one.
    mutating func takeUnsent() -> (first: UInt64, operations: [AccountOperation])? {
        guard !unsent.isEmpty else { return nil }
        defer { firstUnsent = nextNumber }
        return (firstUnsent, unsent.takeAll())
    }

    /// Reuses the memory of a list that is no longer needed.
    mutating func reuse(_ list: inout [AccountOperation]) { unsent.reuse(&list) }

    /// Takes out the requests that have timed out while a client had no node. They must not use up a quota, or lock
    /// their key out, long after their callers were answered. `emptied` gets the account of each operation outside a
    /// call that has lost all its requests.
    mutating func dropLateUnsent(emptied: (BucketID) -> Void) {
        var number: UInt64 = firstUnsent
        for i in unsent.indices {
            switch unsent[i] {
            case .request(var request):
                guard dropLate(from: &request, number) else { break }
                unsent[i] = .request(request)
                if asked[known: number].requests.isEmpty { emptied(request.account) }
            case .call(var call):
                for k in call.permits.indices where dropLate(from: &call.permits[k], number + UInt64(k)) {
                    unsent[i] = .call(call)
                }
            default: break
            }
            number += UInt64(unsent[i].records)
        }
    }

    /// Returns whether there were any.
    private mutating func dropLate(from request: inout AccountRequest, _ number: UInt64) -> Bool {
        guard let late: Int = asked[number]?.timedOut, late > 0 else { return false }
        (request.count, request.want) = (request.count - UInt32(late), 0)
        asked[known: number].requests = ShortList(asked[known: number].requests.dropFirst(late))
        asked[known: number].timedOut = 0
        return true
    }

    /// Closes the operation that an answer is for; nil if it was given up.
    @inline(__always)
    mutating func answered(_ number: UInt64, now: ClockTime) -> Asked? {
        let count: Int = asked.count
        defer {
            if asked.count < count { heardAt = now }
            while oldestNumber < nextNumber, asked.place(of: oldestNumber) == nil { oldestNumber += 1 }
        }
        return asked.removeValue(forKey: number)
    }

    /// Calls `body` for each request that has had no answer in time. Its operation stays open.
    mutating func expire(now: ClockTime, _ body: (WaitingRequest) -> Void) {
        let late: [UInt64] = asked.keys { asked in
            asked.timedOut < asked.requests.count && asked.requests[asked.timedOut].deadline <= now
        }
        for number in late.sorted() {
            let overdue: Asked = asked[known: number]
            for waiting in overdue.requests.dropFirst(overdue.timedOut).prefix(while: { $0.deadline <= now }) {
                asked[known: number].timedOut += 1
                body(waiting)
            }
        }
    }

    mutating func distrustClock() { for number in asked.keys() { asked[known: number].mayLend = false } }
}
