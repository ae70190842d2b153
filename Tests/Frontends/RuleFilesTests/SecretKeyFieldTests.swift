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
        let secret: Rule = try rule("key: {\(key)}, overrides: {sk_live_1: {rate: 2/s}}")
        #expect(secret.hasSecretKeys && secret.overrides.map(\.key) == ["sha256:992621cb15795f3e17e7e637aad64ef2"])
        #expect(try RuleSet(TextFile(name: "f", text: #"{"rules":[\#(RuleFile.json(secret))]}"#)).rules == [secret])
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
