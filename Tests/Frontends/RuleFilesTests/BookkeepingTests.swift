import Foundation
import MillraceLimiterCore
import MillraceRuleFiles
import Testing

/// `keepWindows`, `usageBy`, `notifyAt`, `notifyAtCredits` and `journal`.
@Suite struct BookkeepingTests {
    private func read(_ fields: String, quota: String = "100/month") throws(RuleFileError) -> Rule {
        try RuleSet(body: "rules:\n  - name: a\n    quota: \(quota)\n    \(fields)\n", format: .yaml).rules[0]
    }

    @Test func theFieldsAreReadAndShown() throws {
        let rule: Rule = try read("keepWindows: 12\n    usageBy: day\n    notifyAt: [1000%, 80%]")
        #expect(try rule.bookkeeping == Bookkeeping(keepWindows: 12, usageBy: .day, notifyAt: [80, 1_000]))
        #expect(RuleFile.json(rule).contains(#""keepWindows":12,"usageBy":"day","notifyAt":["80%","1000%"]"#))
        #expect(
            rule.bookkeepingSettings.map { "\($0): \($1)" } == [
                "keepWindows: 12", "usageBy: day", "notifyAt: 80%, 1000%",
            ])
        #expect(
            try RuleDifference.lines(from: read("keepWindows: 3\n    notifyAt: 80%"), to: rule) == [
                "~ a", "    ~ keepWindows: 3 -> 12", "    + usageBy: day", "    ~ notifyAt: 80% -> 80%, 1000%",
            ])
        #expect(try read("notifyAt: []").bookkeeping == .standard)
    }

    @Test func theJournalAndBalancesAreReadAndShown() throws {
        let rule: Rule = try read("journal: Monthly\n    notifyAtCredits: [0, 1000]")
        #expect(try rule.bookkeeping == Bookkeeping().notifying(atCredits: [1_000, 0]).journaling(.calendar(.month)))
        #expect(RuleFile.json(rule).contains(#""notifyAtCredits":[1000,0],"journal":"month""#))
        #expect(rule.bookkeepingSettings.map { "\($0): \($1)" } == ["notifyAtCredits: 1000, 0", "journal: month"])
        #expect(
            try RuleDifference.lines(from: read("notifyAtCredits: 0"), to: rule) == [
                "~ a", "    ~ notifyAtCredits: 0 -> 1000, 0", "    + journal: month",
            ])
    }

    @Test(arguments: [
        ("day\n    usageBy: day", "5/month"), ("month", "{tokens: 5, per: month, timeZone: Asia/Tokyo, startDay: 9}"),
        ("day\n    plans: {p: {quota: 5/day}}", "[]"), ("900s", "{tokens: 5, per: 15m, aligned: true}"),
        ("second", "5/1s"), ("1s", "5/s"), ("24h", "5/1d"),
    ])
    func aJournalNamesAnyPeriodWithWindows(journal: String, quota: String) throws {
        let rule: Rule = try read("journal: " + journal, quota: quota)
        #expect(rule.bookkeeping.journal != nil)
        #expect(try RuleSet(body: RuleFile.yaml([rule]), format: .yaml).rules == [rule])
    }

    @Test(arguments: [("1h", "[5/month, {tokens: 5, per: 1h, sliding: true}]"), ("500ms", "[5/month, 5/500ms]")])
    func aJournalNeedsWindowsOfASecond(journal: String, quota: String) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) {
            try read("journal: " + journal, quota: quota)
        }
        #expect(error.problems.map(\.line) == [4] && error.description.hasSuffix("or more: write month"), "\(error)")
    }

    @Test(arguments: [
        ("journal: day", "write month, or add usageBy: day"), ("journal: 30d", "write month"),
        ("journal: true", "the period of one of its quotas"), ("journal: [month]", "such as month"),
        ("notifyAtCredits: -1", "from 0 to"), ("notifyAtCredits: [10%]", "whole number"),
        ("notifyAtCredits: [5, 5]", "5 is given twice"), ("notifyAtCredits: [1,000]", "no leading zeros"),
        ("notifyAtCredits: \(Array(1...17))", "17 balances, and the maximum is 16"),
        ("keepWindows: -1", "from 0 to 400"), ("keepWindows: 401", "from 0 to 400"),
        ("keepWindow: 3", "did you mean 'keepWindows'?"), ("usageBy: hour", "expected day"),
        ("usageBy: [day]", "expected day"), ("notifyAt: [80%, 1001%]", "from 1% to 1000%"),
        ("notifyAt: 0%", "from 1% to 1000%"), ("notifyAt: [0.8]", "a whole percentage"),
        ("notifyAt: [80%, 80%]", "80% is given twice"),
        ("notifyAt: [\((1...17).map { "\($0)%" }.joined(separator: ", "))]", "17 shares, and the maximum is 16"),
    ])
    func aMistakeIsShownWithItsLine(fields: String, message: String) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) { try read(fields) }
        #expect(error.problems.map(\.line) == [4] && error.description.contains(message), "\(error)")
    }

    @Test(arguments: ["overage: 5", "journal: month"]) func aRuleThatBillsNobodyHasNo(field: String) throws {
        #expect(try read("keepWindows: 0").bookkeeping.billsNobody)
        let error: RuleFileError = try #require(throws: RuleFileError.self) { try read("keepWindows: 0\n    " + field) }
        #expect(error.description.contains("bills nobody"), "\(error)")
    }

    @Test(arguments: ["[]", "{tokens: 5, per: 1h, sliding: true}"]) func theyNeedWindows(quota: String) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) {
            try read("rate: 5/s\n    notifyAt: 80%", quota: quota)
        }
        #expect(
            error.problems.map(\.line) == [5] && error.description.contains("needs a quota with windows"), "\(error)")
        #expect(try read("plans: {p: {quota: 5/day}}\n    notifyAt: 80%", quota: quota).bookkeeping.notifyAt == [80])
    }
}
