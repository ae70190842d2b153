public import MillraceLimiterCore

/// Open reservations by their ids. When it fills up, the greediest callers are refused first.
///
/// It is inlinable, since its users are in other modules. Unspecialised, it costs a reservation 24,000 instructions.
@usableFromInline
package struct ReservationTable<Value: Sendable>: Sendable {
    /// What one call has reserved.
    @usableFromInline
    package struct Entry: Sendable {
        @usableFromInline package var value: Value
        /// The key of each permit.
        @usableFromInline package var keys: [BucketID]
        @usableFromInline var caller: ReservingCaller
        @usableFromInline package var deadline: Int64
        /// From when on its caller counts as dead if places are short.
        @usableFromInline var staleAt: Int64
        /// Whether it has some of the ``ReservationTable/keptPlaces``.
        @usableFromInline package var isKept: Bool = false

        @inlinable package init(
            _ value: Value, keys: [BucketID], rule: UInt64, address: UInt64, deadline: Int64, staleAt: Int64 = .max
        ) {
            (self.value, self.keys, self.deadline, self.staleAt) = (value, keys, deadline, staleAt)
            caller = ReservingCaller(address: address, rule: rule)
        }

        /// An entry without permits takes a place, too.
        @inlinable var places: Int { max(1, keys.count) }
    }

    @usableFromInline var open: [UInt64: Entry] = [:]
    /// The number of places that are taken: in all, and by each key, address and caller.
    @usableFromInline package internal(set) var count: Int = 0
    @usableFromInline var byKey: [BucketID: Set<UInt64>] = [:]
    @usableFromInline var byAddress: [UInt64: Int] = [:]
    @usableFromInline var byCaller: [ReservingCaller: Int] = [:]
    @usableFromInline var keptByAddress: [UInt64: Int] = [:]
    @usableFromInline var deadlines = Deadlines()
    @usableFromInline var staleTimes = Deadlines()

    /// The maximum number of open reservations.
    @usableFromInline package let capacity: Int
    /// The number of places that are kept for callers with fewer than ``fewPlaces``.
    @inlinable package var keptPlaces: Int { capacity / 8 }
    @inlinable package static var fewPlaces: Int { 32 }
    /// The maximum number of kept places that one address gets.
    @inlinable package static var keptPlacesOfAddress: Int { 64 }

    @inlinable package init(capacity: Int = 262_144) { self.capacity = capacity }

    /// Returns false if there is no room, or if the id is in use.
    @inlinable package mutating func add(_ entry: Entry, as id: UInt64) -> Bool {
        var entry: Entry = entry
        entry.isKept = !hasRoom(for: entry, among: capacity - keptPlaces)
        return (!entry.isKept || hasKeptRoom(for: entry)) && insert(entry, as: id)
    }

    @inlinable package mutating func insert(_ entry: Entry, as id: UInt64) -> Bool {
        guard open[id] == nil else { return false }
        open[id] = entry
        tally(entry, sign: 1)
        for key in entry.keys { byKey[key, default: []].insert(id) }
        schedule(entry, as: id)
        return true
    }

    @inlinable mutating func schedule(_ entry: Entry, as id: UInt64) {
        deadlines.insert(id, at: ClockTime(ns: entry.deadline))
        if entry.staleAt < entry.deadline { staleTimes.insert(id, at: ClockTime(ns: entry.staleAt)) }
    }

    /// Removes a reservation; nil if it is not open.
    @inlinable package mutating func take(_ id: UInt64) -> Entry? {
        guard let entry = open.removeValue(forKey: id) else { return nil }
        tally(entry, sign: -1)
        for key in entry.keys {
            byKey[key]?.remove(id)
            if byKey[key]?.isEmpty == true { byKey[key] = nil }
        }
        if deadlines.count + staleTimes.count > 4 * open.count + 64 {
            (deadlines, staleTimes) = (Deadlines(), Deadlines())
            // A heap's answers do not depend on the order of insertion.
            for (id, entry) in open { schedule(entry, as: id) }
        }
        return entry
    }

    /// Whether ``takeExpired(at:most:)`` has left some whose deadline has come.
    @inlinable package func hasOverdue(at time: Int64) -> Bool { deadlines.earliest.map { $0.ns <= time } ?? false }

    /// Removes up to `most` of those whose deadline has come, and of the stale ones if over a quarter of the places are
    /// still taken.
    @inlinable package mutating func takeExpired(at time: Int64, most: Int = .max) -> [Entry] {
        var expired: [Entry] = []
        while expired.count < most, let due = deadlines.earliest, let id = deadlines.takeDue(at: ClockTime(ns: time)) {
            // A table from a snapshot lacks the deadlines from before a renewal, so they must not decide the order.
            if let entry = open[id], entry.deadline == due.ns { expired.append(take(id)!) }
        }
        guard count > capacity / 4 else { return expired }
        while expired.count < most, let id = staleTimes.takeDue(at: ClockTime(ns: time)) {
            if let entry = open[id], entry.staleAt <= time { expired.append(take(id)!) }
        }
        return expired
    }

    @inlinable package func contains(_ id: UInt64) -> Bool { open[id] != nil }

    @inlinable package func hasAny(of key: BucketID) -> Bool { count > 0 && byKey[key] != nil }

    /// The reservations of a key, in no order.
    @inlinable package func ids(of key: BucketID) -> Set<UInt64> { count > 0 ? byKey[key] ?? [] : [] }

    @inlinable package subscript(id: UInt64) -> Value? { open[id]?.value }

    @inlinable package func deadline(of id: UInt64) -> Int64 { open[id]!.deadline }

    @inlinable package mutating func replace(_ id: UInt64, with value: Value) { open[id]!.value = value }

    @inlinable package mutating func updateAll(_ change: (inout Value) -> Void) {
        for place in open.values.indices { change(&open.values[place].value) }
    }

    /// Replaces a value whose permits may have other keys. It keeps its places.
    @inlinable package mutating func replace(_ id: UInt64, with value: Value, keys: [BucketID]) {
        var entry: Entry = take(id)!
        (entry.value, entry.keys) = (value, keys)
        _ = insert(entry, as: id)
    }

    /// Gives a reservation another deadline. It keeps its places.
    @inlinable package mutating func postpone(_ id: UInt64, until deadline: Int64) {
        var entry: Entry = take(id)!
        entry.deadline = deadline
        _ = insert(entry, as: id)
    }

    /// In the order of their ids.
    @inlinable package var all: [Entry] { open.sorted { $0.key < $1.key }.map(\.value) }

    /// A key must leave as many places as it has. An address may be a gateway with many callers, so it need only leave
    /// a seventh as many.
    @inlinable func hasRoom(for entry: Entry, among places: Int) -> Bool {
        let left: Int = places - count - entry.places
        return 7 * left >= byAddress[entry.caller.address, default: 0]
            && entry.keys.allSatisfy { left >= byKey[$0]?.count ?? 0 }
    }

    @inlinable func hasKeptRoom(for entry: Entry) -> Bool {
        byCaller[entry.caller, default: 0] < Self.fewPlaces
            && keptByAddress[entry.caller.address, default: 0] + entry.places <= Self.keptPlacesOfAddress
            && hasRoom(for: entry, among: capacity)
    }

    /// Adds the entry's places to the counts, or subtracts them if `sign` is -1.
    @inlinable mutating func tally(_ entry: Entry, sign: Int) {
        count += sign * entry.places
        byAddress.add(sign * entry.places, to: entry.caller.address)
        byCaller.add(sign * entry.places, to: entry.caller)
        if entry.isKept { keptByAddress.add(sign * entry.places, to: entry.caller.address) }
    }
}

/// Who has made a reservation. Services that share an address usually have rules of their own.
@usableFromInline
struct ReservingCaller: Hashable, Sendable {
    @usableFromInline let address: UInt64
    let rule: UInt64

    @usableFromInline
    init(address: UInt64, rule: UInt64) {
        self.address = address
        self.rule = rule
    }
}
