import MillraceBasics
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport
import Testing

/// The files of envoyproxy/ratelimit.
@Suite struct DomainFileTests {
    static let file = """
        domain: web
        counting: buckets
        descriptors:
          - key: user
            rate_limit:
              name: users
              unit: Minute
              requests_per_unit: 10
            descriptors:
              - key: path
                value: "/api/*"
                share_threshold: true
                shadow_mode: true
                rate_limit: {unit: SECOND, requests_per_unit: 3}
          - key: user
            value: admin
            detailed_metric: false
            metadata: {anything: [goes, {here: 1.5}]}
          - key: tier
            value: 1
            quota_mode: true
            rate_limit: {unlimited: true, replaces: [{name: users}]}
          - key: blocked
            rate_limit: {unit: week}
        """

    func problem(_ text: String) -> String? {
        do {
            _ = try RuleFile.contents(text, file: "f")
            return nil
        } catch {
            return error.description
        }
    }

    @Test func aFileBecomesATreeAndRules() throws {
        guard case .domain(let domain, let rules) = try RuleFile.contents(Self.file, file: "f") else {
            Issue.record("not a domain")
            return
        }
        #expect(domain.name == "web")
        #expect(
            domain.descriptors == [
                Descriptor(key: "user", limit: DescriptorLimit(.rule("envoy.web.user"), name: "users")),
                Descriptor(
                    parent: 0, key: "path", value: "/api/*", limit: DescriptorLimit(.rule(rules[1].name)),
                    sharesBucket: true),
                Descriptor(key: "user", value: "admin"),
                Descriptor(
                    key: "tier", value: "1", limit: DescriptorLimit(.unlimited, replaces: ["users"], isQuota: true)),
                Descriptor(key: "blocked", limit: DescriptorLimit(.nothing(per: .week))),
            ])
        let minute: Int64 = 60_000_000_000
        #expect(
            rules == [
                try Rule(name: "envoy.web.user", limit: Limit(tokens: 10, per: minute, burst: 10)),
                try Rule(name: rules[1].name, limit: Limit(tokens: 3, per: minute / 60, burst: 3), shadow: true),
            ])
        #expect(domain.ruleNames == rules.map(\.name))
    }

    @Test(arguments: TimeUnit.allCases) func everyUnitHasItsLength(unit: TimeUnit) throws {
        let text = "{domain: d, descriptors: [{key: k, rate_limit: {unit: \(unit.name), requests_per_unit: 7}}]}"
        let rule: Rule = try #require(try RuleFile.contents(text, file: "f").rules.first)
        let days: [TimeUnit: Int64] = [.day: 1, .week: 7, .month: 30, .year: 365]
        let length: Int64 = days[unit].map { $0 * 86_400_000_000_000 } ?? unit.nanoseconds
        #expect(try !rule.limitsRate && rule.quotas == [Quota(tokens: 7, per: .aligned(length), countsRefused: true)])
    }

    @Test(arguments: Counting.allCases) func aFileThatNamesNoWayOfCountingGetsThatOfTheCluster(way: Counting) throws {
        func part(_ counting: String) throws -> RuleFile.Contents {
            let limits: [String] = TimeUnit.allCases.map {
                "{key: \($0.name), shadow_mode: \($0 == .day), rate_limit: {unit: \($0.name), requests_per_unit: 1000000000}}"
            }
            return try RuleFile.contents(
                "{domain: d, \(counting)descriptors: [\(limits.joined(separator: ","))]}", file: "f")
        }
        let named: RuleFile.Contents = try part("counting: \(way.name), ")
        #expect(try part("").settled { _ in way } == named)
        for other in Counting.allCases { #expect(named.settled { _ in other } == named) }
        #expect(named.rules.count { $0.quotas.first?.period == .calendar(.month) } == (way == .calendarMonths ? 1 : 0))
    }

    @Test func millracesOwnRulesAreReadAsBefore() throws {
        let text = "rules: [{name: a, rate: {tokens: 1, per: 1s}}]"
        #expect(try RuleFile.contents(text, file: "f") == .rules(try RuleFile.parse(text, file: "f")))
    }

    /// What envoyproxy/ratelimit refuses.
    @Test(arguments: [
        ("descriptors: []", "f:1:1: the file: field 'domain': expected the domain's name"),
        ("domain: ''", "f:1:9: the file: field 'domain': expected the domain's name"),
        ("domain: d\ndescriptors:\n  - value: v", "f:3:5: domain 'd': a descriptor has no 'key'"),
        (
            "domain: d\ncounting: window",
            "found 'window'; expected buckets, windows, calendar_months, separate_buckets: did you mean"
        ),
        ("domain: d\nfoo: 1", "f:2:1: the file: unknown field 'foo'"),
        ("domain: d\ndescriptors: [{key: a, ratelimit: {}}]", "unknown field 'ratelimit': did you mean 'rate_limit'?"),
        ("domain: d\ndescriptors: [a]", "domain 'd': found 'a'; expected a mapping"),
        ("domain: d\ndescriptors:\n- key: a\n- key: a", "f:4:3: descriptor 'a': the same key and value as in line 3"),
        ("domain: d\ndescriptors:\n- key: a_b\n- {key: a, value: b}", "the same key and value as in line 3"),
        ("domain: d\ndescriptors: [{key: a, rate_limit: {requests_per_unit: 1}}]", "field 'unit': found ''"),
        (
            "domain: d\ndescriptors: [{key: a, rate_limit: {unit: hours, requests_per_unit: 1}}]",
            "field 'unit': found 'hours'; expected second, minute, hour, day, week, month, year: did you mean 'hour'?"
        ),
        (
            "domain: d\ndescriptors: [{key: a, rate_limit: {unit: hour, unlimited: true}}]",
            "'unlimited' and 'unit' exclude each other"
        ),
        (
            "domain: d\ndescriptors: [{key: a, rate_limit: {unit: hour, requests_per_unit: 4294967296}}]",
            "expected a whole number from 0 to 4294967295"
        ),
        (
            "domain: d\ndescriptors: [{key: a, rate_limit: {unit: hour, replaces: [{name: ''}]}}]",
            "an entry has no 'name'"
        ),
        (
            "domain: d\ndescriptors: [{key: a, rate_limit: {unit: hour, name: n, replaces: [{name: n}]}}]",
            "a limit cannot replace itself"
        ),
        (
            "domain: d\ndescriptors: [{key: a, value: b, share_threshold: true}]",
            "'share_threshold' needs a value with '*'"
        ),
    ])
    func wrongFilesAreRefusedWithTheirLine(text: String, message: String) {
        #expect(problem(text)?.contains(message) == true, "\(problem(text) ?? "no problem")")
    }

    @Test func aLimitMayBeABillionASecondAndNotMore() {
        func file(_ requests: Int) -> String {
            "domain: d\ndescriptors: [{key: a, rate_limit: {unit: second, requests_per_unit: \(requests)}}]"
        }
        #expect(problem(file(1_000_000_000)) == nil)
        #expect(problem(file(1_000_000_001))?.contains("write 'unlimited: true'") == true)
    }

    @Test func treesHaveABoundedDepth() {
        func file(_ depth: Int) -> String {
            "domain: d\ndescriptors: " + String(repeating: "[{key: a, descriptors: ", count: depth) + "[]"
                + String(repeating: "}]", count: depth)
        }
        #expect(problem(file(Domain.maximumDepth - 1)) == nil)
        #expect(problem(file(Domain.maximumDepth))?.contains("more than 32 levels") == true)
    }

    @Test func mutatedFilesNeverTrap() {
        var mutator = Mutator(
            corpus: [
                Self.file,
                "{domain: d, descriptors: [{key: a, descriptors: [{key: b, rate_limit: {unit: day}}]}, {key: c}]}",
            ],
            words: [
                "key: ", "*", "- ", "{", "}", "[", "]", "unit", "descriptors", "null", "\n  ", "true", "é", "\u{0}",
            ],
            seed: 1, nests: true)
        var valid = 0
        for _ in FuzzRun("long domain files", usually: 1_000) {
            let text = String(decoding: mutator.next(), as: UTF8.self)
            guard case .domain(let domain, let rules) = try? RuleFile.contents(text, file: "f") else { continue }
            valid += 1
            if domain.ruleNames != rules.map(\.name) { Issue.record("\(text)") }
        }
        #expect(valid > FuzzRun.share(of: 100))
    }

    @Test func aKeyMayHaveAStar() throws {
        let text = "domain: d\ndescriptors:\n  - key: user*\n    share_threshold: true"
        var descriptors: [Descriptor] = []
        if case .domain(let domain, _) = try RuleFile.contents(text, file: "test") { descriptors = domain.descriptors }
        #expect(descriptors == [Descriptor(key: "user*", sharesBucket: true)])
    }
}
