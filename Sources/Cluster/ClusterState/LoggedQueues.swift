package import LimiterCore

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
    /// In the order of their due times. Nil while the queue is open: its owner may then change it without a word.
    package var turns: [Turn]?

    package static let maximumTurns: Int = 32

    package init(of key: BucketID, turns: [Turn]?) { (self.key, self.turns) = (key, turns) }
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
        turnCount -= queues.removeValue(forKey: queue.key)?.turns?.count ?? 0
        guard queue.turns?.isEmpty != true else { return }
        let fits: Bool = turnCount + (queue.turns?.count ?? 0) <= LoggedQueues.maximumTurns
        queues[queue.key] = fits ? queue : LoggedQueue(of: queue.key, turns: nil)
        if fits { turnCount += queue.turns?.count ?? 0 }
    }

    /// A release may have changed any of them.
    mutating func openAll() {
        for at in queues.values.indices { queues.values[at].turns = nil }
        turnCount = 0
    }

    /// Drops the queues whose turns have all come.
    mutating func dropPassed(_ axis: AxisTime, bounds: borrowing BoundTable) {
        for queue in queues.values where queue.turns?.last?.due ?? bounds.bound(queue.key) <= axis {
            set(LoggedQueue(of: queue.key, turns: []))
        }
    }
}
