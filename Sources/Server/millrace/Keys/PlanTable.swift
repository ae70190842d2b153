import LimiterCore
import RuleFiles
import TerminalOutput

/// The keys of a CSV file with their plans.
struct PlanTable {
    struct Row: Equatable {
        var key: [UInt8]
        /// Nil removes the key's stored plan.
        var plan: String?
        var line: Int
    }

    /// Each key once, in the file's order.
    private(set) var rows: [Row] = []
    /// The first row of each plan.
    private(set) var firstOfPlans: [Row] = []

    /// The maximum length of a file, in bytes.
    static let maximumBytes: Int = 512 << 20
    /// The maximum number of keys in one request. All other changes of the cluster wait while it is applied.
    static let batchSize: Int = KeyRequest.maximumItems / 2

    /// The first row may name the columns. Without that, there must be two: the key and the plan. A column
    /// that the caller names must exist.
    init(_ text: String, keyColumn: String? = nil, planColumn: String? = nil) throws(CSVReader.Fault) {
        let required: [String] = [keyColumn, planColumn ?? (keyColumn == nil ? nil : "plan")].compactMap { $0 }
        let (keyColumn, planColumn): (String, String) = (keyColumn ?? "key", planColumn ?? "plan")
        var reader = CSVReader(text, heading: planColumn)
        guard let first = try reader.next() else { return }
        let names: [String] = first.map(CSVReader.heading)
        if let missing = required.first(where: { !names.contains($0.lowercased()) }) {
            throw CSVReader.Fault(
                line: reader.line,
                message: "there is no column '\(missing.visible)': --key-column and --plan-column can name "
                    + names.prefix(20).map { "'\($0.visible)'" }.joined(separator: ", "))
        }
        if let twice = [keyColumn, planColumn].first(where: { name in names.count { $0 == name.lowercased() } > 1 }) {
            throw CSVReader.Fault(line: reader.line, message: "two columns are called '\(twice.visible)': rename one")
        }
        let named: Int? = names.firstIndex(of: planColumn.lowercased())
        let planAt: Int = named ?? 1
        let keyNamed: Int? = named == nil ? nil : names.firstIndex(of: keyColumn.lowercased())
        guard let keyAt = keyNamed ?? (first.count == 2 ? 1 - planAt : nil), keyAt != planAt else {
            throw CSVReader.Fault(
                line: reader.line,
                message: "expected two columns, or the headings '\(keyColumn)' and '\(planColumn)': --key-column and "
                    + "--plan-column name others")
        }
        var places: [[UInt8]: Int] = [:]
        var next: [[UInt8]]? = named == nil ? first : try reader.next()
        while let cells = next {
            guard cells.count == first.count else {
                throw CSVReader.Fault(
                    line: reader.line,
                    message: "expected \(first.count) cells as in the first row, not \(cells.count): put a cell in "
                        + "quotes if it contains the separator")
            }
            let plan: String? = cells[planAt].isEmpty ? nil : String(decoding: cells[planAt].prefix(80), as: UTF8.self)
            try add(Row(key: cells[keyAt], plan: plan, line: reader.line), places: &places)
            next = try reader.next()
        }
    }

    private mutating func add(_ row: Row, places: inout [[UInt8]: Int]) throws(CSVReader.Fault) {
        func fault(_ message: String) -> CSVReader.Fault { CSVReader.Fault(line: row.line, message: message) }
        guard (1...Rule.maximumKeyBytes).contains(row.key.count) else {
            throw fault("a key must have 1 to \(Rule.maximumKeyBytes) bytes")
        }
        if let place = places[row.key] {
            if rows[place].plan == row.plan { return }
            throw fault("the same key has another plan in line \(rows[place].line): keep one")
        }
        if let plan = row.plan, !firstOfPlans.contains(where: { $0.plan == plan }) {
            guard Rule.isName(plan), firstOfPlans.count < Plan.maximumCount else {
                throw fault(
                    "'\(plan.visible)' cannot be a plan: a rule has at most \(Plan.maximumCount), with names of a-z, "
                        + "0-9, '.', '_' and '-'" + (rows.isEmpty ? ". " + PlanTable.headingHint : ""))
            }
            firstOfPlans.append(row)
        }
        places[row.key] = rows.count
        rows.append(row)
    }

    /// Quotes keep the blanks around a key, and many programs quote every cell.
    var rowsWithBlanks: [Row] {
        rows.filter { row in
            let key: String.UnicodeScalarView = String(decoding: row.key, as: UTF8.self).unicodeScalars
            return [key.first, key.last].contains {
                $0?.properties.isWhitespace == true || $0?.properties.generalCategory == .format
            }
        }
    }

    static let headingHint: String = "If this line has headings, name the plans' with --plan-column"

    /// The rows in parts that each fit into one request.
    var batches: [ArraySlice<Row>] {
        var (batches, start, bytes): ([ArraySlice<Row>], Int, Int) = ([], 0, 0)
        for (i, row) in rows.enumerated() {
            let size: Int = row.key.count + (row.plan?.utf8.count ?? 0)
            if i - start == PlanTable.batchSize || bytes + size > KeyRequest.maximumKeyBytes {
                batches.append(rows[start..<i])
                (start, bytes) = (i, 0)
            }
            bytes += size
        }
        return rows.isEmpty ? [] : batches + [rows[start...]]
    }

    /// The body of the request that stores a batch.
    static func json(_ batch: ArraySlice<Row>) -> String {
        let members: [String] = batch.map { row in
            let key: String = RuleFile.quoted(String(decoding: row.key, as: UTF8.self))
            return #"\#(key):{"plan":\#(row.plan.map { "\"\($0)\"" } ?? "null")}"#
        }
        return #"{"keys":{\#(members.joined(separator: ","))}}"#
    }
}
