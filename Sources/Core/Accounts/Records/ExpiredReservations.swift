import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// The reservations that have expired within the last hour, so that a late commit can still bill its number.
///
/// They have as many places as the open ones, and share them in the same way. So a caller that lets all its
/// reservations expire pushes out none of another's.
struct ExpiredReservations: Sendable {
    struct Entry: Sendable {
        var reserved: Reserved
        /// The name of each part's key, which a short window may have lost by the time of the commit.
        var names: [KeyBytes?]
    }

    private var table = ReservationTable<Entry>()

    /// In nanoseconds of steady time.
    private static let life: Int64 = 3_600_000_000_000

    subscript(id: UInt64) -> Entry? { table[id] }

    mutating func add(_ entry: Entry, at steady: Int64) {
        let deadline: Int64 = min(steady + Self.life, Period.latestTime)
        _ = table.add(Self.place(of: entry, until: deadline), as: entry.reserved.id)
    }

    private static func place(of entry: Entry, until deadline: Int64) -> ReservationTable<Entry>.Entry {
        let parts: [Reserved.Part] = entry.reserved.parts
        return ReservationTable.Entry(
            entry, keys: parts.map(\.account), rule: parts.first?.rule ?? 0, address: entry.reserved.caller,
            deadline: deadline)
    }

    mutating func remove(_ id: UInt64) { _ = table.take(id) }

    func hasOverdue(at clock: ClusterClock) -> Bool { table.hasOverdue(at: clock.steady) }

    mutating func sweep(at clock: ClusterClock) { _ = table.takeExpired(at: clock.steady, most: Holds.expiredAtOnce) }

    /// Changes each reservation of a key. An erased key also loses its name.
    mutating func apply(_ change: Reserved.Change, to account: BucketID) {
        for id in table.ids(of: account) {
            var entry: Entry = table[id]!
            entry.reserved.apply(change, to: account)
            for i in entry.names.indices where entry.reserved.parts[i].isErased { entry.names[i] = nil }
            table.replace(id, with: entry)
        }
    }

    /// Follows keys to other accounts.
    mutating func rename(_ change: (inout Entry) -> Void) {
        for var entry in table.all.map(\.value) {
            change(&entry)
            table.replace(entry.reserved.id, with: entry, keys: entry.reserved.parts.map(\.account))
        }
    }

    /// Follows a step of the clock.
    mutating func moveTimes(_ moved: (Int64) -> Int64) {
        table.updateAll { entry in
            for i in entry.names.indices { entry.reserved.parts[i].time = moved(entry.reserved.parts[i].time) }
        }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: table.all) { writer, place in
            writer.write(place.value.reserved)
            writer.write(callAndProgressOf: place.value.reserved)
            for name in place.value.names { writer.write(name ?? KeyBytes([])) }
            writer.write(place.deadline)
            writer.write(place.isKept)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: table.capacity, bytesEach: 34)) {
            var entry = Entry(reserved: try reader.readReserved(isStored: true), names: [])
            try reader.readCallAndProgress(of: &entry.reserved)
            for _ in entry.reserved.parts {
                let name: KeyBytes = try reader.readKey()
                entry.names.append(name.count > 0 ? name : nil)
            }
            var place: ReservationTable<Entry>.Entry = Self.place(of: entry, until: try reader.readTime())
            place.isKept = try reader.readBool()
            guard table.insert(place, as: entry.reserved.id) else { throw DecodingFailure("a reservation twice") }
        }
    }
}
