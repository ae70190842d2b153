import MillraceLimiterCore
import MillraceRuleFiles

/// Turns a document into a workload and collects all problems. It reads the values of fields in the same way as rules
/// files.
struct ScenarioReader {
    private static let fields = ["nodes", "seconds", "profile", "rules", "load"]

    private var reader: RuleReader
    private let root: Document
    /// The rules that could be read, by name.
    private var rules: [String: Rule] = [:]
    /// The names of all rules in the file, including those with problems.
    private var names: [String] = []

    static func read(_ root: Document, file: String) throws(ScenarioProblems) -> Scenario {
        var reader = ScenarioReader(reader: RuleReader(file: file), root: root)
        let workload = reader.workload()
        if let error = reader.reader.error { throw error }
        guard let workload else { preconditionFailure("a workload without a problem was not read") }
        return workload
    }

    private init(reader: RuleReader, root: Document) {
        self.reader = reader
        self.root = root
    }

    private mutating func workload() -> Scenario? {
        guard let fields = reader.fields(of: root, path: "the file", known: ScenarioReader.fields) else { return nil }
        let nodes = fields["nodes"].map { self.nodes($0) } ?? 3
        let seconds =
            fields["seconds"].map {
                reader.integer($0, path: "the file", name: "seconds", range: 1...Scenario.maximumSeconds)
            } ?? 20
        var profile: String?
        if let node = fields["profile"] {
            profile = reader.word(node, name: "profile", path: "the file", of: Scenario.profiles)
        }
        let rules = rules(fields["rules"])
        var loadReader = LoadReader(
            reader: reader, root: root.position, rules: self.rules, names: names, nodes: nodes ?? 5)
        let loads = loadReader.loads(fields["load"])
        if let loads, let seconds { loadReader.check(loads, seconds: Int(seconds)) }
        reader = loadReader.reader
        guard let nodes, let seconds, let loads else { return nil }
        return Scenario(
            nodes: nodes, seconds: Int(seconds), profile: profile, rules: rules, loads: loads.map(\.load))
    }

    private mutating func nodes(_ node: Document) -> Int? {
        if case .bare("3") = node.content { return 3 }
        if case .bare("5") = node.content { return 5 }
        reader.report(node.position, "the file: field 'nodes': found \(node.summary); expected 3 or 5")
        return nil
    }

    // MARK: Rules

    private mutating func rules(_ node: Document?) -> [Rule] {
        // What the reader of rules files expects: a file with rules and nothing else.
        let entries = node.map { [Document.Entry(key: "rules", position: $0.position, value: $0)] } ?? []
        let rules = reader.rules(of: Document(content: .map(entries), position: root.position))
        for rule in rules { self.rules[rule.name] = rule }
        guard let node, case .list(let items) = node.content else { return rules }
        if items.isEmpty {
            reader.report(
                node.position, "field 'rules': found an empty list; expected at least one rule to put load on")
        }
        for item in items {
            guard case .map(let entries) = item.content, let entry = entries.first(where: { $0.key == "name" }),
                let name = reader.text(entry.value)
            else { continue }
            names.append(name)
        }
        return rules
    }
}
