import MillraceSimulator
import MillraceWorkloadFiles
import Testing

/// The fields of a scenario that describe its service, and what it expects.
struct ServiceFileTests {
    private static let rules: String = """
        rules: [{name: a, rate: 9/s}, {name: b, quota: 9/day, plans: {pro: {quota: 99/day}}}, {name: c, concurrency: 1}]

        """

    @Test func aSavedScenarioIsTheSame() throws {
        let schedule: Schedule = try SavedScheduleTests.read(
            Self.rules + """
                load:
                  - {permits: [a, {rule: b, plan: pro, key: ann}], keys: 5, cost: 2, perSecond: 0.07, reserve: {for: 1s}}
                  - {chain: [a, b], perSecond: 1, pattern: {bursts: {every: 1s, of: 5}}, embedded: 2, weight: 3}
                  - {rule: c, work: 1s, wait: 2s, client: web, at: one, pattern: {bursts: {every: 1s, of: 5}}}
                faults: []
                expect: {failed: 0.01%, wronglyBilled: 0, p99Wait: 1.5s}
                """)
        #expect(schedule.workload.loads[0].parts.map { [$0.keys, Int($0.minimumCost)] } == [[5, 2], [1, 2]])
        #expect(try SavedScheduleTests.read(schedule.text()) == schedule)
    }

    @Test(arguments: [
        ("rule: a, chain: [a, b]", "found 'rule' and 'chain'"), ("permits: [a]", "a list of 2 to 16 rules"),
        ("chain: a", "a list of 2 to 8 rules"), ("chain: [b, a]", "is a meter"), ("permits: [a, a]", "named twice"),
        ("permits: [a, c]", "a load of its own"), ("permits: [a, x]", "no rule has the name 'x'"),
        ("permits: [a, {rule: b, perSecond: 1}]", "allowed: rule, keys, key, plan, cost"),
        ("rule: a, wait: 1s", "has no 'concurrency'"), ("rule: c, work: 1s, client: []", "expected a name"),
        ("rule: a, weight: 2", "add embedded: 1"), ("rule: a, embedded: 101", "100"),
        ("rule: a, embedded: 1, at: one", "omit 'at'"), ("rule: a, reserve: {use: 5%}", "'for' is missing"),
        ("chain: [a, b], reserve: {for: 1s}", "does not work with a chain"),
        ("rule: c, work: 1s, reserve: {for: 1s}", "without 'concurrency'"),
        ("rule: a}, {rule: a, perNode: 1", "only some loads"), ("rule: a}, {rule: b, perNode: 1", "plain rate"),
        ("rule: a, embedded: 60}, {rule: a, perSecond: 1, embedded: 41", "101 embedded clients"),
    ])
    func aWrongLoadIsRefused(fields: String, words: String) {
        let problems: [String] = WorkloadFileTests.problems(Self.rules + "load: [{perSecond: 1, \(fields)}]")
        #expect(problems.contains { $0.hasPrefix("w.yaml:2:") && $0.contains(words) }, "\(problems)")
    }

    @Test(arguments: ["faild: 0", "failed: -1", "failed: 101%", "longestWait: 5", "wronglyBilled: 1%"])
    func aWrongExpectationIsRefused(field: String) {
        let text: String = Self.rules + "load: [{rule: a, perSecond: 1}]\nexpect: {\(field)}"
        #expect(WorkloadFileTests.problems(text).map { $0.prefix(9) } == ["w.yaml:3:"])
    }

    @Test func aCallThatNoNodeTakesIsRefused() throws {
        let schedule: Schedule = try SavedScheduleTests.read(
            "rules: [{name: a, rate: 9/s, countedBy: owners}]\nload: [{rule: a, perSecond: 1, reserve: {for: 1s}}]")
        #expect(schedule.workload.refusal?.contains("a reservation needs the log") == true)
    }
}
