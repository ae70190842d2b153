import MillraceLimiterCore
import Testing

@testable import MillraceServer

struct KeyShortageTests {
    private func second(_ count: Int64) -> ClockTime { ClockTime(ns: count * 1_000_000_000) }

    @Test func aShortageIsLoggedWhenItBeginsAndOnceAMinute() {
        var shortage = KeyShortage()
        #expect(!shortage.lasts(at: second(1)))
        let notices = (1...130).map { shortage.refused(at: second($0)) }
        #expect(notices.indices.filter { notices[$0] != nil } == [0, 60, 120])
        #expect(notices.compactMap { $0 } == [.begins, .lasts, .lasts])
        #expect(shortage.lasts(at: second(139)) && !shortage.lasts(at: second(140)))
        #expect(shortage.refused(at: second(140)) == .begins)
    }

    @Test func aLimitIsNamedByItsRuleOrItsNumbers() throws {
        let limit = try Limit(tokens: 3, per: 1_000_000_000, burst: 6)
        let directory = RuleDirectory(
            rules: try ["api", "login"].map { VersionedRule(rule: try Rule(name: $0, limit: limit), version: 1) },
            hash: KeyedHash(secret: (1, 2)), drift: .standard)
        let window = try CallerWindow(tokens: 100, end: .calendar(.day))
        #expect(BudgetedLimit.rule(directory.ruleHashes[1]).name(in: directory) == "the rule 'login'")
        #expect(BudgetedLimit.rule(7).name(in: directory) == "a deleted rule")
        #expect(BudgetedLimit.rate(BucketTerms(limit)).name(in: nil) == "the callers' own limit of 6 per 2s")
        #expect(BudgetedLimit.window(window).name(in: nil) == "the callers' own window of 100")
    }
}
