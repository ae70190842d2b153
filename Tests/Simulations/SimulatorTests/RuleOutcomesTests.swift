import MillraceLimiterCore
import MillraceRuleFiles
import MillraceRunReports
import MillraceSimulator
import TestSupport
import Testing

/// The table and the story at the end of a run.
@Suite struct RuleOutcomesTests {
    private let ms: Int64 = 1_000_000

    /// A run without faults, in which each rule has one key with six requests a second.
    private func schedule(_ text: String) throws -> Schedule {
        let rules: [Rule] = try RuleFile.parse("rules: [\(text)]", file: "r.yaml")
        var loads: [Workload.Load] = rules.map { Workload.Load($0.name, perSecond: 6) }
        for i in loads.indices { loads[i].service = Workload.Load.Service() }
        for i in loads.indices { (loads[i].plan, loads[i].work) = (rules[i].plans.first?.name, 60_000 * ms) }
        let workload = Workload(name: "w", rules: rules.map { .init($0) }, loads: loads)
        return Profile.calm.schedule(seed: 1, nodes: 3, seconds: 5, workload: workload).forUsers
    }

    /// The row of one key whose requests get these answers, 100 ms apart: admitted (+), refused (-) or none.
    /// A space stands for no request.
    private func row(_ limits: String, _ answers: String, answersTake time: Int64 = 0) throws -> RuleOutcomes.Row {
        let schedule: Schedule = try schedule("{name: r, \(limits)}")
        let rule: Rule = try schedule.workload.rules[0].rule()
        let requests: [SeenRequest] = answers.enumerated().filter { $1 != " " }.map { i, answer in
            var request = SeenRequest(rule: "r", key: "k", cost: 1, asked: Int64(i) * 100 * ms)
            if rule.limitsRate {
                request.rate = RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(0), limit: rule.limit)
            }
            if rule.concurrency != nil { request.workEnd = 60_000 * ms }
            let decision: Decision =
                answer == "+"
                ? .admitted(limit: 3) : answer == "-" ? .neverPasses(limit: 3) : .unavailable(.timeout, limit: 3)
            request.hear(decision, at: request.asked + time)
            return request
        }
        return try RuleOutcomes(of: requests, in: schedule).rows[0]
    }

    @Test(arguments: ["rate: 3/1h", "quota: 3/day", "quota: {tokens: 3, per: 1h, sliding: true}", "concurrency: 3"])
    func eachTokenTooManyOrTooFewCountsOnce(limits: String) throws {
        for (answers, over, wrong) in [("+++--", 0, 0), ("+++++", 2, 0), ("+-----", 0, 2), ("+??++-", 0, 0)] {
            let row = try row(limits, answers)
            #expect([row.overLimit, row.wronglyRefused] == [over, wrong], "\(answers)")
        }
    }

    @Test(arguments: [("+   +-+---+-", 0, 0), ("+   +-++--+-", 1, 0), ("+   +-+-----", 0, 1)])
    func aSlidingQuotasTokensComeBackOneByOne(answers: String, over: Int, wrong: Int) throws {
        let row = try row("quota: {tokens: 2, per: 550ms, sliding: true}", answers)
        #expect([row.overLimit, row.wronglyRefused] == [over, wrong])
    }

    @Test func aRequestThatWasHeldUpMayHaveCountedInALaterInterval() throws {
        let requests: [SeenRequest] = [(0, 1_500), (100, 100), (200, 200)].map { (asked: Int64, heard: Int64) in
            var request = SeenRequest(rule: "r", key: "k", cost: 1, asked: asked * ms)
            request.hear(Decision.admitted(limit: 2), at: heard * ms)
            return request
        }
        let schedule: Schedule = try schedule("{name: r, quota: {tokens: 2, per: 1s, sliding: true}}")
        #expect(try RuleOutcomes(of: requests, in: schedule).rows[0].overLimit == 0)
    }

    @Test func eachRequestOfAKeyCountsUnderItsOwnPlan() throws {
        var schedule: Schedule = try schedule("{name: r, rate: 2/s, plans: {pro: {rate: 40/s}}}")
        schedule.workload.loads.append(Workload.Load("r", perSecond: 12))
        for i in 0..<2 { schedule.workload.loads[i].keyName = "ann" }
        let requests: [SeenRequest] = try Run.run(schedule, keepsRequests: true).requests
        let row = try RuleOutcomes(of: requests, in: schedule).rows[0]
        #expect(row.overLimit == 0 && row.refused > 0)
        #expect(row.plans[0].admitted == requests.count { $0.plan == "pro" && $0.outcome == .admitted })
        #expect(row.plans[0].admitted > 0 && row.plans[0].admitted < row.admitted)
    }

    @Test func theCallsOfABurstComeAtOnce() throws {
        var schedule: Schedule = try schedule("{name: r, quota: 1000/day}")
        schedule.workload.loads[0].perSecond = 0
        schedule.workload.loads[0].pattern = .bursts(every: 1_000 * ms, of: 10)
        let bursts = Dictionary(grouping: try Run.run(schedule, keepsRequests: true).requests, by: \.asked)
        #expect(Set(bursts.values.map(\.count)) == [10] && (3...10).contains(bursts.count))
    }

    @Test func aWorkloadIsNoFileOfRules() {
        let error = #expect(throws: RuleFileError.self) { try RuleFile.parse("rules: []\nload: []", file: "w.yaml") }
        #expect(String(describing: error).contains("'load' belongs to a workload"))
    }

    @Test func aRuleWithoutRequestsDoesNotLookUnharmed() throws {
        #expect(try RuleOutcomes(of: [], in: schedule("{name: r, rate: 1/s}")).text.contains("r had no requests"))
    }

    @Test func aRefusalDuringABlockIsRight() throws {
        #expect(try row("rate: 1/150ms", "+--").wronglyRefused == 1)
        #expect(try row("rate: 1/150ms, blockFor: 1h", "+--").wronglyRefused == 0)
    }

    @Test func aPauseLastsFromTheFirstFailureToTheLast() throws {
        #expect(try row("rate: 100/s", "+??-?+??+").longestPause == 300 * ms)
        #expect(try row("rate: 100/s", "??            ?").longestPause == 100 * ms)
    }

    @Test func theTimeOfAMessageMakesNoRefusalWrong() throws {
        #expect(try row("rate: 1/150ms", "+ -").wronglyRefused == 1)
        #expect(try row("rate: 1/150ms", "+ -", answersTake: 60 * ms).wronglyRefused == 0)
    }

    @Test(.slow) func requestsThatAFaultHoldsUpAreJudgedAsTheyCame() throws {
        let schedule: Schedule = try schedule("{name: r, rate: 10/s, burst: 1}")
        let limit = try schedule.workload.rules[0].rule().limit
        let requests: [SeenRequest] = (0..<4).map { i in
            var request = SeenRequest(rule: "r", key: "k", cost: 1, asked: Int64(i) * 500 * ms)
            request.rate = RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(0), limit: limit)
            request.hear(i == 0 ? .admitted(limit: 1) : .neverPasses(limit: 1), at: 2_200 * ms)
            return request
        }
        let outcomes = try RuleOutcomes(of: requests, in: schedule)
        let story = FaultStory(try Run.run(schedule, keepsRequests: true), outcomes).text
        #expect(story.contains("Callers of r see 3 wrong refusals and 3 late answers."), "\(story)")
    }

    @Test(.slow) func aCleanStopIsNotBlamedForWhatACrashHasLost() throws {
        var schedule: Schedule = try schedule("{name: r, rate: 1/1h}")
        schedule.faults = [(1_000, Fault.Kind.crash), (1_800, .stop)].map {
            Fault(at: $0 * ms, kind: $1, target: .leader, duration: 1_000 * ms)
        }
        var request = SeenRequest(rule: "r", key: "k", cost: 1, asked: 4_500 * ms)
        request.hear(Decision.neverPasses(limit: 1), at: request.asked)
        let story = FaultStory(try Run.run(schedule, keepsTrace: true), try RuleOutcomes(of: [request], in: schedule))
        #expect(
            story.text.contains(
                #/(?s)stops cleanly.*Still down: node \d\..*1 wrong refusal.*lost to an earlier fault/#),
            "\(story.text)")
    }

    @Test(.slow) func aTurnThatAStopGivesUpIsNoAdmission() throws {
        var schedule: Schedule = try schedule("{name: r, rate: 1/s, burst: 1, onLimit: {delay: 4s}}")
        schedule.faults = [Fault(at: 2_000 * ms, kind: .stopEverybody, target: .leader, duration: 1 * ms)]
        let result = try Run.run(schedule, keepsRequests: true)
        #expect(result.isFine, "\(result.violations)")
        let stop: Int64 = try #require(result.service).start + 2_000 * ms
        // Its client has asked again.
        #expect(result.requests.contains { $0.asked < stop && $0.heard > stop })
        #expect(try RuleOutcomes(of: result.requests, in: schedule).rows[0].overLimit == 0)
    }

    @Test(.slow) func onlyRulesThatAskForItGoOverTheirLimits() throws {
        var schedule: Schedule = try schedule(
            """
            {name: strict, quota: 2/day, plans: {pro: {rate: 100/s, quota: 4/day}}}, {name: jobs, concurrency: 2},
             {name: open, quota: 1/1s, onIsolation: allow}, {name: watch, rate: 3/1h, shadow: true}
            """)
        schedule.faults = [Fault(at: 1_500 * ms, kind: .isolate, target: .leader, duration: 60_000 * ms)]
        let result = try Run.run(schedule, keepsTrace: true, keepsRequests: true)
        #expect(result.isFine, "\(result.violations)")
        let outcomes = try RuleOutcomes(of: result.requests, in: schedule)
        #expect(outcomes.rows.map { $0.overLimit > 0 } == [false, false, true, true], "\(outcomes.text)")
        // The slots are given back when the load ends.
        let end: Int64 = try #require(result.service).start + schedule.faultTime
        #expect(result.requests.count { $0.rule == "jobs" && $0.outcome == .admitted && $0.heard < end } == 2)
        #expect(outcomes.text.contains(#/\nstrict +4 .*\n  plan pro +4 /#), "\(outcomes.text)")
        let story: String = FaultStory(result, outcomes).text
        let effects = try #require(story.firstMatch(of: #/(?s)\(the leader\) is cut off from the others for 3.5 s.*/#))
            .0
        for words in [
            "is elected leader", "keys move to new owners", "Callers of open see", "late answer",
            "excess admission",
        ] {
            #expect(effects.contains(words), "\(story)")
        }
    }
}
