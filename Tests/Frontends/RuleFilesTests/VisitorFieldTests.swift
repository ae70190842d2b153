import MillraceLimiterCore
import MillraceRuleFiles
import Testing

/// The fields for reverse proxies, and warnings about what is probably not meant.
struct VisitorFieldTests {
    private func read(_ fields: String) throws -> RuleSet {
        try RuleSet(TextFile(name: "f", text: "rules: [{name: r, rate: 1/s, \(fields)}]"))
    }

    @Test func theFieldsCanBeCombined() throws {
        let set: RuleSet = try read(
            "key: {header: K, addressFrom: A, ipv6Prefix: 56}, methods: [put, POST], plans: {a: {addresses: '::1'}}")
        #expect(
            try set.rules[0].visitors == VisitorOptions(addressField: "A", ipv6Prefix: 56, methods: ["POST", "PUT"]))
        #expect(set.rules[0].keySource == .header("K") && set.warnings.isEmpty)
        #expect(set.rules[0].summary.hasSuffix("only POST, PUT at proxies"))
    }

    @Test(arguments: [
        ("key: {header: K}, plans: {a: {addresses: 10.0.0.0/8}}", "{addressFrom: K}"),
        ("key: {header: CF-Connecting-IP}", "{addressFrom: CF-Connecting-IP}"),
        ("methods: POSTS", "did you mean 'POST'"), ("methods: [get, POST]", "add HEAD"),
        ("quota: {tokens: 10.000, per: day}", "'10.000' counts as 10"), ("burst: 1.000", "write 1 or 1000"),
    ])
    func warnings(fields: String, text: String) throws {
        #expect(try read(fields).warnings.map(\.message).joined().contains(text))
    }

    @Test(arguments: [
        ("key: {ipv6Prefix: 129}", "1 to 128"), ("key: {adressFrom: A}", "did you mean 'addressFrom'"),
        ("key: {addressFrom: 'A: b'}", "not the name of a header"), ("methods: []", "one or more"),
        ("methods: 'POST, PUT'", "write a list"),
        ("methods: [\(String(repeating: "GET,", count: 33))]", "maximum is 32"),
    ])
    func mistakes(fields: String, text: String) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) { try read(fields) }
        #expect(error.description.contains(text))
    }
}
