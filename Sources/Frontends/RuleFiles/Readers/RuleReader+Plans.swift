import MillraceLimiterCore

/// Reads the parts of a rule that need an account for each key: quotas, plans, blocks and ids.
extension RuleReader {
    struct AccountParts {
        var quotas: [Quota]
        var plans: [Plan]
        var overage: Int64?
        var blockFor: Int64?
        var planHeader: String?
        var rememberIdsFor: Int64?
    }

    /// Nil after a problem. `limit` is the rule's own.
    mutating func accountParts(_ fields: [String: Document], limit: Limit?, path: String) -> AccountParts? {
        let quotas: [Quota]? = fields["quota"].map { self.quotas($0, path: path) } ?? []
        let plans: [Plan]? = fields["plans"].map { self.plans($0, of: limit, quotas ?? [], path: path) } ?? []
        let overage: Int64?? = fields["overage"].map { self.overage($0, path: path) }
        let blockFor: Int64?? = fields["blockFor"].map {
            duration($0, path: path, name: "blockFor", range: Rule.blockTimes)
        }
        let header: String?? = fields["planFrom"].map { planHeader($0, path: path) }
        let life: Int64?? = fields["rememberIdsFor"].map {
            duration($0, path: path, name: "rememberIdsFor", range: IdempotencyKey.lives)
        }
        guard let quotas, let plans, ![overage, blockFor, life].contains(.some(nil)), header != .some(nil) else {
            return nil
        }
        return AccountParts(
            quotas: quotas, plans: plans, overage: overage ?? nil, blockFor: blockFor ?? nil, planHeader: header ?? nil,
            rememberIdsFor: life ?? nil)
    }

    private mutating func overage(_ node: Document, path: String) -> Int64? {
        if text(node) == "unlimited" { return Overage.unlimited }
        guard node.scalar?.first?.isNumber == true else {
            report(
                node.position,
                "\(path): field 'overage': found \(node.summary); expected 0 or more tokens, or unlimited"
                    + hint(text(node) ?? "", among: ["unlimited"]))
            return nil
        }
        return integer(node, path: path, name: "overage", range: 0...Quota.maximumTokens)
    }

    private mutating func planHeader(_ node: Document, path: String) -> String? {
        if let name = headerName(in: node) { return name }
        report(node.position, "\(path): field 'planFrom': found \(node.summary); expected {header: X-Plan}")
        return nil
    }

    private mutating func plans(_ node: Document, of limit: Limit?, _ quotas: [Quota], path: String) -> [Plan]? {
        guard case .map(let entries) = node.content else {
            report(
                node.position,
                "\(path): field 'plans': found \(node.summary); expected a mapping from names to limits, such as "
                    + "{pro: {rate: 100/s, quota: 1000000/month}}")
            return nil
        }
        guard entries.count <= Plan.maximumCount else {
            report(
                node.position, "\(path): field 'plans': \(entries.count) plans, and the maximum is \(Plan.maximumCount)"
            )
            return nil
        }
        let plans: [Plan] = entries.compactMap { entry in
            self.plan(entry, of: limit, quotas, path: "\(path): plan '\(Document.excerpt(entry.key))'")
        }
        return plans.count == entries.count ? plans : nil
    }

    private mutating func plan(_ entry: Document.Entry, of ruleLimit: Limit?, _ ruleQuotas: [Quota], path: String)
        -> Plan?
    {
        let known: [String] = ["rate", "burst", "quota", "overage", "unlimited", "addresses"]
        // A plan that names no limit has those of the rule.
        guard let fields = entry.value.isNull && !isJSON ? [:] : values(of: entry.value, path: path, known: known)
        else { return nil }
        let limit: Limit?? = (fields["rate"] ?? fields["burst"]).map { _ in
            self.limit(fields, of: entry.value, path: path, rateOf: ruleLimit == .unlimited ? nil : ruleLimit)
        }
        let quotas: [Quota]?? = fields["quota"].map { self.quotas($0, inheritingFrom: ruleQuotas, path: path) }
        let overage: Int64?? = fields["overage"].map { self.overage($0, path: path) }
        let isUnlimited: Bool? = flag(fields["unlimited"], path: path, name: "unlimited")
        let addresses: [AddressRange]? = fields["addresses"].map { self.addresses($0, path: path) } ?? []
        guard Rule.isName(entry.key) else {
            report(
                entry.position,
                "\(path): a name must have 1 to \(Rule.maximumNameLength) characters of a-z, 0-9, '.', '_' and '-'")
            return nil
        }
        guard let isUnlimited, let addresses, limit != .some(nil), quotas != .some(nil), overage != .some(nil) else {
            return nil
        }
        guard
            let plan = try? Plan(
                name: entry.key, limit: limit ?? nil, quotas: quotas ?? nil, overage: overage ?? nil,
                isUnlimited: isUnlimited, addresses: addresses)
        else {
            report(
                entry.position, "\(path): an unlimited plan can have no rate, quota or overage: omit one or the other")
            return nil
        }
        return plan
    }

    /// One range or a list of them.
    private mutating func addresses(_ node: Document, path: String) -> [AddressRange]? {
        let items: [Document] = if case .list(let items) = node.content { items } else { [node] }
        let ranges: [AddressRange] = items.compactMap { item in
            if let range = text(item).flatMap({ AddressRange($0.utf8) }) { return range }
            let address: Substring = text(item)?.prefix { $0 != "/" } ?? ""
            report(
                item.position,
                "\(path): field 'addresses': found \(item.summary); expected "
                    + (AddressRange(address.utf8) == nil
                        ? "an IP address or a range, such as 203.0.113.7, 203.0.113.0/24 or 2001:db8::/32"
                        : "0 to \(address.contains(":") ? 128 : 32) after the slash"))
            return nil
        }
        return ranges.count == items.count ? ranges : nil
    }
}
