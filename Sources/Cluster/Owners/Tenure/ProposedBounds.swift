import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore

/// The bounds that a tenure has asked of the log. They are numbered from 0, and the log takes them in that order.
struct ProposedBounds {
    /// The number of bounds proposed so far, including the pending ones.
    private(set) var count: UInt64 = 0
    /// The bounds that wait for the next batch of covers.
    private var pending: [Bound] = []
    /// The marks of keys with a queue. Each goes to the log with a bound of its key.
    private var queues: [(bound: UInt64, queue: LoggedQueue)] = []
    /// The numbers of the unapplied bounds whose keys are new to the log. Each will take memory there.
    private var firsts: [UInt64] = []
    /// For each key whose bound was proposed again unchanged: the number of that proposal, until it is applied.
    private var repeats: [BucketID: UInt64] = [:]

    var pendingCount: Int { pending.count }
    var hasPending: Bool { !pending.isEmpty }
    /// The number of keys that the log does not know yet.
    var newKeys: Int { firsts.count }
    func isRepeating(_ id: BucketID) -> Bool { repeats[id] != nil }

    mutating func add(_ bound: Bound, isFirst: Bool = false) {
        if isFirst { firsts.append(count) }
        if pending.isEmpty { pending.reserveCapacity(8) }
        pending.append(bound)
        count += 1
    }

    /// Notes that the next bound may equal the one that the log has of its key.
    mutating func expectRepeat(of id: BucketID) { repeats[id] = count }

    mutating func add(_ queue: LoggedQueue, withBound number: UInt64) {
        assert(number >= queues.last?.bound ?? 0, "queues must keep the order of their bounds")
        queues.append((number, queue))
    }

    /// The number of the first pending bound.
    var firstPending: UInt64 { count - UInt64(pending.count) }

    /// Moves the first pending bounds into a batch. Returns the queues that go with them.
    mutating func take(_ taken: Int, into batch: inout [Bound]) -> [LoggedQueue] {
        batch += pending.prefix(taken)
        pending.removeFirst(taken)
        guard !queues.isEmpty else { return [] }
        let due: [LoggedQueue] = queues.prefix { [end = firstPending] in $0.bound < end }.map(\.queue)
        queues.removeFirst(due.count)
        return due
    }

    /// Notes that the log has applied the first `applied` bounds.
    mutating func applied(_ applied: UInt64) {
        firsts.removeFirst(firsts.prefix { $0 < applied }.count)
        if !repeats.isEmpty { repeats = repeats.filter { $0.value >= applied } }
    }

    /// Makes the next ``add(_:isFirst:)`` faster.
    @inline(__always)
    func prefetch() {
        pending.prefetchCount()
        firsts.prefetchCount()
    }
}
