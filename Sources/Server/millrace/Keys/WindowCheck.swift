import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

/// Finds the keys of a table whose windows do not end when the table says, since an open window keeps its end.
struct WindowCheck {
    /// Whether the table has been stored, or would be.
    let isStored: Bool
    private var keptEnds = RowWarning()
    private var otherEnds = RowWarning()

    init(isStored: Bool) { self.isStored = isStored }

    var warnings: [RowWarning] { [keptEnds, otherEnds] }

    /// Asks the cluster about the rows that have a calendar, or the end of a window.
    mutating func run(on table: KeyTable, of rule: String, with client: HTTPClient) async throws {
        let rows: [KeyTable.Row] = table.rows.filter { row in
            row.windows.contains { $0.end != nil } || Self.hasCalendar(row.actions)
        }
        try await client.look(at: rows, of: rule) { judge($0, $1) }
    }

    mutating func judge(_ row: KeyTable.Row, _ status: KeyStatus) {
        var status: KeyStatus = status
        // A window that is not open yet will follow the row's calendar.
        if !isStored, Self.hasCalendar(row.actions) { status.limits.removeAll { $0.used == 0 } }
        if let kept = Self.keptEnd(despite: row.actions, of: status) { return keptEnds.add(line: row.line, kept) }
        for window in row.windows {
            guard let exported = window.end,
                let limit = status.limits.first(where: { $0.per == window.period.map(QuotaText.render) }),
                let end = Self.end(of: limit), abs(end.timeIntervalSince(exported.time)) >= exported.precision
            else { continue }
            let remedy: String =
                window.period?.unit == nil
                ? "a window of this period begins with the key's first usage"
                : "add the columns startDay and timeZone if the key has its own"
                    + (isStored ? ", set its usage to 0, and load it again with --new-window" : "")
            let verb: String = isStored ? "ends" : "would end"
            return otherEnds.add(
                line: row.line,
                "the key's window per \(limit.per ?? "") \(verb) at \(end.ISO8601Format()), "
                    + "and not at \(exported.time.ISO8601Format()) as in the export: \(remedy)")
        }
    }

    /// A warning if a window of the key does not end where the start day or the time zone among `actions` puts it.
    static func keptEnd(despite actions: [KeyRequest.Action], of status: KeyStatus) -> String? {
        guard !actions.contains(.newWindow) else { return nil }
        var (day, zone): (Int?, TimeZoneRules?) = (nil, nil)
        for case .startDay(let given) in actions { day = given }
        for case .timeZone(let given) in actions { zone = given }
        var month: Int? = day == nil ? nil : status.startMonth
        for case .startMonth(let given) in actions { month = given }
        for limit in status.limits {
            guard let unit = limit.per.flatMap(CalendarUnit.init(name:)), let end = Self.end(of: limit) else {
                continue
            }
            let ownMonth: Int? = unit == .year ? month : nil
            let ownDay: Int? = unit == .month ? day : ownMonth.map { _ in day ?? status.startDay ?? 1 }
            guard zone != nil || ownDay != nil, !isBoundary(end, of: unit, day: ownDay, month: ownMonth, in: zone)
            else { continue }
            return "the key's open window per \(unit.name) keeps its end, \(end.ISO8601Format()): the new start day "
                + "or time zone applies from then on, unless you add --new-window"
        }
        return nil
    }

    /// Without a day or a zone, any will do: the rule has the missing one, and a token may not be allowed to read it.
    private static func isBoundary(_ end: Date, of unit: CalendarUnit, day: Int?, month: Int?, in zone: TimeZoneRules?)
        -> Bool
    {
        let second: Int64 = 1_000_000_000
        // Zones are up to 14 hours ahead of UTC, and up to 12 behind.
        let (ahead, behind): (Int64, Int64) = zone == nil ? (14 * 3_600 * second, 12 * 3_600 * second) : (0, 0)
        guard (86_400..<7e9).contains(end.timeIntervalSince1970) else { return true }
        let time: Int64 = Int64(end.timeIntervalSince1970) * second
        let period: Period = .calendar(
            day == nil && unit.seconds > CalendarUnit.day.seconds ? .day : unit, zone: zone ?? .utc, startDay: day ?? 1,
            startMonth: month ?? 1)
        return period.end(ofWindowAt: time - behind - 1) <= time + ahead
    }

    private static func end(of limit: KeyStatus.Limit) -> Date? {
        guard limit.kind == .quota, limit.sliding != true else { return nil }
        return limit.resetsAt.flatMap { try? Date($0, strategy: .iso8601) }
    }

    private static func hasCalendar(_ actions: [KeyRequest.Action]) -> Bool {
        actions.contains {
            switch $0 {
            case .startDay(.some), .startMonth(.some), .timeZone(.some): true
            default: false
            }
        }
    }
}
