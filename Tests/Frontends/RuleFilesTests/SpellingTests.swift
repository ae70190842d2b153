import MillraceLimiterCore
import MillraceRuleFiles
import Testing

/// Values as people and generators write them.
@Suite struct SpellingTests {
    private func rule(_ fields: String) throws(RuleFileError) -> Rule {
        try RuleFile.parse("rules: [{name: a, \(fields)}]", file: "f")[0]
    }

    private func problem(_ fields: String) -> String {
        do { return "accepted \(try rule(fields))" } catch { return error.description }
    }

    @Test(
        arguments: [
            ("10/s", 10, 1), ("100/min", 100, 60), ("5/15m", 5, 900), ("1000/day", 1_000, 86_400),
            ("1000 per hour", 1_000, 3_600), ("10 / second", 10, 1), ("5 per 15 minutes", 5, 900), ("30r/m", 30, 60),
            ("1_000 requests per Week", 1_000, 604_800), ("3 a day", 3, 86_400), ("10000/30d", 10_000, 2_592_000),
            ("{tokens: 2, per: minute}", 2, 60), ("{tokens: 2, per: 2 hrs}", 2, 7_200),
        ] as [(String, Int64, Int64)])
    func rates(text: String, tokens: Int64, seconds: Int64) throws {
        #expect(try rule("rate: \(text)").limit == Limit(tokens: tokens, per: seconds * 1_000_000_000, burst: tokens))
    }

    @Test(arguments: [
        ("0.5/s", "write 1/2s"), ("10/", "whole tokens"), ("/s", "whole tokens"), ("-1/s", "whole tokens"),
        ("010/s", "whole tokens"), ("10k/s", "whole tokens"), ("10/s/s", "whole tokens"), ("0/s", "1 to 1000000000000"),
        ("1/0s", "from 1ms to 366d"), ("1/367d", "from 1ms to 366d"), ("99999999999999999999/s", "whole tokens"),
        ("10/month", "write quota: 10/month"), ("10/M", "write quota: 10/month"), ("5 a year", "write quota: 5/year"),
        ("{tokens: 1, per: 1mo}", "write quota: 10000/month"),
        ("2000000000/s", "more than 1000000000 a second"),
    ])
    func wrongRates(text: String, message: String) { #expect(problem("rate: \(text)").contains(message)) }

    @Test(arguments: ["10/s", "100/min", "1000/hour", "1000/day", "5/15m", "10000/30d", "3/1500ms"])
    func ratesAreShownAsTheyAreWritten(text: String) throws {
        #expect(try rule("rate: \(text)").summary.contains("  \(text), burst "))
    }

    @Test(arguments: ["1000", "+1000", "1_000", "0x3E8", "0o1750", "0b1111101000", "1000.0", "1e3", "1e+03"])
    func numbers(text: String) throws { #expect(try rule("rate: 1/s, burst: \(text)").limit.burst == 1_000) }

    @Test(arguments: [("True", true), ("YES", true), ("on", true), ("False", false), ("no", false), ("Off", false)])
    func flags(text: String, value: Bool) throws { #expect(try rule("rate: 1/s, shadow: \(text)").shadow == value) }

    @Test func aNullIsNoValueAndGetsAWarning() throws {
        let set = try RuleSet(TextFile(name: "f", text: "rules:\n- name: a\n  rate: 5/s\n  burst: null"))
        #expect(set.rules.map(\.limit.burst) == [5])
        #expect(set.warnings.map(\.description) == ["f:4:3: rule 'a': field 'burst' has no value, and so no effect"])
        #expect(problem("rate: ~").contains("field 'rate' is missing"))
    }

    @Test func sourcesOfKeys() throws {
        #expect(try rule("rate: 1/s, key: address") == rule("rate: 1/s"))
        #expect(try !RuleFile.json(rule("rate: 1/s")).contains("\"key\""), "earlier releases refuse the field")
        #expect(try rule("rate: 1/s, key: {header: X-Api-Key}").keySource == .header("X-Api-Key"))
        for wrong in ["ip", "{cookie: a}", "{header: a, other: b}", "{header: []}"] {
            #expect(problem("rate: 1/s, key: \(wrong)").contains("expected address or {header: X-Api-Key}"))
        }
        #expect(problem("rate: 1/s, key: {header: 'a: b'}").contains("is not the name of a header"))
    }

    private func domain(_ lines: String) throws -> RuleSet {
        try RuleSet(TextFile(name: "f", text: "domain: d\ndescriptors:\n- key: k\n\(lines)"))
    }

    @Test(arguments: [("0x10", 16), ("010", 8), ("09", 9), ("+5", 5), ("1e+06", 1_000_000)] as [(String, Int64)])
    func envoysNumbers(text: String, value: Int64) throws {
        let set: RuleSet = try domain("  rate_limit: {unit: hour, requests_per_unit: \(text)}")
        #expect(set.rules.flatMap(\.quotas).map(\.tokens) == [value])
        #expect(set.warnings.count == (["010", "09"].contains(text) ? 1 : 0))
    }

    @Test func theLastOfARepeatedFieldCountsForEnvoy() throws {
        let set: RuleSet = try domain(
            "  rate_limit: {unit: hour, requests_per_unit: 1}\n  rate_limit: {requests_per_unit: 2}")
        #expect(set.rules.flatMap(\.quotas).map { [$0.tokens, $0.period.length] } == [[2, 3_600_000_000_000]])
        #expect(set.warnings.map(\.line) == [5])
    }

    @Test(
        arguments: [
            (
                "  rate_limit:\n  unit: hour\n  requests_per_unit: 5",
                [
                    "'rate_limit' is empty", "'unit' has no effect here: it belongs below",
                    "'requests_per_unit' has no effect",
                ]
            ),
            (
                "  rate_limit: {unit: hour, requests_per_unit: 5, shadow_mode: true}",
                ["'shadow_mode' has no effect here"]
            ),
            ("rate_limit: {unit: hour, requests_per_unit: 5}", ["'rate_limit' has no effect here"]),
            ("  shadow_mode: true", ["'shadow_mode' has no effect without 'rate_limit'"]),
            ("  rate_limit: {unlimited: true, requests_per_unit: 5}", ["no effect beside 'unlimited'"]),
            ("  rate_limit: {unit: hour}", ["'requests_per_unit' is missing"]),
            ("  rate_limit: {unit: hour, requests_per_unit: 0}\n  detailed_metric: true", []),
        ] as [(String, [String])])
    func fieldsWithoutEffect(lines: String, warnings: [String]) throws {
        let found: [String] = try domain(lines).warnings.map(\.message)
        #expect(found.count == warnings.count && zip(found, warnings).allSatisfy { $0.contains($1) }, "\(found)")
    }
}
