import MillraceHolders
import MillraceLimiterCore
import MillraceRuleFiles

/// Reads the first line of a recording: when and where it was made, the rules and the keys.
struct RecordingHead {
    /// The version of the format that this program reads.
    static let version: Int64 = 1

    private var reader: RuleReader
    private var fields: [String: Document] = [:]

    static func read(_ document: Document, file: String) throws(RuleFileError) -> Recording {
        guard case .map(let entries) = document.content, entries.contains(where: { $0.key == "recording" }) else {
            throw .malformed(
                file, document.position, "this is not a recording: docs/guides/trying-limits.md has the format")
        }
        var head = RecordingHead(reader: RuleReader(file: file))
        for entry in entries { head.fields[entry.key] = entry.value }
        let recording = head.recording(document)
        if let error = head.reader.error { throw error }
        guard let recording else { preconditionFailure("a recording without a problem was not read") }
        return recording
    }

    private init(reader: RuleReader) { self.reader = reader }

    private mutating func recording(_ document: Document) -> Recording? {
        guard integer("recording", RecordingHead.version...RecordingHead.version, document) != nil else { return nil }
        let seconds = number("seconds", 0...Recording.maximumSeconds, document)
        let nodes = integer("nodes", 1...Int64(Recording.maximumNodes), document)
        let part = fields["part"] == nil ? 1 : number("part", 0...1, document)
        let lost = fields["lost"] == nil ? 0 : integer("lost", 0...Int64.max, document)
        var started = ""
        if let node = fields["started"] {
            guard case .text(let text) = node.content, text.utf8.count <= 64 else {
                reader.report(node.position, "field 'started': found \(node.summary); expected a time")
                return nil
            }
            started = text
        }
        let rules = rules(document)
        guard let seconds, let nodes, let part, let lost, reader.error == nil, let keys = keys(rules, document) else {
            return nil
        }
        return Recording(
            started: started, duration: Int64((seconds * 1e9).rounded()), nodes: Int(nodes), part: part, lost: lost,
            rules: rules, keys: keys, requests: [])
    }

    /// The rules without their overrides, whose keys would be names. A key with an override has a limit of its own.
    private mutating func rules(_ document: Document) -> [Rule] {
        guard let list = field("rules", document) else { return [] }
        let file = Document(
            content: .map([.init(key: "rules", position: list.position, value: list)]), position: list.position)
        return reader.rules(of: file).map { rule in
            do { return try rule.with([]) } catch { preconditionFailure("a rule became invalid: \(error)") }
        }
    }

    // MARK: Keys

    private mutating func keys(_ rules: [Rule], _ document: Document) -> [Recording.Key]? {
        guard let node = field("keys", document) else { return nil }
        guard case .list(let items) = node.content, (1...Recording.maximumKeys).contains(items.count) else {
            reader.report(
                node.position,
                "field 'keys': expected a list of 1 to \(Recording.maximumKeys) keys: record a smaller part")
            return nil
        }
        let places = Dictionary(rules.enumerated().map { ($1.name, $0) }) { first, _ in first }
        var keys: [Recording.Key?] = Array(repeating: nil, count: items.count)
        for item in items {
            guard
                let fields = reader.fields(
                    of: item, path: "a key", known: ["key", "rule", "limit", "tokens", "plan", "quotas", "blockedFor"],
                    ignored: ["name"])
            else { return nil }
            guard
                let number = fields["key"].flatMap({
                    reader.integer($0, path: "a key", name: "key", range: 0...Int64(items.count - 1))
                }), keys[Int(number)] == nil, let key = key(fields, of: item, places, rules)
            else {
                reader.report(
                    item.position,
                    "the keys must have the numbers 0 to \(items.count - 1), each once, a rule or a limit, and tokens")
                return nil
            }
            keys[Int(number)] = key
        }
        return keys.compactMap { $0 }
    }

    private mutating func key(
        _ fields: [String: Document], of item: Document, _ places: [String: Int], _ rules: [Rule]
    ) -> Recording.Key? {
        var rule: Int?
        if let node = fields["rule"] {
            guard case .text(let name) = node.content, let place = places[name] else {
                reader.report(node.position, "the recording has no rule \(node.summary)")
                return nil
            }
            rule = place
        }
        guard let account = account(fields) else { return nil }
        let ruled: Limit? = rule.map { rules[$0].limit(ofPlan: account.plan) }
        guard let limit = fields["limit"].map({ limit($0) }) ?? ruled else { return nil }
        // A key may have no rate.
        let full: Double? = rule.flatMap { rules[$0].hasAccounts || limit == .unlimited ? Double(limit.burst) : nil }
        guard let tokens = fields["tokens"].map(\.number) ?? full, abs(tokens) <= Double(RuleFile.maximumTokens) else {
            return nil
        }
        var key = Recording.Key(rule: rule, limit: limit, tokens: tokens)
        key.account = account
        return key
    }

    private mutating func account(_ fields: [String: Document]) -> RecordedAccount? {
        func time(_ node: Document?) -> Int64? {
            node?.number.flatMap { $0 >= 0 ? Int64(min($0 * 1e9, Double(Period.lengths.upperBound))) : nil }
        }
        var account = RecordedAccount(plan: fields["plan"].flatMap(reader.text), windows: [])
        if let node = fields["blockedFor"] {
            guard let time = time(node) else { return wrong(node, "blockedFor", "a number of seconds") }
            account.blockedFor = time
        }
        guard let node = fields["quotas"] else { return account }
        let example = #"a list such as [{"left":97,"endsIn":3600}]"#
        guard case .list(let items) = node.content else { return wrong(node, "quotas", example) }
        for item in items {
            guard let fields = reader.fields(of: item, path: "field 'quotas'", known: ["left", "endsIn", "returnsIn"]),
                case .bare(let text)? = fields["left"]?.content, let left = Int64(text),
                let end = time(fields["endsIn"])
            else { return wrong(item, "quotas", example) }
            var window = RecordedAccount.Window(left: left, endsIn: end)
            if let node = fields["returnsIn"] {
                let most: Int = RecordedAccount.Window.maximumParts
                guard case .list(let times) = node.content, times.count <= most, times.allSatisfy({ time($0) != nil })
                else { return wrong(node, "returnsIn", "a list of up to \(most) numbers of seconds") }
                window.returnsIn = times.compactMap(time)
            }
            account.windows.append(window)
        }
        return account
    }

    private mutating func wrong(_ node: Document, _ name: String, _ expected: String) -> RecordedAccount? {
        reader.report(node.position, "field '\(name)': found \(node.summary); expected \(expected)")
        return nil
    }

    private mutating func limit(_ node: Document) -> Limit? {
        let known = ["tokens", "per", "burst"]
        guard let fields = reader.fields(of: node, path: "field 'limit'", known: known),
            let tokens = fields["tokens"], let per = fields["per"], let burst = fields["burst"],
            let tokens = reader.integer(tokens, path: "field 'limit'", name: "tokens", range: 1...Int64.max),
            let per = reader.duration(per, path: "field 'limit'", name: "per", range: 1...Int64.max),
            let burst = reader.integer(burst, path: "field 'limit'", name: "burst", range: 1...Int64.max)
        else { return nil }
        do { return try Limit(tokens: tokens, per: per, burst: burst) } catch {
            reader.report(node.position, "field 'limit': \(error)")
            return nil
        }
    }

    // MARK: Fields

    private mutating func field(_ name: String, _ document: Document) -> Document? {
        if fields[name] == nil { reader.report(document.position, "the field '\(name)' is missing") }
        return fields[name]
    }

    private mutating func integer(_ name: String, _ range: ClosedRange<Int64>, _ document: Document) -> Int64? {
        field(name, document).flatMap { reader.integer($0, path: "the recording", name: name, range: range) }
    }

    private mutating func number(_ name: String, _ range: ClosedRange<Double>, _ document: Document) -> Double? {
        guard let node = field(name, document) else { return nil }
        if let value = node.number, range.contains(value) { return value }
        reader.report(
            node.position,
            "field '\(name)': found \(node.summary); expected a number from \(range.lowerBound) to \(range.upperBound)")
        return nil
    }
}

extension Rule {
    /// The same rule with these overrides. The result is a standalone rule, even if the original was a trial of
    /// another.
    func with(_ overrides: [Override]) throws(RuleError) -> Rule {
        try Rule(name: name, limit: limit, onLimit: onLimit, onIsolation: onIsolation, exact: exact, shadow: shadow)
            .reserving(percentForCritical: reserveForCritical).overriding(overrides).limiting(to: concurrency)
            .with(quotas: quotas, plans: plans, overage: overage, blockFor: blockFor)
    }

    /// The rate of the keys that have a plan, or none.
    func limit(ofPlan name: String?) -> Limit { plans.first { $0.name == name }?.limit ?? limit }
}
