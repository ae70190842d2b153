import MillraceLimiterCore
import MillraceRuleFiles
import Testing

/// What a dry run and the history show.
@Suite struct DifferenceTests {
    private func lines(from old: String, to new: String) throws -> [String] {
        let (before, after) = (try RuleSet(TextFile(name: "a", text: old)), try RuleSet(TextFile(name: "b", text: new)))
        return RuleDifference(from: before.rules, domains: before.domains.map(DomainOutline.init), to: after).lines
            .map { $0.replacing(/(\S) +/) { "\($0.1) " } }
    }

    private func web(_ descriptors: String...) -> String {
        "{domain: web, counting: buckets, descriptors: [\(descriptors.map { "{key: user, \($0)}" }.joined(separator: ", "))]}"
    }

    private static let five: String = "rate_limit: {unit: hour, requests_per_unit: 5}"
    private static let ban: String = "value: mallory, rate_limit: {unit: hour, requests_per_unit: 0}"

    @Test func eachFieldAndEachOverrideHasALine() throws {
        let old: String = "rules: [{name: a, rate: 5/30d, overrides: {x: {rate: 1/s}, y: {rate: 1/s}, z: {rate: 1/s}}}]"
        let new: String = """
            rules:
            - {name: a, rate: 6/30d, burst: 5, key: {header: K}, overrides: {x: {rate: 1/s}, y: {rate: 2/s}, "\\e": {rate: 1/s}}}
            - {name: b, concurrency: 2, onIsolation: allow, weights: {w: 3}}
            """
        #expect(try lines(from: old, to: old).isEmpty)
        #expect(
            try lines(from: old, to: new) == [
                "~ a", "    ~ rate: 5/30d -> 6/30d", "    + key: header K",
                #"    + override "\u001b": rate 1/s, burst 1"#,
                "    ~ override y: rate 1/s, burst 1 -> rate 2/s, burst 2", "    - override z: rate 1/s, burst 1",
                "+ b 2 at a time, lease 30s", "    + onIsolation: allow", "    + weight w: 3",
            ])
    }

    @Test func descriptorsWithoutRulesAreNamed() throws {
        #expect(try lines(from: web(Self.five, Self.ban), to: web(Self.five, Self.ban)).isEmpty)
        #expect(
            try lines(from: web(Self.five), to: web(Self.five, Self.ban, "value: ann")) == [
                "~ domain web", "    + user=mallory: 0/hour, refuses all", "    + user=ann: no limit",
            ])
        #expect(
            try lines(from: web(Self.five, Self.ban), to: web("rate_limit: {unlimited: true}")) == [
                "~ domain web", "    ~ user: rule envoy.web.user -> unlimited",
                "    - user=mallory: 0/hour, refuses all",
                "- envoy.web.user 5/hour, burst 5",
            ])
        #expect(try lines(from: "rules: []", to: "domain: web") == ["+ domain web"])
    }

    @Test func aStoredDomainKeepsItsWayOfCountingUntilAFileNamesAnother() throws {
        let stored: String = web(Self.five)
        #expect(try lines(from: stored, to: stored.replacing("counting: buckets, ", with: "")).isEmpty)
        let changed: [String] = try lines(from: stored, to: stored.replacing("buckets", with: "windows"))
        #expect(
            changed.starts(with: ["~ domain web", "    ~ way of counting: buckets -> windows", "~ envoy.web.user"]))
    }

    @Test func theOrderOfPatternsAndHowLimitsCombine() throws {
        #expect(
            try lines(
                from: web("value: 'a*'", "value: '*b'"), to: web("value: '*b'", "value: 'a*', share_threshold: true"))
                == [
                    "~ domain web", "    ~ user=a*: no limit -> no limit, share_threshold",
                    "    ~ the order of the descriptors",
                ])
    }

    @Test func aRuleThatOnlyHasTheDomainsPrefixStays() throws {
        let old: String = web(Self.five) + "\n---\nrules: [{name: envoy.web.mine, rate: 1/s}]"
        #expect(try lines(from: old, to: web(Self.five)).isEmpty)
    }

    @Test func aListShowsBansAndExemptions() throws {
        let text: String = web(Self.ban, "value: ann", "descriptors: [{key: path, \(Self.five)}]")
        #expect(
            try RuleSet(TextFile(name: "f", text: text)).domains.map { DomainOutline($0).linesWithoutRules } == [
                ["domain web", "    user=mallory: 0/hour, refuses all", "    user=ann: no limit"]
            ])
    }
}
