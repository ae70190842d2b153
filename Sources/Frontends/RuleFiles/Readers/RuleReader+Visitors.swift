import MillraceLimiterCore

/// Reads the parts of a rule that concern reverse proxies: `key` and `methods`.
extension RuleReader {
    private static let keyFields: [String] = ["header", "addressFrom", "ipv6Prefix", "secret"]
    private static let usualMethods: [String] = [
        "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "QUERY",
    ]
    /// The fields in which CDNs and load balancers name a visitor's address.
    private static let addressFields: [String] = [
        "cf-connecting-ip", "cloudfront-viewer-address", "fastly-client-ip", "true-client-ip", "x-real-ip",
    ]

    mutating func keySource(_ node: Document?, path: String) -> KeySource? {
        guard let node, text(node) != "address" else { return .address }
        let names: [String] = node.entries.map(\.key)
        let unknown: String? = names.first { !RuleReader.keyFields.contains($0) }
        guard !names.isEmpty, unknown == nil, Set(names).count == names.count,
            node.entries.allSatisfy({ $0.key == "ipv6Prefix" || $0.key == "secret" || text($0.value) != nil })
        else {
            report(
                node.position,
                "\(path): field 'key': found \(node.summary); expected address or {header: X-Api-Key}, "
                    + "{secret: true}, {addressFrom: X-Real-IP} or {ipv6Prefix: 56}"
                    + (unknown.map { hint($0, among: RuleReader.keyFields) } ?? ""))
            return nil
        }
        guard let name = word(node["header"]) else { return .address }
        if ["x-forwarded-for", "forwarded"].contains(name.lowercased()) {
            warn(
                node.position,
                "\(path): field 'key': visitors can write \(name) themselves, and so choose their key: "
                    + "use 'key: address'")
        }
        return .header(name)
    }

    /// Unless `key` says it, the name of the header field decides.
    mutating func hasSecretKeys(_ node: Document?, from source: KeySource?, path: String) -> Bool? {
        guard let secret = node?["secret"] else { return source?.isCredential }
        return flag(secret, path: path, name: "key.secret")
    }

    /// Whether the keys of all overrides are spelt as their calls count. The problems do not quote a credential.
    mutating func checkSecretKeys(in overrides: Document?, from source: KeySource, path: String) -> Bool {
        var isValid: Bool = true
        for entry in overrides?.entries ?? [] {
            guard let fault = KeySpelling.fault(of: Array(entry.key.utf8), from: source) else { continue }
            report(entry.position, "\(path): field 'overrides': \(fault)")
            isValid = false
        }
        return isValid
    }

    mutating func visitorOptions(_ fields: [String: Document], of rule: Document, path: String) -> VisitorOptions? {
        let lengths: ClosedRange<Int64> = 1...Int64(VisitorOptions.ipv6Prefixes.upperBound)
        let prefix: Int64? =
            (fields["key"]?["ipv6Prefix"]).map { integer($0, path: path, name: "key.ipv6Prefix", range: lengths) }
            ?? Int64(VisitorOptions.standard.ipv6Prefix)
        let methods: [String]? = fields["methods"].map { self.methods($0, path: path) } ?? []
        guard let prefix, let methods else { return nil }
        do {
            return try VisitorOptions(
                addressField: word(fields["key"]?["addressFrom"]), ipv6Prefix: Int(prefix), methods: methods)
        } catch {
            report(rule.position, "\(path): \(error)")
            return nil
        }
    }

    /// A key from a header field is only text, even if it looks like an address.
    mutating func warnOfAddresses(in source: KeySource, plans: [Plan], at position: Position, path: String) {
        guard case .header(let name) = source else { return }
        if plans.contains(where: { !$0.addresses.isEmpty }) {
            warn(
                position,
                "\(path): 'addresses' match the visitor's address, not the value of \(name). If your proxy puts the "
                    + "address there, write key: {addressFrom: \(name)}; if not, add addressFrom: X-Forwarded-For "
                    + "beside 'header'")
        } else if RuleReader.addressFields.contains(name.lowercased()) {
            warn(
                position,
                "\(path): field 'key': each port and each IPv6 address in \(name) is a key of its own: write "
                    + "key: {addressFrom: \(name)}")
        }
    }

    /// One method or a list of them.
    private mutating func methods(_ node: Document, path: String) -> [String]? {
        let items: [Document] = if case .list(let items) = node.content { items } else { [node] }
        let names: [String] = items.compactMap { word($0) }
        guard !names.isEmpty, names.count == items.count else {
            report(
                node.position,
                "\(path): field 'methods': found \(node.summary); expected one or more methods, such as [POST, PUT]")
            return nil
        }
        if let other = names.first(where: { !RuleReader.usualMethods.contains($0.uppercased()) }) {
            warn(
                node.position,
                "\(path): field 'methods': '\(Document.excerpt(other))' is not a usual method"
                    + hint(other.uppercased(), among: RuleReader.usualMethods))
        }
        if Set(names.map { $0.uppercased() }).intersection(["GET", "HEAD"]) == ["GET"] {
            warn(
                node.position,
                "\(path): field 'methods': HEAD passes uncounted, and most servers do the work of GET for it: add HEAD")
        }
        return names
    }

    /// A name that the rule will check, and may quote.
    private func word(_ node: Document?) -> String? {
        node.flatMap(text).map { Document.printable($0, limit: 2 * KeySource.maximumHeaderLength) }
    }
}
