import Foundation
import MillraceLimiterCore
import MillraceRuleFiles
import Testing

/// `keepWindows`, `usageBy` and `notifyAt`.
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

    @Test(arguments: [
        ("keepWindows: 0", "from 1 to 400"), ("keepWindows: 401", "from 1 to 400"),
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

    @Test(arguments: ["[]", "{tokens: 5, per: 1h, sliding: true}"]) func theyNeedWindows(quota: String) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) {
            try read("rate: 5/s\n    notifyAt: 80%", quota: quota)
        }
        #expect(
            error.problems.map(\.line) == [5] && error.description.contains("needs a quota with windows"), "\(error)")
        #expect(try read("plans: {p: {quota: 5/day}}\n    notifyAt: 80%", quota: quota).bookkeeping.notifyAt == [80])
    }
}
