package import MillraceRuleFiles

/// The part of a scenario that the simulator and real nodes both play: its nodes and its faults.
///
/// ```yaml
/// nodes: 5
/// zones: {a: [1, 2], b: [3, 4], c: [5]}
/// faults:
///   - {at: 5s, for: 20s, crash: a}
///   - {at: 30s, for: 5s, partition: leader}
/// ```
package struct FaultPlan: Equatable, Sendable {
    package var nodes: Int
    /// The faults in the order of the file; nil if the file has no field `faults`.
    package var faults: [PlannedFault]?

    /// All fields of a scenario. Only the simulator reads those other than `nodes`, `zones` and `faults`.
    package static let fields: [String] = [
        "nodes", "seconds", "zones", "rules", "load", "faults", "expect", "profile", "seed", "conditions",
    ]
    /// The maximum size of a scenario, in bytes.
    package static let maximumBytes: Int = 1 << 20
    /// The maximum number of entries in `faults`.
    package static let maximumFaults: Int = 10_000
    package static let nodeCounts: ClosedRange<Int64> = 1...5
    package static let defaultNodes: Int = 3

    /// Reads a scenario, and ignores what only the simulator needs. `nodes` takes the place of the file's number.
    package init(_ file: TextFile, nodes: Int? = nil) throws(RuleFileError) {
        var reader = RuleReader(file: file.name)
        let root: Document = try FaultPlan.document(of: file)
        let fields: [String: Document] = reader.fields(of: root, path: "the file", known: FaultPlan.fields) ?? [:]
        self.init(fields, nodes: nodes, reader: &reader)
        if let error = reader.error { throw error }
    }

    /// Reads the fields of a scenario. Faults with problems are reported to `reader`, and are missing from the plan.
    package init(_ fields: [String: Document], nodes: Int?, reader: inout RuleReader) {
        let written: Int? = fields["nodes"].map { node in
            let count: Int64? = reader.integer(node, path: "the file", name: "nodes", range: FaultPlan.nodeCounts)
            return Int(count ?? FaultPlan.nodeCounts.upperBound)
        }
        self.nodes = nodes ?? written ?? FaultPlan.defaultNodes
        let targets = TargetReader(nodes: self.nodes, zones: fields["zones"], reader: &reader)
        guard let list = fields["faults"] else { return }
        faults = []
        guard case .list(let items) = list.content else {
            reader.report(
                list.position,
                "field 'faults': found \(list.summary); expected a list such as '- {at: 5s, for: 10s, crash: leader}', "
                    + "or [] for none")
            return
        }
        guard items.count <= FaultPlan.maximumFaults else {
            reader.report(
                items[FaultPlan.maximumFaults].position,
                "field 'faults': \(items.count) faults, and the maximum is \(FaultPlan.maximumFaults): remove some")
            return
        }
        faults = items.enumerated().compactMap { i, item in
            FaultReader(item, path: "faults[\(i)]", targets: targets).fault(&reader)
        }
    }

    /// Parses a scenario.
    package static func document(of file: TextFile) throws(RuleFileError) -> Document {
        func malformed(_ position: Position, _ message: String) -> RuleFileError {
            RuleFileError(
                problems: [.init(file: file.name, line: position.line, column: position.column, message: message)],
                isMalformed: true)
        }
        let bytes: Int = file.text.utf8.count
        guard bytes <= maximumBytes else {
            throw malformed(.start, "the text has \(bytes) bytes, and the maximum is \(maximumBytes): shorten it")
        }
        let root: Document?
        do throws(DocumentError) { root = try YAMLDocument.read(file.text) } catch {
            throw malformed(error.position, error.message)
        }
        guard let root else { throw malformed(.start, "the file is empty: expected 'rules:', 'load:' and 'faults:'") }
        return root
    }
}
