import Foundation
import MillraceLimiterCore
import MillraceRuleFiles

/// The columns in which an export says to which window a row's usage belongs. Any of them may have been removed.
struct ExportColumns {
    /// The window of one row.
    struct Window: Equatable {
        var period: Period?
        /// As the row has them. The rows of one window have the same start, and different ends.
        var startText: String
        var endText: String
        var end: SheetTime.Reading?
        /// Why the row cannot be the last of an open window; nil if it can, as far as it tells.
        var fault: CSVReader.Fault?
    }

    private let per: Int?
    private let start: Int?
    private let end: Int?
    private let final: Int?
    /// In the order in which they act.
    private let payers: [(payer: Payer, place: Int)]
    /// It is not loaded: the key's plan has the limit.
    private let limit: Int?
    /// Most rows have the same few windows.
    private var known: [[String]: Window] = [:]

    private static let maximumKnown: Int = 4_096
    private static let ownHeadings: [String] = ["per", "start", "end", "fromcredits", "limit", "final"]

    /// Nil unless the headings are those of an export. A list of subscriptions may well have a `start` and an `end`.
    init?(headings: [String]) {
        let names: [String] = headings.map(KeyTerm.word)
        guard
            names.contains("per") || names.contains("fromcredits")
                || Self.ownHeadings.count(where: { names.contains($0) }) > 2
        else { return nil }
        (per, start) = (names.firstIndex(of: "per"), names.firstIndex(of: "start"))
        (end, final) = (names.firstIndex(of: "end"), names.firstIndex(of: "final"))
        payers = Payer.allCases.compactMap { payer in
            names.firstIndex(of: payer.column.lowercased()).map { (payer, $0) }
        }
        limit = names.firstIndex(of: "limit")
    }

    var places: [Int] { [per, start, end, final, limit].compactMap(\.self) + payers.map(\.place) }

    var hasEnds: Bool { end != nil }

    /// The changes that say what has paid for a row's `used` tokens. An empty cell leaves that to the quota.
    func payments(of cells: [[UInt8]], used: Int64, per period: Period?, line: Int) throws(CSVReader.Fault)
        -> [KeyRequest.Action]
    {
        var actions: [KeyRequest.Action] = []
        var unpaid: Int64 = used
        for (payer, place) in payers where !cells[place].isEmpty {
            let text = String(decoding: cells[place].prefix(80), as: UTF8.self)
            let tokens: Int64
            do { tokens = try TermsText.tokens(text) } catch {
                throw CSVReader.Fault(line: line, column: payer.column, error.message)
            }
            guard tokens <= unpaid else {
                throw CSVReader.Fault(
                    line: line, column: payer.column,
                    "'fromCredits' and 'overage' are parts of 'used', but add up to more than \(used): correct them, "
                        + "or empty these cells")
            }
            unpaid -= tokens
            actions.append(.paid(tokens, by: payer, per: period))
        }
        return actions
    }

    /// The window of a row.
    mutating func window(of cells: [[UInt8]], line: Int, now: Date) throws(CSVReader.Fault) -> Window {
        let texts: [String] = [per, start, end, final].map { place in
            place.map { String(decoding: cells[$0].prefix(80), as: UTF8.self) } ?? ""
        }
        if var window = known[texts] {
            window.fault?.line = line
            return window
        }
        var window = Window(startText: texts[1], endText: texts[2])
        if !texts[0].isEmpty {
            do { window.period = try TermsText.period(texts[0]) } catch {
                throw CSVReader.Fault(line: line, column: "per", error.message)
            }
        }
        if !texts[2].isEmpty {
            do { window.end = try Self.end(texts[2], start: texts[1], of: window.period, line: line, now: now) } catch {
                window.fault = error
            }
        }
        if window.fault == nil, window.end.map({ $0.time <= now }) ?? (texts[3].lowercased() == "true") {
            window.fault = CSVReader.Fault(
                line: line,
                message: "this window has ended, and its usage would count again in the current one: export the "
                    + "current windows, or remove the column 'used'")
        }
        if known.count == Self.maximumKnown { known.removeAll() }
        known[texts] = window
        return window
    }

    /// Of the two readings of a date such as `2/1/2027`, it takes the one that gives the window its period's length.
    private static func end(_ text: String, start: String, of period: Period?, line: Int, now: Date)
        throws(CSVReader.Fault) -> SheetTime.Reading
    {
        var ends: [SheetTime.Reading] = SheetTime.readings(of: text)
        if let period {
            let length: TimeInterval = TimeInterval(period.length) / 1e9
            if ends.count > 1 {
                let starts: [SheetTime.Reading] = SheetTime.readings(of: start)
                let whole: [SheetTime.Reading] = ends.filter { end in
                    starts.contains { start in
                        start.isDayFirst == end.isDayFirst
                            && abs(end.time.timeIntervalSince(start.time) - length) <= length / 8
                    }
                }
                if !whole.isEmpty { ends = whole }
            }
            // No open window ends so late, even one that a short window has joined.
            ends.removeAll { $0.time.timeIntervalSince(now) > 2 * length + 86_400 }
        }
        guard let first = ends.first, ends.allSatisfy({ $0.time == first.time || max($0.time, first.time) <= now })
        else {
            let doubt: String = ends.isEmpty ? "the end of a current window" : "a date with only one meaning"
            throw CSVReader.Fault(
                line: line, column: "end",
                "found '\(text)'; expected \(doubt), such as 2027-02-01 00:00: format the column so, or export again")
        }
        return first
    }
}
