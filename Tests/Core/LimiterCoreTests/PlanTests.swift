import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

private let second: Int64 = 1_000_000_000

@Suite("Rules with quotas and plans")
struct PlanTests {
    private let rate: Limit
    private let monthly: Quota
    private let plain: Rule

    init() throws {
        rate = try Limit(tokens: 10, per: second, burst: 10)
        monthly = try Quota(tokens: 100, per: .calendar(.month))
        plain = try Rule(name: "api", limit: rate)
    }

    private func fault<Value>(_ make: () throws -> Value) -> String {
        do { return "accepted \(try make())" } catch { return "\(error)" }
    }

    private func plan(_ name: String, addresses: [String]) throws -> Plan {
        try Plan(name: name, addresses: addresses.map { try #require(AddressRange($0.utf8)) })
    }

    @Test func quotasHaveLimits() throws {
        let (shortest, longest) = (Period.lengths.lowerBound, Period.lengths.upperBound)
        let valid: [Period] = [
            .duration(shortest), .aligned(longest), .calendar(.week, startDay: 7), .calendar(.month, startDay: 31),
        ]
        for period in valid { #expect(try Quota(tokens: Quota.maximumTokens, per: period).period == period) }
        let invalid: [Period] = [
            .duration(shortest - 1), .duration(longest + 1), .aligned(0), .calendar(.week, startDay: 8),
            .calendar(.month, startDay: 0), .calendar(.month, startDay: 32), .calendar(.day, startDay: 2),
            .calendar(.year, startDay: 32), .calendar(.year, startMonth: 13), .calendar(.month, startMonth: 2),
        ]
        for period in invalid { #expect(throws: RuleError.self) { try Quota(tokens: 1, per: period) } }
        for tokens in [-1, Quota.maximumTokens + 1] {
            #expect(throws: RuleError.self) { try Quota(tokens: tokens, per: .calendar(.day)) }
        }
    }

    @Test func listsHaveLimits() throws {
        let plans: [Plan] = try (0...Plan.maximumCount).map { try Plan(name: "p\($0)") }
        #expect(try plain.with(plans: plans.dropLast()).plans.count == 64)
        #expect(fault { try plain.with(plans: plans) }.contains("65 plans"))
        let quotas: [Quota] = try (1...17).map { try Quota(tokens: 1, per: .duration($0 * second)) }
        #expect(try plain.with(quotas: quotas.dropLast()).quotas.count == 16)
        #expect(
            fault { try plain.with(quotas: quotas.dropLast(), plans: [Plan(name: "p", quotas: [quotas[16]])]) }
                .contains("at most 16 different periods"))
        let full: Plan = try plan("a", addresses: (0..<1_024).map { "2001:db8::\($0)" })
        #expect(try plain.with(plans: [full]).hasAccounts)
        #expect(fault { try plain.with(plans: [full, plan("b", addresses: ["::1"])]) }.contains("at most 1024"))
    }

    @Test func contradictionsAreRefused() throws {
        let (pro, other) = (try Plan(name: "pro"), try Quota(tokens: 5, per: .calendar(.month, startDay: 2)))
        #expect(fault { try Plan(name: "Pro") }.contains("not a valid plan name"))
        #expect(fault { try Plan(name: "pro", quotas: [], isUnlimited: true) }.contains("is unlimited"))
        #expect(fault { try plain.with(plans: [pro, Plan(name: "a"), pro]) }.contains("two plans called 'pro'"))
        #expect(fault { try plain.with(quotas: [monthly, other]) }.contains("the same period"))
        let twins = try [Period.sliding(1_000_000), .duration(1_000_000)].map { try Quota(tokens: 5, per: $0) }
        #expect(fault { try plain.with(quotas: twins) }.contains("a sliding and a fixed quota"))
        #expect(fault { try plain.with(blockFor: 0) }.contains("'blockFor' must be"))
        #expect(fault { try plain.with(planHeader: "X-Plan") }.contains("needs plans"))
        #expect(fault { try plain.with(plans: [pro], planHeader: "a b") }.contains("not the name of a header"))
        #expect(
            fault {
                try plain.with(plans: [
                    plan("a", addresses: ["10.0.0.0/8"]), plan("b", addresses: ["::ffff:a01:0/104"]),
                ])
            }
            .contains("'a' and 'b' both have the addresses"))
        let small = try Plan(name: "small", limit: Limit(tokens: 1, per: second, burst: 1))
        #expect(fault { try plain.reserving(percentForCritical: 20).with(plans: [small]) }.contains("too small"))
    }

    @Test func someSettingsNeedARate() throws {
        let rules: [Rule] = [
            try Rule(name: "a", limit: .unlimited, onLimit: .delay(second)),
            try Rule(name: "a", limit: .unlimited, onIsolation: .share),
            try Rule(name: "a", limit: .unlimited).reserving(percentForCritical: 5),
        ]
        for var rule in rules {
            #expect(fault { try rule.with(quotas: [monthly]) }.contains("a rate"))
            rule.limit = rate
            #expect(try rule.with(quotas: [monthly]).limitsRate)
        }
        let slots: Rule = try Rule(name: "a", limit: .unlimited).limiting(to: Concurrency(slots: 1))
        #expect(fault { try slots.with(blockFor: second) }.contains("only a rate or a quota can block"))
    }

    @Test func aPlanReplacesOnlyWhatItNames() throws {
        let (fast, daily) = (try Limit(tokens: 99, per: second, burst: 99), try Quota(tokens: 5, per: .calendar(.day)))
        let plans: [Plan] = [
            try Plan(name: "a", limit: fast), try Plan(name: "b", quotas: [daily]), try Plan(name: "c", quotas: []),
            try Plan(name: "d", isUnlimited: true),
        ]
        let policy = AccountPolicy(try plain.with(quotas: [monthly], plans: plans))
        #expect(policy.tiers.map(\.limit) == [rate, fast, rate, rate, nil])
        #expect(policy.tiers.map(\.quotas) == [[monthly], [monthly], [daily], [], []])
        #expect(policy.periods == [monthly.period, daily.period])
    }

    @Test(
        arguments: [
            ("10.1.2.3", "narrow"), ("::ffff:10.1.2.3", "narrow"), ("10.2.0.0", "a-wide"),
            ("2001:db8:1::/64", "narrow"),
            ("11.0.0.0", nil), ("ann", nil),
        ] as [(String, String?)])
    func theNarrowestRangeCounts(key: String, expected: String?) throws {
        let plans: [Plan] = [
            try plan("a-wide", addresses: ["10.0.0.0/8"]),
            try plan("narrow", addresses: ["10.1.0.0/16", "2001:db8::/32"]),
        ]
        let found: PlanID = AccountPolicy(try plain.with(plans: plans)).plan(ofAddress: Array(key.utf8))
        #expect(found == expected.map { PlanID(name: $0) } ?? PlanID.none)
    }

    // MARK: Coding

    private func full() throws -> Rule {
        let zone = try TimeZoneRules(
            name: "A/B", offset: -3_600, changes: [.init(time: 5, offset: 0), .init(time: 4_102_444_800, offset: 60)])
        let quotas: [Quota] = [
            try Quota(tokens: 7, per: .calendar(.month, zone: zone, startDay: 31)),
            try Quota(tokens: 8, per: .duration(second)),
            try Quota(tokens: 9, per: .aligned(second), countsRefused: true),
        ]
        let plans: [Plan] = [
            try Plan(name: "a", limit: rate, quotas: [monthly]), try Plan(name: "b", quotas: []),
            try Plan(name: "c", isUnlimited: true), try plan("d", addresses: ["10.0.0.0/8", "::1"]),
        ]
        return try plain.keyed(by: .header("K")).with(quotas: quotas, plans: plans, blockFor: second, planHeader: "P")
    }

    private func bytes(of rule: Rule) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(rule)
        return writer.bytes
    }

    private func rule(from bytes: [UInt8]) -> Rule? {
        var reader = ByteReader(bytes)
        return (try? reader.readRule()).flatMap { reader.remaining == 0 ? $0 : nil }
    }

    @Test func rulesSurviveTheirEncoding() throws {
        let rules: [Rule] = [
            try full(), try plain.with(blockFor: second),
            try Rule(name: "a", limit: .unlimited).with(quotas: [monthly]),
        ]
        for original in rules { #expect(rule(from: bytes(of: original)) == original) }
    }

    @Test func damagedBytesAreRefusedOrGiveARuleThatWorks() throws {
        let good: [UInt8] = bytes(of: try full())
        for place in good.indices {
            #expect(rule(from: Array(good[..<place])) == nil)
            for byte in [0, 0xFF, good[place] &+ 1] {
                var damaged: [UInt8] = good
                damaged[place] = byte
                guard let read = rule(from: damaged) else { continue }
                #expect(rule(from: bytes(of: read)) == read)
                for period in AccountPolicy(read).periods { #expect(period.end(ofWindowAt: 4 * second) > 4 * second) }
            }
        }
    }
}
