import MillraceLimiterCore
import MillraceLimiterModel
import MillraceModelRuns
import MillraceSimulator
import TestSupport
import Testing

/// A reservation belongs to the cluster, and brings back what has not drained.
struct ClusterReservationTests {
    @Test func requestsThatHaveWaitedDrainFirst() {
        var rule = Model.Rule("r", rate: Model.Rate(10, per: 600))
        rule.delay = 3_600
        let run = ModelRun(rule)
        for _ in 0..<2 { run.take(10) }
        run.perform(.wait(seconds: 900))
        run.cluster.run(for: 1_100_000_000)
        #expect(run.reserve(5, as: 1) == .ok)
        run.perform(.wait(seconds: 200))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.look()?.rateRemaining == 8 && run.disagreement == nil)
    }

    @Test(arguments: [1, 0])
    func anEarlierPermitDrainsFirst(otherTokensLeft: Int) {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(40, per: 60)), Model.Rule("s", quotas: monthly(1)))
        if otherTokensLeft == 0 { run.call(.acquire([Model.Permit("s", "k")])) }
        run.perform(.hurriedCall(.acquire([Model.Permit("r", "k"), Model.Permit("s", "k")]), node: 1))
        run.perform(.hurriedCall(.reserve(id: 1, Model.Permit("r", "k", cost: 8)), node: 0))
        run.call(.put(Model.Rule("r", rate: Model.Rate(1, per: 300, burst: 100))))
        run.take(20)
        run.perform(.wait(seconds: 150))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.take(90).status == .refused && run.disagreement == nil)
    }

    @Test(arguments: [false, true])
    func tokensThatHaveDrainedDoNotComeBack(restarts: Bool) {
        let run = ModelRun(Model.Rule("r", rate: daily(100)))
        run.reserve(100, as: 1)
        run.call(.put(Model.Rule("r", rate: .init(1_000, per: 1, burst: 100))))
        run.call(.put(Model.Rule("r", rate: daily(100))))
        #expect(run.reserve(100, as: 2) == .ok)
        if restarts { run.perform(.restart([0, 1, 2])) }
        run.call(.commit(id: 1, actual: 0))
        #expect(run.reserve(99, as: 3) == .refused && run.disagreement == nil)
    }

    @Test func theIDOfAnEndBelongsToItsKeyAlsoUnderAShadowRule() {
        var rule = Model.Rule("r", quotas: quota(3, in: day))
        rule.isShadow = true
        let run = ModelRun(rule)
        run.reserve(8, as: 1)
        #expect(run.call(.once(id: "a", .commit(id: 1, actual: 2))).status == .ok)
        #expect(run.call(.once(id: "a", .acquire([Model.Permit("r", "k")]))).status == .neverPasses)
    }

    @Test(arguments: [ScriptStep.restart([0]), .crash([0, 1, 2])])
    func anyNodeEndsItOnce(after fault: ScriptStep) {
        let run = ModelRun(Model.Rule("r", rate: .init(10_000, per: 30 * 86_400), quotas: quota(10_000, in: 30 * day)))
        run.reserve(4_000, as: 1)
        run.perform(fault)
        #expect([1, 2].map { run.call(.commit(id: 1, actual: 10), at: $0).status } == [.ok, .invalid])
        run.perform(.wait(seconds: 20))
        #expect(run.look()?.quotas.first?.used == 10 && run.look()?.rateRemaining == 9_990)
    }

    /// The quota refuses most of the calls.
    @Test func refusedCallsBehindItDoNotMoveIt() {
        let run = ModelRun(Model.Rule("r", rate: daily(500), quotas: monthly(20)))
        run.take(3)
        run.reserve(1, as: 1)
        run.perform(.call(.acquire([Model.Permit("r", "k", cost: 10)]), times: 30))
        run.perform(.wait(seconds: 200))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.look()?.rateRemaining == 488 && run.disagreement == nil)
    }

    @Test func aCleanRestartKeepsItsPlaceBehindOtherTokens() {
        let run = ModelRun(Model.Rule("r", rate: .init(100, per: 1_000)))
        run.take(90)
        run.reserve(10, as: 1)
        run.perform(.wait(seconds: 200))
        run.perform(.restart([0, 1, 2]))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.look()?.rateRemaining == 30)
    }

    /// The log outlives the owners. The last node may go on running, without a majority.
    @Test(.slow, arguments: [[0, 1, 2], [0, 1]], [2, 30])
    func itsRestComesBackAlthoughTheClusterStops(stopping: [Int], milliseconds: Int64) {
        let run = ModelRun(Model.Rule("r", rate: daily(100)))
        run.reserve(80, as: 1)
        run.cluster.stop(stopping)
        run.cluster.run(for: milliseconds * 1_000_000)
        run.cluster.begin([Call(ending: 1, actual: 2)], from: 0, at: 2)
        run.cluster.run(for: 3_000_000_000)
        run.cluster.scriptAnswers = ScriptAnswers()
        for _ in 0..<2 {
            run.perform(.restart(stopping))
            #expect(run.answers(to: .key(rule: "r", key: "k", .look), at: 0)[0].state?.rateRemaining == 98)
        }
    }

    @Test func itsRestComesBackUnderAnotherRate() {
        let run = ModelRun(Model.Rule("r", rate: daily(10_000)))
        run.reserve(9_000, as: 1)
        run.call(.put(Model.Rule("r", rate: daily(10_001))))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.take(10_001).status == .ok)
    }

    @Test(arguments: [ScriptStep.restart([0, 1, 2]), .crash([0, 1, 2])])
    func returnedTokensStayReturned(after fault: ScriptStep) {
        let run = ModelRun(Model.Rule("r", rate: daily(1_000)), Model.Rule("s", rate: daily(1_000)))
        run.reserve(900, as: 1)
        run.call(.acquire([Model.Permit("r", "k"), Model.Permit("s", "k")]), at: 1)
        run.call(.commit(id: 1, actual: 0))
        #expect(run.look()?.rateRemaining == 999)
        run.perform(fault)
        #expect(run.look()?.rateRemaining == 999)
    }

    @Test(arguments: [false, true], 0..<3)
    func aCrashRightAfterItsEndDoesNotUndoThat(isExact: Bool, node: Int) {
        var rule = Model.Rule("r", rate: daily(50))
        rule.otherFields = isExact ? ["exact: true"] : []
        let run = ModelRun(rule)
        run.reserve(20, as: 1)
        run.cluster.run(for: 6_000_000_000)
        #expect(run.perform(.crashAfter(.commit(id: 1, actual: 1), node: node, killed: [0, 1, 2]))[0].status == .ok)
        #expect(run.answers(to: .key(rule: "r", key: "k", .look), at: 0)[0].state?.rateRemaining == 49)
    }

    @Test(arguments: 0..<3)
    func aCrashRightAfterANegativeQuantityDoesNotUndoThat(node: Int) {
        let run = ModelRun()
        func throttle(_ cost: Int) -> Model.Call { .throttle(key: "k", daily(50), cost: cost) }
        #expect(run.call(throttle(20), at: node).status == .ok)
        run.cluster.run(for: 6_000_000_000)
        #expect(run.perform(.crashAfter(throttle(-19), node: node, killed: [0, 1, 2]))[0].status == .ok)
        #expect([48, 2].map { run.call(throttle($0), at: node).status } == [.ok, .refused])
    }

    @Test(arguments: [Model.Permit("r", "k", cost: 30), Model.Permit("s", "k", cost: 2)], 0..<3)
    func aCrashRightAfterARefusalDoesNotCostItsTokens(second: Model.Permit, node: Int) {
        let run = ModelRun(Model.Rule("r", rate: daily(50)), Model.Rule("s", rate: daily(2)))
        run.call(.acquire(["r", "s"].map { Model.Permit($0, "k") }))
        run.cluster.run(for: 6_000_000_000)
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 20), second])
        #expect(run.perform(.crashAfter(call, node: node, killed: [0, 1, 2]))[0].status == .refused)
        #expect(run.look()?.rateRemaining == 49)
    }

    @Test func itsRestGoesToTheWindowThatItWasTakenFrom() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.minute))]))
        run.reserve(60, as: 1)
        run.perform(.wait(seconds: 60))
        run.take(70)
        run.call(.commit(id: 1, actual: 5))
        #expect(run.look()?.quotas.map { [$0.used, $0.previousUsed] } == [[70, 5]])
    }

    /// Its bill must be final while it can still be exported.
    @Test(arguments: [(65, 10), (85, 40)]) func aShortWindowWaitsHalfAPeriodForItsRest(seconds: Double, billed: Int) {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.minute))]))
        run.reserve(40, as: 1)
        run.perform(.wait(seconds: seconds))
        run.call(.commit(id: 1, actual: 10))
        #expect(run.look()?.quotas.map(\.previousUsed) == [billed] && run.disagreement == nil)
    }

    @Test func aResetWhileItsRuleHasNoRateLeavesItsRestToTheRate() {
        let run = ModelRun(Model.Rule("r", rate: daily(40)))
        run.reserve(30, as: 1)
        run.call(.put(Model.Rule("r", quotas: monthly(100))))
        run.change(.reset)
        run.call(.put(Model.Rule("r", rate: daily(40))))
        run.call(.commit(id: 1, actual: 10))
        #expect(run.look()?.rateRemaining == 30 && run.disagreement == nil)
    }

    @Test func aResetLeavesItsRestToTheWindowBefore() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.minute))]))
        run.reserve(80, as: 1)
        run.perform(.wait(seconds: 60))
        run.reserve(30, as: 2)
        run.change(.reset)
        run.take(40)
        for id in [1, 2] { run.call(.commit(id: id, actual: 10)) }
        #expect(run.look()?.quotas.map { [$0.used, $0.previousUsed] } == [[40, 10]] && run.disagreement == nil)
    }
}
