import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

/// What the columns of a table of keys mean.
struct KeyColumns {
    private(set) var haveHeadings: Bool = false
    private var key: Int = 0
    private(set) var plan: Int? = 1
    private(set) var terms: [(term: KeyTerm, place: Int)] = []
    /// The headings of the columns that it skips.
    private(set) var others: [String] = []
    /// The places of a row's period and of its window's end, if `millrace usage` has written the table.
    private var export: (per: Int, end: Int)?
    /// Finding a zone reads a file.
    private var zones: [String: [KeyRequest.Action]] = [:]

    /// A key and a plan, without headings.
    init() {}

    /// The first row may name the columns. A column that the caller names must exist.
    init(_ first: [[UInt8]], line: Int, key keyName: String?, plan planName: String?) throws(CSVReader.Fault) {
        func fault(_ message: String) -> CSVReader.Fault { CSVReader.Fault(line: line, message: message) }
        let names: [String] = first.map(CSVReader.heading)
        func place(of name: String, isRequired: Bool = false, among names: [String]) throws(CSVReader.Fault) -> Int? {
            let places: [Int] = names.indices.filter { names[$0].lowercased() == name.lowercased() }
            if places.count > 1 { throw fault("two columns are called '\(name.visible)': rename one") }
            guard places.isEmpty, isRequired else { return places.first }
            throw fault(
                "there is no column '\(name.visible)': --key-column and --plan-column can name "
                    + names.prefix(20).map { "'\($0.visible)'" }.joined(separator: ", "))
        }
        let keyAt: Int? = try place(of: keyName ?? "key", isRequired: keyName != nil, among: names)
        let termNames: [String] = names.enumerated().map {
            $0 == keyAt || $1 == planName?.lowercased() ? "" : KeyTerm(heading: $1)?.rawValue ?? ""
        }
        for term in KeyTerm.allCases where keyAt != nil {
            if let place = try place(of: term.rawValue, among: termNames) { terms.append((term, place)) }
        }
        let planAt: Int? = try place(
            of: planName ?? "plan", isRequired: planName != nil || keyName != nil && terms.isEmpty, among: names)
        haveHeadings = planAt != nil || !terms.isEmpty
        guard first.count == 2 || haveHeadings && keyAt != nil, keyAt == nil || keyAt != planAt else {
            throw fault(
                "expected two columns, or the headings '\(keyName ?? "key")' and '\(planName ?? "plan")', 'startDay', "
                    + "'timeZone', 'quota' or 'used': --key-column and --plan-column name others")
        }
        guard haveHeadings else { return }
        (key, plan) = (keyAt ?? (planAt == 0 ? 1 : 0), planAt)
        if names.joined(separator: ",") == UsageRow.heading.lowercased() {
            export = (names.firstIndex(of: "per")!, names.firstIndex(of: "end")!)
        }
        let known: [Int?] = [key, plan, export?.per, export?.end] + terms.map(\.place)
        others = names.indices.filter { !known.contains($0) }.map { names[$0] }.filter { !$0.isEmpty }
    }

    mutating func row(_ cells: [[UInt8]], line: Int, now: Date) throws(CSVReader.Fault) -> KeyTable.Row {
        func text(_ place: Int, upTo bytes: Int) -> String {
            String(decoding: cells[place].prefix(bytes), as: UTF8.self)
        }
        var row = KeyTable.Row(key: cells[key], actions: [], line: line)
        if let export {
            if let end = try? Date(text(export.end, upTo: 80), strategy: .iso8601), end <= now {
                throw CSVReader.Fault(
                    line: line,
                    message: "this window has ended, and its usage would count again in the current one: export the "
                        + "current windows, or remove the column 'used'")
            }
            let escaped: ArraySlice<UInt8> = row.key.dropFirst(row.key.first == UInt8(ascii: "'") ? 1 : 0)
            row.key = KeyText.key(of: String(decoding: escaped, as: UTF8.self))
            guard String(validating: row.key, as: UTF8.self) != nil else {
                throw CSVReader.Fault(line: line, message: "the key is not text: use 'millrace key set' for it")
            }
        }
        if let plan { row.actions = [.plan(cells[plan].isEmpty ? nil : text(plan, upTo: 80))] }
        for (term, place) in terms {
            var value: String = text(place, upTo: 1_024)
            if let export, !value.isEmpty { value += "/" + text(export.per, upTo: 80) }
            do {
                let actions: [KeyRequest.Action] =
                    if term == .timeZone, let known = zones[value] { known } else { try term.actions(value) }
                if term == .timeZone { zones[value] = actions }
                row.actions += actions
            } catch { throw CSVReader.Fault(line: line, message: "column '\(term)': \(error.message.visible)") }
        }
        return row
    }
}
