import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles

/// The columns in which a table says when a key's plan ends, and what follows.
struct EndColumns {
    /// How to read a date such as `2/1/2027`.
    enum DateOrder: String, CaseIterable, ExpressibleByArgument {
        case dayFirst = "day-first"
        case monthFirst = "month-first"
    }

    var until: Int
    var then: Int?
    var thenNewWindow: Int?
    var order: DateOrder?
    private(set) var timesWithoutZone = RowWarning()

    /// How databases write that there is no value.
    private static let nulls: [String] = ["", "null", #"\n"#]

    var places: [Int] { [until, then, thenNewWindow].compactMap(\.self) }

    mutating func actions(of cells: [[UInt8]], line: Int) throws(CSVReader.Fault) -> [KeyRequest.Action] {
        func text(_ place: Int?) -> String {
            let cell: [UInt8] = UsageRow.withoutApostrophe(place.map { cells[$0] } ?? [])
            let text: String = String(decoding: cell.prefix(80), as: UTF8.self).lowercased()
            return Self.nulls.contains(text) ? "" : text
        }
        let (next, flag): (String, String) = (text(then), text(thenNewWindow))
        let isInNewWindow: Bool = ["true", "t", "yes", "y", "1"].contains(flag)
        guard isInNewWindow || ["false", "f", "no", "n", "0", ""].contains(flag) else {
            throw CSVReader.Fault(line: line, column: "thenNewWindow", "found '\(flag)'; expected true or false")
        }
        guard ["", "none", "infinity"].contains(text(until)) else {
            let end: KeyRequest.Action = .until(try end(text(until), line: line), then: next.isEmpty ? nil : next)
            return flag.isEmpty ? [end] : [end, isInNewWindow ? .thenNewWindow : .thenSameWindow]
        }
        guard next.isEmpty, !isInNewWindow else {
            throw CSVReader.Fault(
                line: line, column: "until",
                "the row says what follows the plan, but not when: write the time, or empty 'then' and 'thenNewWindow'")
        }
        return [.until(nil, then: nil)]
    }

    private mutating func end(_ text: String, line: Int) throws(CSVReader.Fault) -> PlanEnd.Time {
        if let end = try? TermsText.planEnd(text) { return end }
        let readings: [SheetTime.Reading] = SheetTime.readings(of: text).filter {
            order == nil || $0.isDayFirst != (order == .monthFirst)
        }
        guard let reading = readings.first else {
            throw CSVReader.Fault(
                line: line, column: "until",
                "found '\(text)'; expected a date such as 2027-02-01, a time such as 2027-02-01 09:30:00+01, a "
                    + "duration such as 14d, or windowEnd" + (order.map { " (dates count as \($0.rawValue))" } ?? ""))
        }
        guard readings.allSatisfy({ $0.time == reading.time }) else {
            throw CSVReader.Fault(
                line: line, column: "until",
                "'\(text)' can be two dates: add --date-order day-first, or --date-order month-first")
        }
        let time: Int64 = (Amount(Int64(reading.time.timeIntervalSince1970)) * 1_000_000_000).value
        if reading.form == .timeWithoutZone {
            timesWithoutZone.add(line: line, "this time has no zone, and counts as UTC: add one such as +01 otherwise")
        }
        return reading.form == .date ? .date(time) : .at(time)
    }
}
