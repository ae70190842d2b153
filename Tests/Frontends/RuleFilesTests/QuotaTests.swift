import MillraceLimiterCore
import MillraceRuleFiles
import Testing

private let second: Int64 = 1_000_000_000

/// Quotas, plans and lock-outs in files.
@Suite struct QuotaTests {
    private func rule(_ fields: String) throws(RuleFileError) -> Rule {
        try RuleFile.parse("rules: [{name: a, \(fields)}]", file: "f")[0]
    }

    @Test(
        arguments: [
            ("5/month", .calendar(.month)), ("5 per Day", .calendar(.day)), ("5/min", .calendar(.minute)),
            ("5 requests a year", .calendar(.year)), ("5/h", .calendar(.hour)), ("5/s", .aligned(second)),
            ("{tokens: 5, per: ' month '}", .calendar(.month)), ("5/15m", .duration(900 * second)),
            ("5/1h", .duration(3_600 * second)),
            ("[{tokens: 5, per: monthly, startDay: last}]", .calendar(.month, startDay: 31)),
            ("{tokens: 5, per: week, startDay: Sun, timeZone: utc}", .calendar(.week, startDay: 7)),
            ("{tokens: 5, per: 2 weeks, aligned: true}", .aligned(14 * 86_400 * second)),
        ] as [(String, Period)])
    func spellings(text: String, period: Period) throws {
        let rule: Rule = try rule("quota: \(text)")
        #expect(try rule.quotas == [Quota(tokens: 5, per: period)] && !rule.limitsRate)
    }

    @Test(arguments: [
        ("quota: 5", "such as 10000/month"), ("quota: 10k/month", "whole tokens"),
        ("quota: 2000000000000000000/day", "0 to "),
        ("quota: {tokens: 5, per: month, sliding: true}", "cannot slide"),
        ("quota: {tokens: 5, per: day, sliding: true, timeZone: UTC}", "has no windows"),
        ("quota: {tokens: 5, per: 1h, sliding: true, countsRefused: true}", "omit 'countsRefused'"),
        (
            "quota: [{tokens: 5, per: 1h, sliding: true}, {tokens: 9, per: day, countsRefused: true}]",
            "would also fill its sliding quota"
        ),
        ("quota: 5/day, rememberIdsFor: 1m", "5m"), ("quota: 5/day, lend: true, exact: true", "omit one"),
        ("quota: 5/day, overage: -1", "f:1:42: rule 'a': field 'overage': found"),
        ("quota: 5/day, overage: unlimted", "did you mean 'unlimited'?"),
        ("quota: 5/day, overage: 2000000000000000000", "from 0 to"),
        ("rate: 5/s, overage: 9", "'overage' needs a quota"),
        ("quota: 5/day, plans: {p: {quota: [], overage: 9}}", "plan 'p': 'overage' needs a quota"),
        ("quota: 5/day, plans: {p: {overage: [9]}}", "plan 'p': field 'overage'"),
        ("quota: 5/day, plans: {p: {unlimited: true, overage: 9}}", "omit one or the other"),
        ("quota: 5/m", "write minute or month"), ("quota: 5/mnth", "did you mean 'month'?"),
        ("quota: 5/3 months", "or days, such as 90d"), ("quota: 5/0s", "from a millisecond"),
        ("quota: []", "quota: 10000/month or concurrency"), ("quota: {tokens: 5}", "'per' is missing"),
        ("quota: [5/day, 6/day]", "the same period"), ("quota: 5/day, burst: 5", "'rate' is missing"),
        ("quota: 5/day, timeZone: Asia/Tokyo", "belongs to a quota"),
        ("quota: {tokens: 5, per: month, startDay: 32}", "write 31 for the last day"),
        ("quota: {tokens: 5, per: week, startDay: 1}", "monday to sunday"),
        ("quota: {tokens: 5, per: week, startDay: tusday}", "did you mean 'tuesday'?"),
        ("quota: {tokens: 5, per: day, startDay: 1}", "only weeks, months and years"),
        ("quota: {tokens: 5, per: 24h, timeZone: UTC}", "is a duration"),
        ("quota: {tokens: 5, per: day, aligned: true}", "belongs to durations"),
        ("quota: 5/day, blockFor: 0s", "from 1ms to 36 years"),
        ("quota: 5/day, onLimit: {delay: 1s}", "only for a rate"),
        ("quota: 5/day, planFrom: X-Plan", "expected {header: X-Plan}"), ("quota: 5/day, plans: [pro]", "a mapping"),
        ("quota: 5/day, plans: {Pro: {}}", "a-z"), ("quota: 5/day, plans: {p: {}, p: {}}", "two plans"),
        ("quota: 5/day, plans: {p: {burst: 5}}", "plan 'p': field 'rate' is missing"),
        ("quota: 5/day, plans: {p: {unlimited: true, rate: 1/s}}", "omit one or the other"),
        ("quota: 5/day, plans: {p: {adresses: []}}", "did you mean 'addresses'?"),
        ("quota: 5/day, plans: {p: {addresses: [10.0.0.0/33]}}", "0 to 32 after the slash"),
        ("quota: 5/day, plans: {p: {addresses: 10.0.0.*}}", "such as 203.0.113.7"),
    ])
    func mistakes(fields: String, message: String) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) { try rule(fields) }
        #expect(error.problems.count == 1 && error.description.contains(message), "\(error)")
    }

    // MARK: Time zones

    @Test(
        arguments: [
            ("Europe/Berln", "Europe/Berlin"), ("europe/berlin", "Europe/Berlin"), ("New York", "America/New_York"),
            ("BST", "Europe/London"), ("Asia/Kolkta", "Asia/Kolkata"), ("../../etc/passwd", nil), ("UTC+19", nil),
            ("UTC+1:60", nil), ("UTC+", nil), ("UTC+-1", nil), ("", nil),
        ] as [(String, String?)])
    func unknownZones(name: String, suggestion: String?) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) {
            try rule("quota: {tokens: 5, per: day, timeZone: '\(name)'}")
        }
        #expect(error.description.contains("expected a time zone"))
        if let suggestion { #expect(error.description.hasSuffix("did you mean '\(suggestion)'?")) }
    }

    @Test func fixedOffsets() {
        #expect(["UTC+05:30", "GMT-8", "UTC"].map { TimeZoneRules.named($0)?.offset } == [19_800, -28_800, 0])
    }

    @Test func anotherTableOfTheSameZoneIsNoDifference() throws {
        let read: Rule = try rule("quota: {tokens: 5, per: day, timeZone: Europe/Berlin}")
        let zone = try TimeZoneRules(name: "Europe/Berlin", offset: 3_600, changes: [])
        let other: Rule = try read.with(quotas: [Quota(tokens: 5, per: .calendar(.day, zone: zone))])
        #expect(read != other && RuleDifference.lines(from: other, to: read).isEmpty)
    }

    // MARK: Whole rules

    private static let file: String = """
        rules:
          - name: api
            rate: 10/s
            quota: [{tokens: 10000, per: month, timeZone: Europe/Berlin, startDay: 15}, 5/15m]
            plans:
              free: {}
              office: {unlimited: true, addresses: ["203.0.113.0/24", "2001:db8::/32"]}
              pro: {rate: 100/s, burst: 200, quota: 1000/day}
            planFrom: {header: "X-Plan"}
            blockFor: 1h

        """

    @Test func aRuleInAllItsForms() throws {
        let rules: [Rule] = try RuleFile.parse(Self.file, file: "f")
        #expect(RuleFile.yaml(rules) == Self.file)
        let fields: String = #"""
            "quota":[{"tokens":10000,"per":"month","timeZone":"Europe/Berlin","startDay":15},{"tokens":5,"per":"15m"}],\#
            "plans":{"free":{},"office":{"unlimited":true,"addresses":["203.0.113.0/24","2001:db8::/32"]},\#
            "pro":{"rate":{"tokens":100,"per":"1s"},"burst":200,"quota":[{"tokens":1000,"per":"day","timeZone":"UTC"}]}},\#
            "planFrom":{"header":"X-Plan"},"blockFor":"1h",
            """#
        #expect(RuleFile.json(rules[0]).contains(fields))
        #expect(
            rules[0].summary.hasSuffix(
                "  10/s, burst 10; quota 10000/month (Europe/Berlin, from day 15) and 5/15m; plans free, office, pro; "
                    + "blocks for 1h"))
    }

    @Test func eachPlanAndEachRangeHasALine() throws {
        let changed: String = Self.file.replacing("1000/day", with: "[]").replacing(", 5/15m", with: "")
            .replacing("113.0/24", with: "114.0/24").replacing("1h", with: "2h").replacing("      free: {}\n", with: "")
        let rules: [Rule] = try [Self.file, changed].map { try RuleFile.parse($0, file: "f")[0] }
        let monthly: String = "10000/month (Europe/Berlin, from day 15)"
        #expect(
            RuleDifference.lines(from: rules[0], to: rules[1]) == [
                "~ api", "    ~ quota: \(monthly) and 5/15m -> \(monthly)",
                "    + addresses 203.0.114.0/24: plan office",
                "    ~ plan pro: rate 100/s, burst 200, quota 1000/day -> rate 100/s, burst 200, quota none",
                "    ~ blockFor: 1h -> 2h", "    - plan free: the rule's limits",
                "    - addresses 203.0.113.0/24: plan office",
            ])
    }

    @Test func plansMayNameLittle() throws {
        let plans: [Plan] = try rule("rate: 10/s, plans: {a: , b: {burst: 50}}").plans
        #expect(try plans == [Plan(name: "a"), Plan(name: "b", limit: Limit(tokens: 10, per: second, burst: 50))])
        let onlyPlans: Rule = try rule("quota: [], plans: {trial: {quota: 5/day}}")
        #expect(try !onlyPlans.limitsRate && RuleFile.parseOne(json: RuleFile.json(onlyPlans)) == onlyPlans)
    }

    @Test func overageIsReadWrittenAndCompared() throws {
        let old: Rule = try rule("quota: 5/month, overage: 20, plans: {free: {overage: 0}, pro: {overage: unlimited}}")
        #expect(old.overage == 20 && old.plans.map(\.overage) == [0, Overage.unlimited])
        #expect(try RuleFile.parse(RuleFile.yaml([old]), file: "f") == [old])
        #expect(try RuleFile.parseOne(json: RuleFile.json(old)) == old)
        #expect(
            RuleFile.json(old).contains(#""overage":20,"plans":{"free":{"overage":0},"pro":{"overage":"unlimited"}}"#))
        #expect(old.summary.hasSuffix("quota 5/month; overage 20; plans free, pro"))
        let new: Rule = try rule("quota: 5/month, overage: unlimited, plans: {free: {overage: 0}, pro: {overage: 7}}")
        #expect(
            RuleDifference.lines(from: old, to: new) == [
                "~ a", "    ~ overage: 20 -> unlimited", "    ~ plan pro: overage unlimited -> overage 7",
            ])
    }

    // MARK: The calendars of plans

    private func ruleInTokyo(plan quota: String) throws -> Rule {
        try rule("quota: {tokens: 5, per: month, timeZone: Asia/Tokyo, startDay: 15}, plans: {pro: {quota: \(quota)}}")
    }

    @Test(arguments: [
        ("9/month", "9/month (Asia/Tokyo, from day 15)"),
        ("{tokens: 9, per: month}", "9/month (Asia/Tokyo, from day 15)"),
        ("{tokens: 9, per: month, startDay: 1}", "9/month (Asia/Tokyo)"),
        ("{tokens: 9, per: month, timeZone: UTC}", "9/month (from day 15)"),
        ("{tokens: 9, per: month, timeZone: UTC, startDay: 1}", "9/month"), ("9/day", "9/day"), ("9/30d", "9/30d"),
    ])
    func aPlanInheritsTheCalendarThatItDoesNotName(quota: String, meant: String) throws {
        let read: Rule = try ruleInTokyo(plan: quota)
        #expect(read.planSettings.map(\.value) == ["quota " + meant])
        #expect(try RuleFile.parse(RuleFile.yaml([read]), file: "f") == [read])
        #expect(try RuleFile.parseOne(json: RuleFile.json(read)) == read)
    }

    @Test func aStoredPlanKeepsItsCalendarUntilAFileChangesIt() throws {
        let read: Rule = try ruleInTokyo(plan: "9/month")
        let inUTC = try Plan(name: "pro", quotas: [Quota(tokens: 9, per: .calendar(.month))])
        let stored: Rule = try read.with(quotas: read.quotas, plans: [inUTC])
        #expect(RuleFile.yaml([read]).contains("pro: {quota: 9/month}"))
        #expect(RuleFile.yaml([stored]).contains("pro: {quota: {tokens: 9, per: month, timeZone: UTC, startDay: 1}}"))
        #expect(
            RuleDifference.lines(from: stored, to: read) == [
                "~ a", "    ~ plan pro: quota 9/month -> quota 9/month (Asia/Tokyo, from day 15)",
            ])
    }
}
