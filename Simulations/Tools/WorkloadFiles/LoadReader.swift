import MillraceFaultFiles
import MillraceLimiterCore
import MillraceRuleFiles

/// Reads the field `load` of a scenario.
struct LoadReader {
    private static let fields: [String] = [
        "rule", "keys", "perSecond", "cost", "pattern", "at", "critical", "plan", "key", "work", "perNode",
        "overDemand",
    ]

    /// It has the problems so far.
    var reader: RuleReader
    /// Where the file begins.
    let root: Position
    /// The rules that could be read, by name.
    let rules: [String: Rule]
    /// The names of all rules in the file, including those with problems.
    let names: [String]
    let nodes: Int

    mutating func loads(_ node: Document?) -> [(load: Load, position: Position)]? {
        guard let node else {
            reader.report(
                root,
                "the file has no field 'load': write 'load:' and a list such as "
                    + "'- {rule: api, perSecond: 300}'")
            return nil
        }
        guard case .list(let items) = node.content, !items.isEmpty else {
            reader.report(
                node.position,
                "field 'load': found \(node.summary); expected a list such as '- {rule: api, perSecond: 300}'")
            return nil
        }
        guard items.count <= Scenario.maximumLoads else {
            reader.report(
                items[Scenario.maximumLoads].position,
                "field 'load': \(items.count) loads, and the maximum is \(Scenario.maximumLoads): combine some")
            return nil
        }
        var loads: [(Load, Position)] = []
        for (i, item) in items.enumerated() {
            if let load = load(item, path: "load[\(i)]") { loads.append((load, item.position)) }
        }
        return loads.count == items.count ? loads : nil
    }

    private mutating func load(_ node: Document, path: String) -> Load? {
        guard let fields = reader.fields(of: node, path: path, known: LoadReader.fields) else { return nil }
        let rule = rule(fields["rule"], of: node, path: path)
        let keys: Int64? = fields["keys"].map { self.keys($0, path: path) } ?? 1
        let pattern = fields["pattern"].map { self.pattern($0, path: path) } ?? .steady
        let perSecond: Double? =
            fields["perNode"].map { perNode($0, isAlone: fields["perSecond"] == nil, path: path) }
            ?? perSecond(fields["perSecond"], of: node, pattern: pattern, path: path)
        let cost = cost(fields["cost"], path: path)
        let at: Load.Arrival? = fields["at"].map { arrival($0, pattern: pattern, path: path) } ?? .all
        let critical = fields["critical"].map { self.critical($0, rule: rule, path: path) } ?? 0
        guard let rule, let keys, let pattern, let perSecond, let cost, let at, let critical else { return nil }
        var load = Load(rule: rule, keys: Int(keys), perSecond: perSecond, cost: cost, pattern: pattern, at: at)
        load.criticalPercent = critical
        load.isPerNode = fields["perNode"] != nil
        load.isOverDemand =
            fields["overDemand"].map { Measure.flag.read($0, path: path, name: "overDemand", reader: &reader) } == 1
        load.key = fields["key"].flatMap { key($0, of: load, path: path) }
        guard let known = rules[rule] else { return load }
        load.plan = fields["plan"].flatMap { plan($0, of: known, path: path) }
        // Saved schedules also ask for more than a burst.
        if let node = fields["cost"], !load.isPerNode { check(cost: node, of: load, by: known, path: path) }
        load.work = work(fields["work"], of: node, rule: known, path: path)
        return load
    }

    private mutating func arrival(_ node: Document, pattern: Load.Pattern?, path: String) -> Load.Arrival? {
        let at: Load.Arrival? =
            WholeNumber(node.scalar ?? "") == nil
            ? reader.word(node, name: "at", path: path, of: ["all", "one"]).map { $0 == "one" ? .one : .all }
            : reader.integer(node, path: path, name: "at", range: 1...Int64(nodes)).map { .node(Int($0)) }
        if at != nil, at != .all, pattern == .hot {
            reader.report(
                node.position,
                "\(path): field 'at': found \(node.summary), but with pattern 'hot' each key has a node of its own: "
                    + "remove 'at' or write pattern: steady")
        }
        return at
    }

    private mutating func perNode(_ node: Document, isAlone: Bool, path: String) -> Double? {
        if isAlone, let value = node.scalar.flatMap(Double.init),
            value == 0 || (1e-7...Double(Scenario.maximumPerSecond)).contains(value)
        {
            return value
        }
        reader.report(
            node.position,
            "\(path): field 'perNode': found \(node.summary); expected a number up to \(Scenario.maximumPerSecond), "
                + "in place of 'perSecond'")
        return nil
    }

    private mutating func keys(_ node: Document, path: String) -> Int64? {
        guard reader.text(node)?.first?.isLetter == true else {
            return reader.integer(node, path: path, name: "keys", range: 1...Scenario.maximumKeys)
        }
        reader.report(
            node.position, "\(path): field 'keys': found \(node.summary); expected a number: 'key' takes a name")
        return nil
    }

    private mutating func key(_ node: Document, of load: Load, path: String) -> String? {
        guard let key = reader.text(node), (1...Rule.maximumKeyBytes).contains(key.utf8.count) else {
            reader.report(
                node.position,
                "\(path): field 'key': found \(node.summary); expected 1 to \(Rule.maximumKeyBytes) bytes")
            return nil
        }
        if load.keys > 1 { reader.report(node.position, "\(path): field 'key' names the only key: omit 'keys'") }
        return key
    }

    private mutating func plan(_ node: Document, of rule: Rule, path: String) -> String? {
        guard rule.plans.isEmpty else { return reader.word(node, name: "plan", path: path, of: rule.plans.map(\.name)) }
        reader.report(node.position, "\(path): field 'plan': rule '\(rule.name)' has no plans: add some, or omit it")
        return nil
    }

    private mutating func work(_ node: Document?, of load: Document, rule: Rule, path: String) -> Int64? {
        switch (node, rule.concurrency) {
        case (let node?, _?): return reader.duration(node, path: path, name: "work", range: Scenario.workTimes)
        case (let node?, nil):
            reader.report(node.position, "\(path): field 'work': rule '\(rule.name)' has no 'concurrency': omit it")
        case (nil, _?):
            reader.report(load.position, "\(path): say how long a request keeps its slot, such as work: 200ms")
        case (nil, nil): break
        }
        return nil
    }

    /// How many of the requests are critical.
    private mutating func critical(_ node: Document, rule: String?, path: String) -> Int? {
        guard let percent = reader.percentage(node, path: path, name: "critical", range: 0...100) else { return nil }
        if percent > 0, let rule, let rule = rules[rule], rule.reserveForCritical == 0 {
            reader.report(
                node.position,
                "\(path): field 'critical': rule '\(rule.name)' keeps nothing for critical requests, so they are like all "
                    + "others: give it reserveForCritical: 20%, or remove 'critical'")
            return nil
        }
        return percent
    }

    private mutating func rule(_ node: Document?, of load: Document, path: String) -> String? {
        guard let node else {
            reader.report(load.position, "\(path): field 'rule' is missing: write the name of one of the rules")
            return nil
        }
        guard let name = reader.text(node) else {
            reader.report(node.position, "\(path): field 'rule': found \(node.summary); expected the name of a rule")
            return nil
        }
        guard names.contains(name) else {
            let hint = reader.hint(name, among: names)
            let some = names.prefix(5).joined(separator: ", ") + (names.count > 5 ? ", …" : "")
            reader.report(
                node.position,
                "\(path): field 'rule': no rule has the name '\(Document.excerpt(name))'\(hint); "
                    + (names.isEmpty ? "the file has no rules" : "rules: \(some)"))
            return nil
        }
        return name
    }

    private mutating func perSecond(
        _ node: Document?, of load: Document, pattern: Load.Pattern?, path: String
    ) -> Double? {
        if let node {
            // A whole number has the messages of rules files. They also warn of 1.000.
            guard case .bare(let word) = node.content, WholeNumber(word) == nil else {
                let range: ClosedRange<Int64> = 1...Scenario.maximumPerSecond
                return reader.integer(node, path: path, name: "perSecond", range: range).map { Double($0) }
            }
            if word.wholeMatch(of: #/[0-9]{1,6}\.[0-9]{1,6}/#) != nil, let value = Double(word), value > 0 {
                return value
            }
            reader.report(
                node.position, "\(path): field 'perSecond': found \(node.summary); expected a number such as 300 or 0.2"
            )
            return nil
        }
        // Bursts need no steady load. An invalid pattern may have been meant as bursts.
        if case .bursts = pattern { return 0 }
        if pattern == nil { return nil }
        reader.report(load.position, "\(path): field 'perSecond' is missing: write perSecond: 300")
        return nil
    }

    private mutating func cost(_ node: Document?, path: String) -> ClosedRange<Int64>? {
        guard let node else { return 1...1 }
        let range: ClosedRange<Int64>
        if case .map = node.content {
            let path = "\(path): field 'cost'"
            guard let fields = reader.fields(of: node, path: path, known: ["from", "to"]) else { return nil }
            for missing in ["from", "to"] where fields[missing] == nil {
                reader.report(node.position, "\(path): '\(missing)' is missing: write {from: 1, to: 5}")
            }
            let from = fields["from"].flatMap {
                reader.integer($0, path: path, name: "from", range: 1...reader.maximumBurst)
            }
            let to = fields["to"].flatMap {
                reader.integer($0, path: path, name: "to", range: 1...reader.maximumBurst)
            }
            guard let from, let to else { return nil }
            guard from <= to else {
                reader.report(node.position, "\(path): found from \(from) to \(to); expected 'from' to be at most 'to'")
                return nil
            }
            range = from...to
        } else if case .bare = node.content {
            guard let cost = reader.integer(node, path: path, name: "cost", range: 1...reader.maximumBurst) else {
                return nil
            }
            range = cost...cost
        } else {
            reader.report(
                node.position,
                "\(path): field 'cost': found \(node.summary); expected a whole number or {from: 1, to: 5}")
            return nil
        }
        return range
    }

    /// Reports a cost that is beyond the burst of every key of a load.
    private mutating func check(cost node: Document, of load: Load, by rule: Rule, path: String) {
        let policy = AccountPolicy(rule)
        let named: AccountPolicy.Tier = policy.tiers.first { $0.name == load.plan } ?? policy.tiers[0]
        // A key of its own may have an override, or the plan of its address.
        let tiers: [AccountPolicy.Tier] = load.key == nil ? [named] : policy.tiers
        let limits: [Limit?] = tiers.map(\.limit) + rule.overrides.map(\.limit)
        guard let burst = named.limit?.burst,
            limits.allSatisfy({ $0 != nil && $0!.time(of: load.cost.upperBound) == nil })
        else { return }
        let owner: String = (named.name.map { "plan '\($0)' of " } ?? "") + "rule '\(rule.name)'"
        reader.report(
            node.position,
            "\(path): field 'cost': \(load.cost.upperBound) is more than \(owner) can ever admit at once "
                + "(burst \(burst)): lower the cost or raise the burst")
    }

    private mutating func pattern(_ node: Document, path: String) -> Load.Pattern? {
        let expected = "expected steady, hot or {bursts: {every: 1s, of: 50}}"
        switch reader.text(node) {
        case "steady": return .steady
        case "hot": return .hot
        case let word?:
            let hint = reader.hint(word, among: ["steady", "hot"])
            reader.report(node.position, "\(path): field 'pattern': found \(node.summary)\(hint); \(expected)")
            return nil
        case nil: break
        }
        guard case .map = node.content else {
            reader.report(node.position, "\(path): field 'pattern': found \(node.summary); \(expected)")
            return nil
        }
        let path = "\(path): field 'pattern'"
        guard let fields = reader.fields(of: node, path: path, known: ["bursts"]) else { return nil }
        guard let bursts = fields["bursts"] else {
            reader.report(node.position, "\(path): 'bursts' is missing; \(expected)")
            return nil
        }
        guard case .map = bursts.content else {
            reader.report(bursts.position, "\(path): 'bursts': found \(bursts.summary); expected {every: 1s, of: 50}")
            return nil
        }
        guard let fields = reader.fields(of: bursts, path: path, known: ["every", "of"]) else { return nil }
        for missing in ["every", "of"] where fields[missing] == nil {
            reader.report(bursts.position, "\(path): '\(missing)' is missing: write {bursts: {every: 1s, of: 50}}")
        }
        let every = fields["every"].flatMap {
            reader.duration($0, path: path, name: "every", range: Scenario.burstEvery)
        }
        let of = fields["of"].flatMap { reader.integer($0, path: path, name: "of", range: 1...Scenario.maximumOfBurst) }
        guard let every, let of else { return nil }
        return .bursts(every: every, of: of)
    }

    // MARK: All loads together

    /// Loads that are valid on their own may exceed the limits together.
    mutating func check(_ loads: [(load: Load, position: Position)], seconds: Int) {
        var keys: Int64 = 0
        var requests: Int64 = 0
        for (i, (load, position)) in loads.enumerated() {
            let (oldKeys, oldRequests) = (keys, requests)
            keys += Int64(load.keys)
            requests += load.requests(in: seconds, nodes: nodes)
            // Report only the load that crosses the limit.
            if oldKeys <= Scenario.maximumKeys, keys > Scenario.maximumKeys {
                reader.report(
                    position,
                    "load[\(i)]: with this load there are \(keys) keys, and the maximum is \(Scenario.maximumKeys) in "
                        + "all: lower 'keys'")
            }
            if oldRequests <= Scenario.maximumRequests, requests > Scenario.maximumRequests {
                reader.report(
                    position,
                    "load[\(i)]: with this load there are \(requests) requests in \(seconds) seconds, and the "
                        + "maximum is \(Scenario.maximumRequests) in all: lower 'perSecond' or 'seconds'")
            }
        }
    }
}
