package import MillraceLimiterCore

/// What the log knows of the requests that wait for their turn at one key (docs/internals/proof.md, "Waiting").
package struct LoggedQueue: Hashable, Sendable {
    package struct Turn: Hashable, Sendable {
        /// 0 if it cannot be given up.
        package var id: UInt64
        /// The virtual time of its tokens.
        package var time: Int64
        package var due: AxisTime

        package init(id: UInt64, time: Int64, due: AxisTime) { (self.id, self.time, self.due) = (id, time, due) }
    }

    package var key: BucketID
    /// The lowest end of the places of the turns that it does not list. They lie below the others.
    package var unlistedEnd: AxisTime
    /// In the order of their places. Only owners of 0.3.0 list any.
    package var turns: [Turn]

    package static let maximumTurns: Int = 32

    package init(of key: BucketID, unlistedEnd: AxisTime = .never, turns: [Turn] = []) {
        (self.key, self.unlistedEnd, self.turns) = (key, unlistedEnd, turns)
    }

    /// Whether it lists no turn. Its owner may then give turns without a word, within its ``unlistedEnd``.
    package var isOpen: Bool { turns.isEmpty }

    /// The same queue without its list. No turn's place may begin before it is due.
    package var opened: LoggedQueue {
        let end: AxisTime = turns.reduce(unlistedEnd) { max($0, $1.due) + $1.time }
        return LoggedQueue(of: key, unlistedEnd: end.isPoint ? end : AxisTime(ns: 1 << 62 - 1))
    }

    fileprivate var lastDue: AxisTime { turns.reduce(unlistedEnd) { max($0, $1.due) } }
}

/// The queues of a range. Only keys with a bound have one.
package struct LoggedQueues: Sendable {
    private var queues: [BucketID: LoggedQueue] = [:]
    private var turnCount: Int = 0

    /// Further queues stay open.
    private static let maximumTurns: Int = Handover.maximumReservations / 2

    package var all: [LoggedQueue] { queues.values.sorted { $0.key < $1.key } }

    package subscript(key: BucketID) -> LoggedQueue? { queues.isEmpty ? nil : queues[key] }

    mutating func set(_ queue: LoggedQueue) {
        turnCount -= queues.removeValue(forKey: queue.key)?.turns.count ?? 0
        guard queue.lastDue > .never else { return }
        let fits: Bool = turnCount + queue.turns.count <= LoggedQueues.maximumTurns
        queues[queue.key] = fits ? queue : queue.opened
        if fits { turnCount += queue.turns.count }
    }

    /// A release may have changed any of them.
    mutating func openAll() { (queues, turnCount) = (queues.mapValues(\.opened), 0) }

    /// Drops the queues whose turns have all come.
    mutating func dropPassed(_ axis: AxisTime, bounds: borrowing BoundTable) {
        for queue in queues.values where min(queue.lastDue, bounds.bound(queue.key)) <= axis {
            set(LoggedQueue(of: queue.key))
        }
    }
}
