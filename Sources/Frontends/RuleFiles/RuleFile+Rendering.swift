public import MillraceLimiterCore

extension RuleFile {
    /// The rules as a YAML file. Fields with default values are omitted.
    public static func yaml(_ rules: [Rule]) -> String {
        guard !rules.isEmpty else { return "rules: []\n" }
        var text = "rules:\n"
        for rule in rules { yaml(rule, into: &text) }
        return text
    }

    /// The rules as the JSON object `{"rules":[…]}` on one line.
    public static func json(_ rules: [Rule]) -> String {
        "{\"rules\":[" + rules.map { json($0) }.joined(separator: ",") + "]}"
    }

    /// One rule as a JSON object with all its fields on one line.
    ///
    /// `JSONEncoder` cannot write it: it would merge the overrides of keys that differ only in how they compose
    /// accents.
    public static func json(_ rule: Rule) -> String {
        var fields = ["\"name\":\(quoted(rule.name))"]
        if rule.limitsRate {
            fields += ["\"rate\":\(json(rate: rule.limit))", "\"burst\":\(rule.limit.burst)"]
        }
        switch rule.onLimit {
        case .reject: fields.append("\"onLimit\":\"reject\"")
        case .delay(let ns): fields.append("\"onLimit\":{\"delay\":\"\(DurationText.render(ns))\"}")
        }
        fields.append("\"onIsolation\":\"\(rule.onIsolation.name)\"")
        fields.append("\"exact\":\(rule.exact)")
        fields.append("\"shadow\":\(rule.shadow)")
        if let tries = rule.tries { fields.append("\"tries\":\(quoted(tries))") }
        // These fields appear only where they are set.
        let key: [String] = keyFields(of: rule).map { "\"\($0.name)\":\($0.value)" }
        if !key.isEmpty { fields.append("\"key\":{\(key.joined(separator: ","))}") }
        let methods: [String] = rule.visitors.methods.map(quoted)
        if !methods.isEmpty { fields.append("\"methods\":[\(methods.joined(separator: ","))]") }
        fields += accountFields(of: rule).map { "\"\($0.name)\":\($0.json)" }
        fields.append("\"reserveForCritical\":\"\(rule.reserveForCritical)%\"")
        let overrides = rule.overrides.map { override in
            "\(quoted(override.key)):{\"rate\":\(json(rate: override.limit)),\"burst\":\(override.limit.burst)}"
        }
        if let concurrency = rule.concurrency {
            fields.append("\"concurrency\":\(concurrency.slots)")
            fields.append("\"lease\":\"\(DurationText.render(concurrency.lease))\"")
            let weights = concurrency.weights.map { "\(quoted($0.client)):\($0.weight)" }
            fields.append("\"weights\":{\(weights.joined(separator: ","))}")
        }
        fields.append("\"overrides\":{\(overrides.joined(separator: ","))}")
        return "{" + fields.joined(separator: ",") + "}"
    }

    /// The fields of `key` that do not have their default.
    private static func keyFields(of rule: Rule) -> [(name: String, value: String)] {
        var fields: [(name: String, value: String)] = []
        if case .header(let name) = rule.keySource { fields.append(("header", quoted(name))) }
        if rule.hasSecretKeys != rule.keySource.isCredential { fields.append(("secret", String(rule.hasSecretKeys))) }
        if let name = rule.visitors.addressField { fields.append(("addressFrom", quoted(name))) }
        let prefix: Int = rule.visitors.ipv6Prefix
        if prefix != VisitorOptions.standard.ipv6Prefix { fields.append(("ipv6Prefix", String(prefix))) }
        return fields
    }

    static func json(rate limit: Limit) -> String {
        "{\"tokens\":\(limit.tokens),\"per\":\"\(DurationText.render(limit.period))\"}"
    }

    private static func yaml(_ rule: Rule, into text: inout String) {
        text += "  - name: \(isPlainWord(rule.name) ? rule.name : quoted(rule.name))\n"
        if let concurrency = rule.concurrency { yaml(concurrency, into: &text) }
        if rule.limitsRate {
            text += "    rate: \(RateText.render(rule.limit))\n"
            if rule.limit.burst != rule.limit.tokens { text += "    burst: \(rule.limit.burst)\n" }
        }
        yaml(accountsOf: rule, into: &text)
        if case .delay(let ns) = rule.onLimit { text += "    onLimit: {delay: \(DurationText.render(ns))}\n" }
        if rule.onIsolation != .deny { text += "    onIsolation: \(rule.onIsolation.name)\n" }
        if rule.exact { text += "    exact: true\n" }
        if let tries = rule.tries {
            text += "    tries: \(isPlainWord(tries) ? tries : quoted(tries))\n"
        } else if rule.shadow {
            text += "    shadow: true\n"
        }
        let key: [String] = keyFields(of: rule).map { "\($0.name): \($0.value)" }
        if !key.isEmpty { text += "    key: {\(key.joined(separator: ", "))}\n" }
        let methods: [String] = rule.visitors.methods.map(quoted)
        if !methods.isEmpty { text += "    methods: [\(methods.joined(separator: ", "))]\n" }
        if rule.reserveForCritical > 0 { text += "    reserveForCritical: \(rule.reserveForCritical)%\n" }
        guard !rule.overrides.isEmpty else { return }
        text += "    overrides:\n"
        for override in rule.overrides {
            let key = quoted(override.key)
            // In YAML, the colon must follow within 1,024 characters unless the key begins with "?".
            text += key.unicodeScalars.count < 1000 ? "      \(key): " : "      ? \(key)\n      : "
            text += "{rate: \(RateText.render(override.limit)), burst: \(override.limit.burst)}\n"
        }
    }

    private static func yaml(_ concurrency: Concurrency, into text: inout String) {
        text += "    concurrency: \(concurrency.slots)\n"
        if concurrency.lease != Concurrency.defaultLease {
            text += "    lease: \(DurationText.render(concurrency.lease))\n"
        }
        guard !concurrency.weights.isEmpty else { return }
        text += "    weights:\n"
        for weight in concurrency.weights { text += "      \(quoted(weight.client)): \(weight.weight)\n" }
    }

    /// Whether a rule's name needs no quotes in any version of YAML.
    static func isPlainWord(_ name: String) -> Bool {
        guard let first = name.utf8.first, (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(first) else { return false }
        return !["null", "true", "false", "yes", "no", "on", "off", "y", "n"].contains(name)
    }

    /// The text in double quotes, escaped so that both JSON and YAML can read it.
    package static func quoted(_ text: String) -> String {
        if text.utf8.allSatisfy({ (0x20..<0x7F).contains($0) && $0 != 0x22 && $0 != 0x5C }) { return "\"\(text)\"" }
        var result = "\""
        for scalar in text.unicodeScalars {
            switch scalar.value {
            case 0x22: result += "\\\""
            case 0x5C: result += "\\\\"
            case 0x00...0x1F, 0x7F...0xA0, 0x2028, 0x2029, 0xFEFF, 0xFFFE, 0xFFFF:
                let digits = String(scalar.value, radix: 16)
                result += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }
}
