import MillraceLimiterCore
import MillraceRuleFiles
import Testing

struct SecretKeyFieldTests {
    private func rule(_ fields: String) throws -> Rule {
        try RuleSet(TextFile(name: "f", text: "rules: [{name: a, rate: 1/s, \(fields)}]")).rules[0]
    }

    @Test(arguments: [
        "header: X-Api-Key", "header: apikey", "header: Authorization", "header: Proxy-Authorization", "header: Cookie",
        "header: X-Auth-Token", "header: X-Session-Id", "header: Cf-Access-Jwt-Assertion", "secret: true",
        "header: X-Shop, secret: true",
    ])
    func credentialsAreSecret(key: String) throws {
        let secret: Rule = try rule("key: {\(key)}, overrides: {Bearer sk_1: {rate: 2/s}}")
        #expect(secret.hasSecretKeys && secret.overrides.map(\.key) == ["sha256:753a7c532cdb595ab3fc91c85d65568f"])
        #expect(try RuleSet(TextFile(name: "f", text: #"{"rules":[\#(RuleFile.json(secret))]}"#)).rules == [secret])
    }

    @Test(arguments: [
        ("header: Authorization", "sk_1", "write 'Bearer KEY'"),
        (
            "secret: true", "SHA256:" + String(repeating: "Ab", count: 32),
            "write sha256:abababababababababababababababab."
        ),
        ("secret: true", "sha256:abc", "the first 32 digits"),
    ])
    func aMisspeltOverrideIsRefused(source: String, key: String, advice: String) {
        let error = #expect(throws: RuleFileError.self) {
            try rule("key: {\(source)}, overrides: {'\(key)': {rate: 2/s}}")
        }
        #expect(error?.description.contains(advice) == true && error?.description.contains(key) == false)
    }

    @Test(arguments: [
        "header: X-Customer-Id", "header: X-Tenant", "header: Host", "header: X-Auth-Request-Email",
        "header: X-Api-Key-Id", "header: X-Tenant-Key, secret: false", "ipv6Prefix: 56",
    ])
    func otherKeysAreReadable(key: String) throws {
        let plain: Rule = try rule("key: {\(key)}")
        #expect(!plain.hasSecretKeys)
        #expect(try RuleSet(TextFile(name: "f", text: #"{"rules":[\#(RuleFile.json(plain))]}"#)).rules == [plain])
    }
}
