import Foundation
import MillraceLimiterCore
import MillraceRuleFiles
import Testing

/// `countedBy`, and the warnings about rules in the log.
@Suite struct HomeTests {
    private func read(_ fields: String) throws(RuleFileError) -> RuleSet {
        try RuleSet(body: "rules: [{name: a, \(fields)}]", format: .yaml)
    }

    @Test(arguments: CountedBy.allCases) func aChangeShowsInTheDifference(home: CountedBy) throws {
        let rule: Rule = try read("rate: 5/s, countedBy: \(home.name)").rules[0]
        #expect(rule.countedBy == home)
        #expect(
            RuleDifference.lines(from: rule.counted(by: .either), to: rule)
                == (home == .either ? [] : ["~ a", "    + countedBy: \(home.name)"]))
    }

    @Test(arguments: [
        ("rate: 5/s, countedBy: owner", "did you mean 'owners'?"),
        ("rate: 5/s, countedBy: [log]", "expected auto, owners, log"),
        ("rate: 5/s, countBy: log", "did you mean 'countedBy'?"),
        ("quota: 5/day, countedBy: owners", "remove 'countedBy' or 'quota'"),
        ("rate: 5/s, plans: {p: {quota: 5/day}}, countedBy: owners", "remove 'countedBy' or 'quota'"),
        ("rate: 5/s, blockFor: 1h, countedBy: owners", "remove 'countedBy' or 'blockFor'"),
    ])
    func mistakes(fields: String, message: String) throws {
        let error: RuleFileError = try #require(throws: RuleFileError.self) { try read(fields) }
        #expect(error.problems.count == 1 && error.description.contains(message), "\(error)")
    }

    @Test(arguments: [
        ("rate: 1000/s, burst: 19, countedBy: log", true), ("rate: 1000/s, burst: 20, countedBy: log", false),
        ("rate: 1000/s, burst: 1", false), ("rate: 1000/s, burst: 1, blockFor: 1s, onLimit: {delay: 1s}", false),
        ("quota: 5/day, plans: {p: {rate: 1000/s, burst: 1}}", true), ("quota: 5/day", false),
        ("rate: 1/s, quota: 5/day, overrides: {k: {rate: 1000/s, burst: 1}}", true),
    ])
    func aShortBurstInTheLogGetsAWarning(fields: String, isWarned: Bool) throws {
        let warnings: [String] = try read(fields).warnings.map(\.description)
        #expect(warnings.map { $0.hasSuffix("raise the burst to 20") } == (isWarned ? [true] : []), "\(warnings)")
    }
}
