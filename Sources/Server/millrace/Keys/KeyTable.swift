import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceTerminalOutput

/// The keys of a CSV file with their plans and terms.
struct KeyTable {
    struct Row: Equatable {
        var key: [UInt8]
        /// In the order in which they act.
        var actions: [KeyRequest.Action]
        var line: Int
        /// The windows from which an export has its usage.
        var windows: [ExportColumns.Window] = []
        /// The changes that restore the usage of earlier plans, before ``actions``.
        var earlierSteps: [[KeyRequest.Action]] = []

        /// All its changes. Those that choose the key's windows come before any usage.
        var steps: [[KeyRequest.Action]] {
            guard let first = earlierSteps.first else { return [actions] }
            let opening: [KeyRequest.Action] = actions.filter(\.choosesWindows) + first
            return [opening] + Array(earlierSteps.dropFirst()) + [actions.filter { !$0.choosesWindows }]
        }

        /// Nil unless it stores one.
        var plan: String? { if case .plan(let name) = actions.first { name } else { nil } }

        /// Whether a key in this state would lose an own quota that the row does not speak of.
        func dropsOwnQuota(of status: KeyStatus) -> Bool {
            guard case .plan(let new)? = actions.first, status.planStored, status.plan != new else { return false }
            return status.quota != nil && !actions.contains { if case .quotas = $0 { true } else { false } }
        }

        /// Nil unless it plans one.
        var end: PlanEnd.Time? {
            for case .until(let end, _) in actions { return end }
            return nil
        }

        /// When its plan ends, in seconds since 1970; nil unless that is a time or a date. A date begins in the key's
        /// time zone, which only the nodes know.
        var possibleEnds: ClosedRange<TimeInterval>? {
            switch end {
            case .at(let time): Double(time) / 1e9...Double(time) / 1e9
            case .date(let time): Double(time) / 1e9 - 14 * 3_600...Double(time) / 1e9 + 12 * 3_600
            default: nil
            }
        }

        /// The row once its end has passed: it stores the plan that follows. The new window of that end is over or
        /// open by now, so none begins. Its own quota has ended with its plan.
        var afterItsEnd: Row {
            var (next, others): (String?, [KeyRequest.Action]) = (nil, [])
            for action in actions {
                switch action {
                case .until(_, let then): next = then
                case .plan, .thenNewWindow, .thenSameWindow: continue
                default: others.append(action)
                }
            }
            for i in others.indices where next == nil || next != plan {
                if case .quotas = others[i] { others[i] = .quotas([]) }
            }
            return Row(
                key: key, actions: [.plan(next)] + others, line: line, windows: windows, earlierSteps: earlierSteps)
        }

        /// Takes the usage of further periods, and credits, from another row of its key, as an export has one row for
        /// each period. Returns false if the rows disagree.
        mutating func join(_ other: Row) -> Bool {
            let choices: [KeyRequest.Action] = [.thenNewWindow, .thenSameWindow]
            guard choices.allSatisfy({ actions.contains($0) == other.actions.contains($0) }) else { return false }
            let further: [KeyRequest.Action] = other.actions.filter { !actions.contains($0) }
            let periods: [Period?] = actions.compactMap { if case .used(_, let per) = $0 { .some(per) } else { nil } }
            let hasCredits: Bool = actions.contains { if case .setCredits = $0 { true } else { false } }
            for action in further {
                switch action {
                case .used(_, let period?), .paid(_, _, let period?):
                    guard !periods.contains(period), !periods.contains(nil) else { return false }
                case .setCredits where !hasCredits: continue
                default: return false
                }
            }
            actions += further
            windows += other.windows.filter { new in !windows.contains { $0.period == new.period } }
            return true
        }

        /// Whether another row has the same tokens once more, like the rows of a list of calls or of purchases.
        fileprivate func isRepeated(by other: Row) -> Bool {
            other.actions.contains { action in
                switch action {
                case .used(1..., _): actions.contains(action)
                case .setCredits(1...): other.actions.allSatisfy(actions.contains)
                default: false
                }
            }
        }
    }

    /// Each key once, in the file's order.
    private(set) var rows: [Row] = []
    /// The first row of each plan.
    private(set) var firstOfPlans: [Row] = []
    private(set) var columns = KeyColumns()
    private(set) var repeatedRows = RowWarning()

    /// The maximum length of a file, in bytes.
    static let maximumBytes: Int = 512 << 20
    /// The maximum number of changes in one request. Calls wait while it is applied, and a busy node must apply it
    /// within the five seconds after which a change counts as lost.
    static let batchSize: Int = 1_000

    init(
        _ text: String, keyColumn: String? = nil, planColumn: String? = nil, untilColumn: String? = nil,
        dates: EndColumns.DateOrder? = nil,
        now: Date = Date()
    )
        throws(CSVReader.Fault)
    {
        var reader = CSVReader(text, headings: [planColumn ?? "plan", keyColumn ?? "key"])
        guard let first = try reader.next() else { return }
        columns = try KeyColumns(
            first, line: reader.line, key: keyColumn, plan: planColumn, until: untilColumn, dates: dates)
        var places: [[UInt8]: Int] = [:]
        // The rows of an export, by key.
        var (exported, groups): ([[Row]], [[UInt8]: Int]) = ([], [:])
        var next: [[UInt8]]? = columns.haveHeadings ? try reader.next() : first
        while let cells = next {
            guard cells.count == first.count else {
                throw CSVReader.Fault(
                    line: reader.line,
                    message: "expected \(first.count) cells as in the first row, not \(cells.count): put a cell in "
                        + "quotes if it contains the separator")
            }
            let row: Row = try columns.row(cells, line: reader.line, now: now)
            if !columns.isExport {
                try add(row, places: &places)
            } else if let group = groups[row.key] {
                exported[group].append(row)
            } else {
                groups[row.key] = exported.count
                exported.append([row])
            }
            next = try reader.next()
        }
        for group in exported { try add(ExportedKey(group, hasPlans: columns.plan != nil), places: &places) }
    }

    private mutating func add(_ key: ExportedKey, places: inout [[UInt8]: Int]) throws(CSVReader.Fault) {
        for row in key.present { try add(row, places: &places) }
        guard let first = key.earlier.first, let place = places[first.key] else { return }
        for row in key.earlier {
            try notePlan(of: row)
            // Its other columns are about the whole key.
            let terms: [KeyRequest.Action] = row.actions.filter { !$0.setsUsage && $0 != .plan(row.plan) }
            guard rows[place].join(Row(key: row.key, actions: terms, line: row.line)) else {
                let other: Int = rows[place].line
                throw CSVReader.Fault(
                    line: row.line, message: "the same key has other terms in line \(other): keep one")
            }
        }
        let hasPlans: Bool = columns.plan != nil
        try key.addEarlierUsage(to: &rows[place], hasPlans: hasPlans)
    }

    private mutating func add(_ row: Row, places: inout [[UInt8]: Int]) throws(CSVReader.Fault) {
        func fault(_ message: String) -> CSVReader.Fault { CSVReader.Fault(line: row.line, message: message) }
        guard (1...Rule.maximumKeyBytes).contains(row.key.count) else {
            throw fault("a key must have 1 to \(Rule.maximumKeyBytes) bytes")
        }
        guard !row.actions.isEmpty else { return }
        if let place = places[row.key] {
            if rows[place].isRepeated(by: row) {
                let first: Int = rows[place].line
                repeatedRows.add(
                    line: row.line,
                    "the same key is in line \(first), and its tokens are not added up: write one row with their sum")
            }
            if rows[place].join(row) { return }
            let what: String = rows[place].plan == row.plan ? "other terms" : "another plan"
            throw fault("the same key has \(what) in line \(rows[place].line): keep one")
        }
        try notePlan(of: row)
        places[row.key] = rows.count
        rows.append(row)
    }

    private mutating func notePlan(of row: Row) throws(CSVReader.Fault) {
        guard let plan = row.plan, !firstOfPlans.contains(where: { $0.plan == plan }) else { return }
        guard Rule.isName(plan), firstOfPlans.count < Plan.maximumCount else {
            let hint: String = row.line == 1 ? ". " + KeyTable.headingHint : ""
            throw CSVReader.Fault(
                line: row.line,
                message: "'\(plan.visible)' cannot be a plan: a rule has at most \(Plan.maximumCount), with names of "
                    + "a-z, 0-9, '.', '_' and '-'" + hint)
        }
        firstOfPlans.append(row)
    }

    /// Lets each key begin new windows.
    mutating func beginNewWindows() {
        for i in rows.indices { rows[i].actions.append(.newWindow) }
    }

    /// Whether loading it again later would plan other ends.
    var hasRelativeEnds: Bool { rows.contains { if case .after = $0.end { true } else { $0.end == .windowEnd } } }

    /// Gives the plan that follows to each key whose plan has certainly ended by `now`. Returns a warning about them.
    mutating func passEnds(by now: Date) -> RowWarning {
        var passed = RowWarning()
        for i in rows.indices where rows[i].possibleEnds?.upperBound ?? .infinity <= now.timeIntervalSince1970 {
            rows[i] = rows[i].afterItsEnd
            passed.add(line: rows[i].line, KeyTable.passedEnd)
        }
        return passed
    }

    static let passedEnd: String = "this plan has ended, so the key gets the plan in 'then', or none"

    /// Quotes keep the blanks around a key, and many programs quote every cell.
    var rowsWithBlanks: [Row] {
        rows.filter { row in
            let key: String.UnicodeScalarView = String(decoding: row.key, as: UTF8.self).unicodeScalars
            return [key.first, key.last].contains {
                $0?.properties.isWhitespace == true || $0?.properties.generalCategory == .format
            }
        }
    }

    /// The last row, if its key is what spreadsheets call their sums.
    var rowOfSums: Row? {
        rows.last.flatMap { ["total", "totals", "grand total", "sum"].contains(CSVReader.heading($0.key)) ? $0 : nil }
    }

    /// Rows whose keys are long numbers that a spreadsheet has rounded, such as `1.23457E+19`.
    var rowsWithRoundedKeys: [Row] {
        rows.filter { row in
            row.key.contains(UInt8(ascii: "+"))
                && String(decoding: row.key, as: UTF8.self).wholeMatch(of: /\d([.,]\d+)?E\+\d\d/) != nil
        }
    }

    static let headingHint: String = "If this line has headings, name them with --key-column and --plan-column"

    /// The rows in parts that each fit into one request.
    var batches: [ArraySlice<Row>] {
        var (batches, rest): ([ArraySlice<Row>], ArraySlice<Row>) = ([], rows[...])
        while !rest.isEmpty {
            var (changes, bytes, zones): (Int, Int, Set<String>) = (0, 0, [])
            let batch: ArraySlice<Row> = rest.prefix { row in
                let items: [KeyRequest.Item] = row.steps.joined().map { action in
                    // A request has each zone once.
                    if case .timeZone(let zone?) = action, !zones.insert(zone.name).inserted {
                        return KeyRequest.Item(key: row.key, action: .timeZone(nil))
                    }
                    return KeyRequest.Item(key: row.key, action: action)
                }
                changes += items.count
                bytes += KeyRequest(rule: "", items: items).textBytes
                // A row that is too large by itself gets the node's refusal.
                return changes == items.count || changes <= KeyTable.batchSize && bytes <= KeyRequest.maximumKeyBytes
            }
            batches.append(batch)
            rest = rest.dropFirst(batch.count)
        }
        return batches
    }

    /// The body of the request that stores a batch.
    static func json(_ batch: ArraySlice<Row>) -> String {
        let members: [String] = batch.map { row in
            let key: String = RuleFile.quoted(String(decoding: row.key, as: UTF8.self))
            let steps: String = row.steps.map(KeyTerm.json).joined(separator: ",")
            return key + ":" + (row.earlierSteps.isEmpty ? steps : "[\(steps)]")
        }
        return #"{"keys":{\#(members.joined(separator: ","))}}"#
    }
}
