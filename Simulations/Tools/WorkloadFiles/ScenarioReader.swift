import MillraceFaultFiles
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceSimulator

/// Turns a document into a scenario and collects all problems. It reads the values of fields in the same way as rules
/// files.
struct ScenarioReader {
    private var reader: RuleReader
    private let root: Document
    private let fields: [String: Document]

    static func read(_ root: Document, file: String, nodes: Int?, seconds: Int?) throws(ScenarioProblems) -> Scenario {
        var reader = RuleReader(file: file)
        guard let fields = reader.fields(of: root, path: "the file", known: FaultPlan.fields) else {
            throw reader.error!
        }
        var scenarioReader = ScenarioReader(reader: reader, root: root, fields: fields)
        let scenario: Scenario = scenarioReader.scenario(nodes: nodes, seconds: seconds)
        if let error = scenarioReader.reader.error { throw error }
        return scenario
    }

    /// The scenario, without the parts that have problems.
    private mutating func scenario(nodes: Int?, seconds: Int?) -> Scenario {
        var scenario = Scenario(rules: [], loads: [])
        let writtenNodes: Int? = fields["nodes"].map { self.nodes($0) }
        scenario.nodes = nodes ?? writtenNodes ?? scenario.nodes
        let writtenTime: Int64?? = fields["seconds"].map { duration($0) }
        let time: Int64? = seconds.map { Int64($0) * Scenario.second } ?? writtenTime ?? scenario.duration
        scenario.duration = time ?? Scenario.maximumSeconds * Scenario.second
        scenario.seed = fields["seed"].flatMap { seed($0) }
        scenario.faults =
            FaultPlan(fields.filter { $0.key != "nodes" }, nodes: scenario.nodes, reader: &reader).faults
        scenario.profile = fields["profile"].flatMap { profile($0, of: scenario) }
        if scenario.isSaved { (reader.maximumBurst, reader.maximumPeriod) = (.max, .max) }
        if let node = fields["conditions"] { conditions(node, of: &scenario) }
        // A flood brings its own rules and load.
        if scenario.conditions.flood == nil {
            scenario.rules = rules(fields["rules"])
            scenario.loads = loads(of: scenario, checksTotals: time != nil)
        }
        if let node = fields["expect"] {
            scenario.expectations = ExpectationReader.read(node, reader: &reader)
            if scenario.conditions.flood != nil || scenario.loads.contains(where: \.isPerNode) {
                reader.report(
                    node.position, "the file: field 'expect' needs loads with 'perSecond': write that, or omit it")
            }
        }
        FaultCheck(scenario, ruleNames: ruleNames, loads: fields["load"]?.items.count ?? 0).run(&reader)
        return scenario
    }

    private mutating func nodes(_ node: Document) -> Int {
        if case .bare(let word) = node.content, let count = [3, 5].first(where: { Double($0) == Double(word) }) {
            return count
        }
        reader.report(node.position, "the file: field 'nodes': found \(node.summary); expected 3 or 5")
        return 5
    }

    /// The field `seconds`, in nanoseconds. A storm needs whole seconds.
    private mutating func duration(_ node: Document) -> Int64? {
        let range: ClosedRange<Int64> = 1...Scenario.maximumSeconds
        if fields["faults"] != nil, case .bare(let word) = node.content, word.contains("."),
            let time = DecimalText(word), time.unit.isEmpty, let time = time.times(Scenario.second),
            (Scenario.second...range.upperBound * Scenario.second).contains(time)
        {
            return time
        }
        return reader.integer(node, path: "the file", name: "seconds", range: range).map { $0 * Scenario.second }
    }

    private mutating func seed(_ node: Document) -> UInt64? {
        if let seed = node.scalar.flatMap({ UInt64($0) }) { return seed }
        reader.report(
            node.position,
            "the file: field 'seed': found \(node.summary); expected a whole number from 0 to \(UInt64.max)")
        return nil
    }

    private mutating func profile(_ node: Document, of scenario: Scenario) -> String? {
        guard scenario.faults == nil || fields["seed"] != nil else {
            reader.report(node.position, "the file: field 'profile' chooses random faults: omit it, or omit 'faults'")
            return nil
        }
        let words: [String] = scenario.faults == nil ? Scenario.profiles : Profile.allCases.map(\.rawValue)
        return reader.word(node, name: "profile", path: "the file", of: words)
    }

    private mutating func conditions(_ node: Document, of scenario: inout Scenario) {
        guard scenario.faults != nil else {
            return reader.report(
                node.position, "the file: field 'conditions' needs 'faults': write faults: [] for none")
        }
        scenario.conditions = ConditionFields.read(node, nodes: scenario.nodes, reader: &reader)
        if scenario.conditions.flood != nil, let other = fields["rules"] ?? fields["load"] {
            reader.report(other.position, "the file: a flood brings its own rules and load: omit 'rules' and 'load'")
        }
    }

    // MARK: Rules and loads

    private mutating func rules(_ node: Document?) -> [Rule] {
        // What the reader of rules files expects: a file with rules and nothing else.
        let entries = node.map { [Document.Entry(key: "rules", position: $0.position, value: $0)] } ?? []
        if let node, case .list(let items) = node.content, items.isEmpty {
            reader.report(
                node.position, "field 'rules': found an empty list; expected at least one rule to put load on")
        }
        return reader.rules(of: Document(content: .map(entries), position: root.position))
    }

    /// The names of all rules in the file, including those with problems.
    private var ruleNames: [String] { fields["rules"]?.items.compactMap { $0["name"]?.scalar } ?? [] }

    private mutating func loads(of scenario: Scenario, checksTotals: Bool) -> [Load] {
        var loadReader = LoadReader(
            reader: reader, root: root.position,
            rules: Dictionary(scenario.rules.map { ($0.name, $0) }) { first, _ in first }, names: ruleNames,
            nodes: scenario.nodes)
        defer { reader = loadReader.reader }
        guard let loads = loadReader.loads(fields["load"]) else { return [] }
        if checksTotals { loadReader.check(loads, seconds: scenario.secondsOfLoad) }
        return loads.map(\.load)
    }
}
