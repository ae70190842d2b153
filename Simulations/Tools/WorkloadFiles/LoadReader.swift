import MillraceFaultFiles
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceSimulator

/// Reads the field `load` of a scenario.
struct LoadReader {
    private static let fields: [String] = [
        "rule", "permits", "chain", "keys", "perSecond", "cost", "pattern", "at", "critical", "plan", "key", "work",
        "wait", "client", "reserve", "embedded", "weight", "perNode", "overDemand",
    ]

    private var permits: PermitReader
    /// Where the file begins.
    private let root: Position
    private let nodes: Int

    /// It has the problems so far.
    private(set) var reader: RuleReader {
        get { permits.reader }
        set { permits.reader = newValue }
    }

    private var rules: [String: Rule] { permits.rules }

    /// `rules` are those that could be read, and `names` include those with problems.
    init(reader: RuleReader, root: Position, rules: [String: Rule], names: [String], nodes: Int) {
        (permits, self.root, self.nodes) = (PermitReader(reader: reader, rules: rules, names: names), root, nodes)
    }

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
        let asked: Workload.Load? = permits.read(fields, of: node, path: path)
        let pattern = fields["pattern"].map { self.pattern($0, path: path) } ?? .steady
        let perSecond: Double? =
            fields["perNode"].map { perNode($0, isAlone: fields["perSecond"] == nil, path: path) }
            ?? perSecond(fields["perSecond"], of: node, pattern: pattern, path: path)
        let at: Load.Arrival? = fields["at"].map { arrival($0, pattern: pattern, path: path) } ?? .all
        let critical = fields["critical"].map { self.critical($0, of: asked, path: path) } ?? 0
        let embedded: Workload.Load.Service.Embedded? = embedded(fields, path: path)
        guard let asked, let pattern, let perSecond, let at, let critical else { return nil }
        var load = Load(
            rule: asked.rule, keys: asked.keys, perSecond: perSecond, cost: asked.minimumCost...asked.maximumCost,
            pattern: pattern, at: at)
        (load.key, load.plan, load.criticalPercent) = (asked.keyName, asked.plan, critical)
        (load.service.further, load.service.embedded) = (asked.service?.further, embedded)
        load.isPerNode = fields["perNode"] != nil
        load.isOverDemand =
            fields["overDemand"].map { Measure.flag.read($0, path: path, name: "overDemand", reader: &reader) } == 1
        guard let known = rules[load.rule] else { return load }
        if fields["rule"] != nil || fields["work"] != nil {
            load.work = work(fields["work"], of: node, rule: known, path: path)
        }
        readSharing(ofSlots: fields, into: &load.service, under: known, path: path)
        load.service.reservation = fields["reserve"].flatMap { reservation($0, path: path) }
        if let problem = LoadReader.conflict(in: load, under: known) {
            reader.report(fields[problem.field]!.position, "\(path): field '\(problem.field)' \(problem.text)")
        }
        return load
    }

    /// A field of a load that does not fit its others.
    private static func conflict(in load: Load, under rule: Rule) -> (field: String, text: String)? {
        if load.isPerNode, !rule.isPlainRate || load.service != Workload.Load.Service() {
            return ("perNode", "is only for single requests under a plain rate: write 'perSecond'")
        }
        if load.service.embedded != nil, load.at != .all || load.pattern == .hot {
            return ("embedded", "lets the clients choose their nodes: omit 'at' and pattern: hot")
        }
        guard load.service.reservation != nil else { return nil }
        if case .chain = load.service.further { return ("reserve", "does not work with a chain: write 'permits'") }
        return rule.concurrency == nil ? nil : ("reserve", "is for rules without 'concurrency': omit it")
    }

    private mutating func readSharing(
        ofSlots fields: [String: Document], into service: inout Workload.Load.Service, under rule: Rule, path: String
    ) {
        guard rule.concurrency != nil else {
            for name in ["wait", "client"] {
                guard let node = fields[name] else { continue }
                reader.report(
                    node.position, "\(path): field '\(name)': rule '\(rule.name)' has no 'concurrency': omit it")
            }
            return
        }
        service.slotWait = fields["wait"].flatMap {
            Measure.time(0...Rule.maximumDelay).read($0, path: path, name: "wait", reader: &reader)
        }
        guard let node = fields["client"] else { return }
        service.party = reader.text(node)
        guard !(1...Concurrency.maximumClientBytes).contains(service.party?.utf8.count ?? 0) else { return }
        reader.report(
            node.position,
            "\(path): field 'client': found \(node.summary); expected a name of 1 to \(Concurrency.maximumClientBytes) bytes"
        )
    }

    private mutating func embedded(_ fields: [String: Document], path: String) -> Workload.Load.Service.Embedded? {
        let weight: Int64? = fields["weight"].flatMap { reader.integer($0, path: path, name: "weight", range: 1...100) }
        guard let node = fields["embedded"] else {
            if let node = fields["weight"] {
                reader.report(node.position, "\(path): field 'weight' is that of embedded clients: add embedded: 1")
            }
            return nil
        }
        return reader.integer(node, path: path, name: "embedded", range: 1...Int64(Scenario.maximumClients))
            .map { Workload.Load.Service.Embedded(count: Int($0), weight: Int(weight ?? 1)) }
    }

    private mutating func reservation(_ node: Document, path: String) -> Workload.Load.Service.Reservation? {
        let path: String = "\(path): field 'reserve'"
        guard let fields = reader.fields(of: node, path: path, known: ["for", "use"]) else { return nil }
        if fields["for"] == nil { reader.report(node.position, "\(path): 'for' is missing: write {for: 2s, use: 60%}") }
        let work: Int64? = fields["for"].flatMap {
            Measure.time(Scenario.reservationTimes).read($0, path: path, name: "for", reader: &reader)
        }
        let used: Int? = fields["use"].map { reader.percentage($0, path: path, name: "use", range: 0...100) } ?? 100
        guard let work, let used else { return nil }
        return Workload.Load.Service.Reservation(work: work, usedPercent: used)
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
    private mutating func critical(_ node: Document, of load: Workload.Load?, path: String) -> Int? {
        guard let percent = reader.percentage(node, path: path, name: "critical", range: 0...100) else { return nil }
        let asked: [Rule] = load?.parts.compactMap { rules[$0.rule] } ?? []
        if percent > 0, let rule = asked.first, asked.allSatisfy({ $0.reserveForCritical == 0 }) {
            reader.report(
                node.position,
                "\(path): field 'critical': rule '\(rule.name)' keeps nothing for critical requests, so they are like all "
                    + "others: give it reserveForCritical: 20%, or remove 'critical'")
            return nil
        }
        return percent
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
        var clients: Int = 0
        for (i, (load, position)) in loads.enumerated() {
            if load.isPerNode != loads[0].load.isPerNode, loads[i - 1].load.isPerNode == loads[0].load.isPerNode {
                reader.report(position, "load[\(i)]: only some loads have 'perNode': write 'perSecond' in all")
            }
            let (oldKeys, oldRequests, oldClients) = (keys, requests, clients)
            keys += load.simulated.parts.reduce(0) { $0 + Int64($1.keys) }
            clients += load.service.embedded?.count ?? 0
            if oldClients <= Scenario.maximumClients, clients > Scenario.maximumClients {
                reader.report(
                    position,
                    "load[\(i)]: with this load there are \(clients) embedded clients, and the maximum is "
                        + "\(Scenario.maximumClients) in all: lower 'embedded'")
            }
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
