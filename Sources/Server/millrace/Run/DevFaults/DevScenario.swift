import MillraceFaultFiles
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer

/// What `millrace dev` takes from a scenario: its nodes, its rules and its faults.
struct DevScenario: Sendable {
    let nodes: Int
    let faults: [RealFault]
    /// Empty if the scenario has none.
    let rules: [Rule]

    /// Throws if the file is wrong, or has a fault that real nodes cannot play.
    ///
    /// - Parameter nodes: takes the place of the file's number.
    init(_ file: TextFile, nodes: Int?) throws(RuleFileError) {
        let root: Document = try FaultPlan.document(of: file)
        var reader = RuleReader(file: file.name)
        let fields: [String: Document] = reader.fields(of: root, path: "the file", known: FaultPlan.fields) ?? [:]
        let plan = FaultPlan(fields, nodes: nodes, reader: &reader)
        if plan.faults == nil {
            reader.report(
                root.position, "field 'faults' is missing: write a list such as '- {at: 5s, for: 10s, crash: leader}'")
        }
        self.nodes = plan.nodes
        faults = (plan.faults ?? []).compactMap { RealFault($0, nodes: plan.nodes, reader: &reader) }
        let entries: [Document.Entry] = root.entries.filter { $0.key == "rules" }
        rules = entries.isEmpty ? [] : reader.rules(of: Document(content: .map(entries), position: root.position))
        if let error = reader.error { throw error }
    }

    /// Reads the file of `--faults`.
    init(path: String, nodes: Int?) throws(StartFailure) {
        do {
            try self.init(TextFile(reading: path, maximumBytes: FaultPlan.maximumBytes), nodes: nodes)
        } catch {
            throw StartFailure(.configuration, "--faults: \(error)")
        }
    }
}
