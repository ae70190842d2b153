package import MillraceLimiterCore

/// Slots that an embedded client keeps for its next callers, so that most of them need no message to a node.
///
/// A slot stays here only briefly. It goes back as soon as the node reports that another caller is waiting.
package struct SlotCache: Sendable {
    /// Identifies interchangeable slots. Callers with different client names count towards different shares.
    package struct Place: Hashable, Sendable {
        package let rule: String
        /// As bytes, since two strings may be equal and yet be different keys.
        package let key: [UInt8]
        package let client: String

        package init(rule: String, key: String, client: String) {
            self.rule = rule
            self.key = Array(key.utf8)
            self.client = client
        }
    }

    /// A slot, and how long the client may assume that it holds it.
    package struct Lease: Sendable {
        package let id: SlotID
        package let slot: Int
        package fileprivate(set) var generation: UInt64
        package let place: Place
        package var end: ClockTime
        /// How many nanoseconds were left when the client heard of ``end``.
        package var duration: Int64

        package init(id: SlotID, slot: Int, generation: UInt64, place: Place, end: ClockTime, now: ClockTime) {
            self.id = id
            self.slot = slot
            self.generation = generation
            self.place = place
            self.end = end
            duration = end - now
        }
    }

    /// How long a slot is kept at most, in nanoseconds.
    package static let time: Int64 = 100_000_000
    /// The maximum number of slots here. Others go back at once.
    static let maximumCount = 1_024

    /// Oldest first.
    private var idle: [(lease: Lease, until: ClockTime)] = []
    /// The slots that may be kept when their callers finish. A slot that another caller wants is removed.
    private var keepable: Set<SlotID> = []

    package init() {}

    /// Records that a caller asks for a slot. Either ``keep(_:now:)`` or ``forget(_:)`` follows.
    package mutating func expect(_ id: SlotID) { keepable.insert(id) }

    /// Records that a caller has not got its slot, or has lost it.
    package mutating func forget(_ id: SlotID) { keepable.remove(id) }

    /// Takes a slot for another caller; nil if there is none.
    package mutating func take(_ place: Place, now: ClockTime) -> Lease? {
        guard let newest = idle.lastIndex(where: { $0.lease.place == place }), idle[newest].until > now else {
            return nil
        }
        var lease = idle.remove(at: newest).lease
        keepable.insert(lease.id)
        lease.generation += 1
        return lease
    }

    /// Keeps a slot whose caller has finished. False if it must go back.
    package mutating func keep(_ lease: Lease, now: ClockTime) -> Bool {
        guard keepable.remove(lease.id) != nil, idle.count < SlotCache.maximumCount,
            !(lease.generation &+ 1).isMultiple(of: SlotTable.callersPerGrant), lease.end - now > lease.duration / 2
        else { return false }
        idle.append((lease, min(now + SlotCache.time, lease.end)))
        return true
    }

    /// Records that another caller is waiting for a slot of this key. Returns whether the slot was idle here and must
    /// go back.
    package mutating func want(_ id: SlotID) -> Bool {
        guard keepable.remove(id) == nil, let at = idle.firstIndex(where: { $0.lease.id == id }) else { return false }
        idle.remove(at: at)
        return true
    }

    /// Takes all slots. Those in use will not be kept either.
    ///
    /// Call it when the rules change, since they may allow fewer slots now. Also call it after connecting to a new
    /// node, which does not know this client's slots and cannot ask for them back.
    package mutating func takeAll() -> [SlotID] {
        defer { self = SlotCache() }
        return idle.map(\.lease.id)
    }

    /// Takes the slots that have been idle for too long.
    package mutating func takeOverdue(now: ClockTime) -> [SlotID] {
        guard !idle.isEmpty else { return [] }
        defer { idle.removeAll { $0.until <= now } }
        return idle.filter { $0.until <= now }.map(\.lease.id)
    }
}
