import Foundation
public import MillraceLimiterCore
import Synchronization

/// Finds time zones in the newer of two tables: the machine's, if it has one, and the one that comes with Foundation.
extension TimeZoneRules {
    /// The years 2026 to 2099, in seconds since 1970. They are fixed, so that a file gives equal rules on any day.
    static let span: Range<Int64> = 1_767_225_600..<4_102_444_800

    /// The places that were asked for, by the version of their table. A table has about 600.
    private static let places: Mutex<(version: String?, zones: [String: TimeZoneRules])> = Mutex((nil, [:]))

    /// The version of the table that is in use now, such as `2026f`.
    package static var tableVersion: String {
        ZoneFolder(newerThan: TimeZone.timeZoneDataVersion)?.version ?? TimeZone.timeZoneDataVersion
    }

    /// The zone with a name such as `Europe/Berlin`, `UTC` or `UTC+05:30`; nil if there is none.
    ///
    /// Abbreviations are not names: Foundation would take `BST` for Bangladesh, and `EST` has no summer time.
    public static func named(_ name: String) -> TimeZoneRules? {
        guard name.utf8.count <= maximumNameLength, name.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            return nil
        }
        guard name.contains("/") else { return fixed(name) }
        // A running node must notice an update of the machine's table.
        let table: ZoneFolder? = ZoneFolder(newerThan: TimeZone.timeZoneDataVersion)
        if let known = places.withLock({ $0.version == table?.version ? $0.zones[name] : nil }) { return known }
        guard let zone = table?.zone(name) ?? TimeZone(identifier: name).flatMap({ TimeZoneRules($0, name: name) })
        else { return nil }
        places.withLock {
            if $0.version != table?.version { $0 = (table?.version, [:]) }
            $0.zones[name] = zone
        }
        return zone
    }

    /// The name that somebody probably meant, who wrote an abbreviation, only the city, or a typo.
    static func name(near text: String) -> String? {
        if let place = TimeZone.abbreviationDictionary[text.uppercased()], place.contains("/") { return place }
        func city(_ name: String) -> String { String(name.split(separator: "/").last ?? "") }
        // Foundation knows Kolkata, but lists only its former name.
        let names: [String] = TimeZone.knownTimeZoneIdentifiers.filter { $0.contains("/") } + ["Asia/Kolkata", "UTC"]
        let nearest: String? = NearestName.near(city(text), among: names.map(city), limit: 1).first
        return names.first { city($0) == nearest }
    }

    /// `UTC` or `GMT`, with or without hours and minutes to the east (+) or west (-).
    private static func fixed(_ name: String) -> TimeZoneRules? {
        guard ["UTC", "GMT"].contains(name.prefix(3).uppercased()) else { return nil }
        guard let sign = name.dropFirst(3).first else { return .utc }
        let parts: [Substring] = name.dropFirst(4).split(separator: ":", omittingEmptySubsequences: false)
        let numbers: [Int32] = parts.filter { $0.count <= 2 && $0.allSatisfy(\.isNumber) }.compactMap { Int32($0) }
        guard sign == "+" || sign == "-", numbers.count == parts.count, parts.count <= 2 else { return nil }
        let minutes: Int32 = numbers.dropFirst().first ?? 0
        let seconds: Int32 = numbers[0] * 3_600 + minutes * 60
        return minutes < 60
            ? try? TimeZoneRules(name: name, offset: sign == "+" ? seconds : -seconds, changes: []) : nil
    }

    /// A zone of the table that comes with Foundation.
    init?(_ zone: TimeZone, name: String) {
        var date = Date(timeIntervalSince1970: Double(TimeZoneRules.span.lowerBound))
        let first = Int32(zone.secondsFromGMT(for: date))
        var changes: [Change] = []
        while let next = zone.nextDaylightSavingTimeTransition(after: date), next > date,
            next.timeIntervalSince1970 < Double(TimeZoneRules.span.upperBound)
        {
            date = next
            let offset = Int32(zone.secondsFromGMT(for: date))
            guard offset != changes.last?.offset ?? first else { continue }
            changes.append(Change(time: Int64(date.timeIntervalSince1970), offset: offset))
        }
        try? self.init(name: name, offset: first, changes: changes)
    }
}
