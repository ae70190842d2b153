import MillraceLimiterCore
import MillraceRuleFiles
import MillraceSimulator

/// Reads what the calls of a load ask for: one rule, several permits, or a chain.
struct PermitReader {
    /// The fields that say so. A load has exactly one of them.
    static let forms: [String] = ["rule", "permits", "chain"]
    /// The fields of a permit. The load's are the defaults of its items.
    static let fields: [String] = ["rule", "keys", "key", "plan", "cost"]

    /// The most rules of one call, as the clients and the checks of proxies take them.
    private static let maximumPermits: Int = 16
    private static let maximumChain: Int = 8

    /// It has the problems so far.
    var reader: RuleReader
    /// The rules that could be read, by name.
    let rules: [String: Rule]
    /// The names of all rules in the file, including those with problems.
    let names: [String]

    /// A load without a rate, which has the further permits in its service.
    mutating func read(_ fields: [String: Document], of load: Document, path: String) -> Workload.Load? {
        let given: [String] = PermitReader.forms.filter { fields[$0] != nil }
        guard given.count < 2 else {
            reader.report(
                fields[given[1]]!.position, "\(path): found '\(given[0])' and '\(given[1])'; expected only one of them")
            return nil
        }
        guard let form = given.first, form != "rule" else { return permit(fields, of: load, path: path) }
        guard let parts = items(of: form, in: fields, path: path) else { return nil }
        var (first, service) = (parts[0], Workload.Load.Service())
        service.further = form == "chain" ? .chain(Array(parts[1...])) : .permits(Array(parts[1...]))
        first.service = service
        return first
    }

    private mutating func items(of form: String, in fields: [String: Document], path: String) -> [Workload.Load]? {
        let (list, most) = (fields[form]!, form == "chain" ? PermitReader.maximumChain : PermitReader.maximumPermits)
        guard (2...most).contains(list.items.count) else {
            reader.report(
                list.position,
                "\(path): field '\(form)': found \(list.summary); expected a list of 2 to \(most) rules, such as "
                    + "[by-address, {rule: api, keys: 10}]")
            return nil
        }
        var parts: [Workload.Load] = []
        for (i, item) in list.items.enumerated() {
            let path: String = "\(path).\(form)[\(i)]"
            let own: [String: Document]? =
                item.scalar == nil ? reader.fields(of: item, path: path, known: PermitReader.fields) : ["rule": item]
            guard let own else { continue }
            let hasKeys: Bool = own["key"] != nil || own["keys"] != nil
            let defaults: [String: Document] = fields.filter { !hasKeys || $0.key != "key" && $0.key != "keys" }
            guard let part = permit(defaults.merging(own) { $1 }, of: item, path: path) else { continue }
            if let problem = problem(of: part, after: parts, mayBeMeter: form != "chain" || i == list.items.count - 1) {
                reader.report(item.position, "\(path): rule '\(part.rule)' \(problem)")
            }
            parts.append(part)
        }
        return parts.count == list.items.count ? parts : nil
    }

    private func problem(of part: Workload.Load, after earlier: [Workload.Load], mayBeMeter: Bool) -> String? {
        guard let rule = rules[part.rule] else { return nil }
        if rule.concurrency != nil { return "has 'concurrency': give it a load of its own" }
        if earlier.contains(where: { $0.rule == part.rule }) { return "is named twice: name it once" }
        return rule.isMeter && !mayBeMeter
            ? "is a meter, and would bill calls that a later rule refuses: put it last" : nil
    }

    private mutating func permit(_ fields: [String: Document], of node: Document, path: String) -> Workload.Load? {
        let rule: String? = rule(fields["rule"], of: node, path: path)
        let keys: Int64? = fields["keys"].map { self.keys($0, path: path) } ?? 1
        let cost: ClosedRange<Int64>? = cost(fields["cost"], path: path)
        guard let rule, let keys, let cost else { return nil }
        var load = Workload.Load(rule, keys: Int(keys), perSecond: 0, cost: cost)
        load.keyName = fields["key"].flatMap { key($0, of: load, path: path) }
        guard let known = rules[rule] else { return load }
        load.plan = fields["plan"].flatMap { plan($0, of: known, path: path) }
        // Saved schedules also ask for more than a burst.
        if let node = fields["cost"], fields["perNode"] == nil { check(cost: node, of: load, by: known, path: path) }
        return load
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

    private mutating func keys(_ node: Document, path: String) -> Int64? {
        guard reader.text(node)?.first?.isLetter == true else {
            return reader.integer(node, path: path, name: "keys", range: 1...Scenario.maximumKeys)
        }
        reader.report(
            node.position, "\(path): field 'keys': found \(node.summary); expected a number: 'key' takes a name")
        return nil
    }

    private mutating func key(_ node: Document, of load: Workload.Load, path: String) -> String? {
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
    private mutating func check(cost node: Document, of load: Workload.Load, by rule: Rule, path: String) {
        let policy = AccountPolicy(rule)
        let named: AccountPolicy.Tier = policy.tiers.first { $0.name == load.plan } ?? policy.tiers[0]
        // A key of its own may have an override, or the plan of its address.
        let tiers: [AccountPolicy.Tier] = load.keyName == nil ? [named] : policy.tiers
        let limits: [Limit?] = tiers.map(\.limit) + rule.overrides.map(\.limit)
        guard let burst = named.limit?.burst,
            limits.allSatisfy({ $0 != nil && $0!.time(of: load.maximumCost) == nil })
        else { return }
        let owner: String = (named.name.map { "plan '\($0)' of " } ?? "") + "rule '\(rule.name)'"
        reader.report(
            node.position,
            "\(path): field 'cost': \(load.maximumCost) is more than \(owner) can ever admit at once "
                + "(burst \(burst)): lower the cost or raise the burst")
    }
}
