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
    /// Nil unless the table has the column `until`.
    private(set) var ends: EndColumns?
    /// The headings of the columns that it skips.
    private(set) var others: [String] = []
    /// Nil unless `millrace usage` has written the table.
    private var export: ExportColumns?
    /// The keys that look like those of an export, in a table that does not.
    private(set) var escapedKeys = RowWarning()
    /// Finding a zone reads a file.
    private var zones: [String: [KeyRequest.Action]] = [:]

    /// A key and a plan, without headings.
    init() {}

    /// The first row may name the columns. A column that the caller names must exist.
    init(
        _ first: [[UInt8]], line: Int, key keyName: String?, plan planName: String?, until untilName: String?,
        dates: EndColumns.DateOrder?
    )
        throws(CSVReader.Fault)
    {
        func fault(_ message: String) -> CSVReader.Fault { CSVReader.Fault(line: line, message: message) }
        let names: [String] = first.map(CSVReader.heading)
        func place(of name: String, isRequired: Bool = false, among names: [String]) throws(CSVReader.Fault) -> Int? {
            let places: [Int] = names.indices.filter { names[$0].lowercased() == name.lowercased() }
            if places.count > 1 { throw fault("two columns are called '\(name.visible)': rename one") }
            guard places.isEmpty, isRequired else { return places.first }
            throw fault(
                "there is no column '\(name.visible)': --key-column, --plan-column and --until-column can name "
                    + names.prefix(20).map { "'\($0.visible)'" }.joined(separator: ", "))
        }
        let keyAt: Int? = try place(of: keyName ?? "key", isRequired: keyName != nil || untilName != nil, among: names)
        var untilAt: Int?
        if let untilName { untilAt = try place(of: untilName, isRequired: true, among: names) }
        let words: [String] = names.enumerated().map {
            keyAt == nil || $0 == keyAt || $0 == untilAt || $1 == planName?.lowercased() ? "" : KeyTerm.word($1)
        }
        for term in KeyTerm.allCases {
            if let place = try place(of: term.rawValue, among: words) { terms.append((term, place)) }
        }
        let (then, window): (Int?, Int?) = try (
            place(of: "then", among: words), place(of: "thenNewWindow", among: words)
        )
        if untilAt == nil { untilAt = try place(of: "until", among: words) }
        if let until = untilAt {
            ends = EndColumns(until: until, then: then, thenNewWindow: window, order: dates)
        } else if then != nil || window != nil {
            throw fault(
                "the columns 'then' and 'thenNewWindow' need a column 'until', which says when the plan ends: "
                    + "--until-column names another")
        }
        let planAt: Int? = try place(
            of: planName ?? "plan", isRequired: planName != nil || keyName != nil && hasOnlyPlans, among: names)
        haveHeadings = planAt != nil || !hasOnlyPlans
        guard first.count == 2 || haveHeadings && keyAt != nil, keyAt == nil || keyAt != planAt else {
            throw fault(
                "expected two columns, or the headings '\(keyName ?? "key")' and '\(planName ?? "plan")', 'startDay', "
                    + "'timeZone', 'quota', 'cap', 'used', 'credits' or 'until': --key-column and "
                    + "--plan-column name others"
            )
        }
        guard haveHeadings else { return }
        (key, plan) = (keyAt ?? (planAt == 0 ? 1 : 0), planAt)
        export = ExportColumns(
            headings: names.indices.map { $0 == key || $0 == plan || $0 == untilAt ? "" : names[$0] })
        let known: [Int] = [key, plan ?? key] + terms.map(\.place) + (ends?.places ?? []) + (export?.places ?? [])
        others = names.indices.filter { !known.contains($0) }.map { names[$0] }.filter { !$0.isEmpty }
    }

    var isExport: Bool { export != nil }

    var hasOnlyPlans: Bool { terms.isEmpty && ends == nil }

    /// Whether it is an export with usage, but without the ends of its windows.
    var lacksEnds: Bool { export?.hasEnds == false && terms.contains { $0.term == .used } }

    mutating func row(_ cells: [[UInt8]], line: Int, now: Date) throws(CSVReader.Fault) -> KeyTable.Row {
        var row = KeyTable.Row(key: try unescaped(cells[key], line: line), actions: [], line: line)
        if let plan {
            // Plans have no capitals, so only one can be meant.
            let name = String(decoding: UsageRow.withoutApostrophe(cells[plan]).prefix(80), as: UTF8.self)
            row.actions = [.plan(name.isEmpty ? nil : Rule.isName(name.lowercased()) ? name.lowercased() : name)]
        }
        for (term, place) in terms {
            let value = String(decoding: cells[place].prefix(1_024), as: UTF8.self)
            var actions: [KeyRequest.Action]
            do {
                actions = if term == .timeZone, let known = zones[value] { known } else { try term.actions(value) }
            } catch { throw CSVReader.Fault(line: line, column: term.rawValue, error.message) }
            if term == .timeZone { zones[value] = actions }
            if case .used(let tokens, let period)? = actions.first,
                let window = try export?.window(of: cells, line: line, now: now)
            {
                if period == nil { actions = [.used(tokens, per: window.period)] }
                row.windows = [window]
                actions += try export?.payments(of: cells, used: tokens, per: period ?? window.period, line: line) ?? []
            }
            row.actions += actions
        }
        row.actions += try ends?.actions(of: cells, line: line) ?? []
        return row
    }

    private mutating func unescaped(_ cell: [UInt8], line: Int) throws(CSVReader.Fault) -> [UInt8] {
        let bare: [UInt8] = UsageRow.withoutApostrophe(cell)
        guard export != nil else {
            if bare.count < cell.count {
                escapedKeys.add(
                    line: line,
                    "the apostrophe before this key is removed, as in an export: write two if it is part of the key")
            } else if cell.contains(UInt8(ascii: "\\")), KeyText.key(of: String(decoding: cell, as: UTF8.self)) != cell
            {
                escapedKeys.add(
                    line: line, "the backslash is part of this key: if it is from an export, keep the column 'per'")
            }
            return bare
        }
        let key: [UInt8] = KeyText.key(of: String(decoding: bare, as: UTF8.self))
        guard String(validating: key, as: UTF8.self) != nil else {
            throw CSVReader.Fault(line: line, message: "the key is not text: use 'millrace key set' for it")
        }
        return key
    }
}
