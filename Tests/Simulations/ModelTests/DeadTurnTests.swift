import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import TestSupport
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// A key has used its burst of five. Calls for one, two and one tokens wait for 100, 300 and 400 seconds, and the
/// second one disconnects.
struct DeadTurnTests {
    private let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)

    private func queue(at home: Home) {
        put(delay: 3_600, at: home)
        for (cost, node) in [(5, 0), (1, 0), (2, 1), (1, 2)] { run.take(cost, at: node) }
        run.perform(.hangUp(node: 1))
    }

    private func put(delay: Double, burst: Int = 5, at home: Home) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: burst))
        rule.delay = delay
        run.call(.put(rule.counted(by: home)))
    }

    /// When a new call's turn comes, in hundreds of seconds from now.
    private func turn(_ cost: Int = 1, at node: Int = 0) -> Int? {
        let answer = run.take(cost, at: node)
        return answer.status == .ok ? answer.dueIn.map { Int(($0 / 100).rounded()) } : nil
    }

    @Test(arguments: [(1, 0), (2, 0), (1, ScriptStep.client), (2, ScriptStep.client)], Home.allCases)
    func theNextCallGetsItUnchangedAndTheOneAfterItQueuesUp(call: (cost: Int, node: Int), home: Home) {
        queue(at: home)
        #expect([turn(call.cost, at: call.node), turn(at: call.node)] == [3, 5] && run.disagreement == nil)
    }

    @Test(arguments: Home.allCases) func aLargerCallQueuesUpAndLeavesItToTheNext(home: Home) {
        queue(at: home)
        #expect([turn(3), turn()] == [7, 3] && run.disagreement == nil)
    }

    @Test(arguments: [(250, nil), (350, 3)] as [(Double, Int?)], Home.allCases)
    func aCallGetsItOnlyIfItMayWaitThatLong(call: (delay: Double, turn: Int?), home: Home) {
        queue(at: home)
        put(delay: call.delay, at: home)
        #expect([turn(), turn()] == [call.turn, nil] && run.disagreement == nil)
    }

    @Test(arguments: Home.allCases) func itsTokensStayUsedIfNobodyTakesIt(home: Home) {
        queue(at: home)
        run.perform(.wait(seconds: 320))
        #expect(turn() == 2 && run.disagreement == nil)
    }

    @Test(arguments: [false, true], Home.allCases)
    func itComesBackWithTheLastTurnBehindIt(wasTakenAgain: Bool, home: Home) {
        queue(at: home)
        if wasTakenAgain { #expect(turn(at: 2) == 3) }
        run.perform(.hangUp(node: 2))
        #expect(turn(3) == 4 && run.disagreement == nil)
    }

    /// The new caller would work out another time from the same place.
    @Test(arguments: Home.allCases) func nobodyGetsItUnderAnotherBurst(home: Home) {
        queue(at: home)
        put(delay: 3_600, burst: 4, at: home)
        #expect(turn() == 6 && run.disagreement == nil)
    }

    @Test func theNextOwnerOffersItAfterAHandoverButNotAfterACrash() throws {
        queue(at: .owners)
        let owner = try run.owner()
        for node in 0..<3 { run.perform(.hangUp(node: node)) }
        #expect([1, 2, 1].map { turn(at: (owner + $0) % 3) } == [1, 2, 3])
        run.perform(.hangUp(node: (owner + 2) % 3))
        run.perform(.restart([owner]))
        #expect(turn(at: (owner + 2) % 3) == 2)
        run.perform(.hangUp(node: (owner + 2) % 3))
        run.perform(.crash([0, 1, 2]))
        #expect(turn() == 4 && run.disagreement == nil)
    }

    /// Under a new leader, it could come too late.
    @Test(arguments: [false, true]) func theLogOffersItAfterACrashUnlessTheLeaderHasChanged(killsLeader: Bool) throws {
        queue(at: .log)
        run.perform(.crash([(try #require(run.cluster.leader) + (killsLeader ? 0 : 1)) % 3]))
        #expect(turn() == (killsLeader ? 5 : 3) && run.disagreement == nil)
    }

    @Test(arguments: [(0, 6), (220, 1)] as [(Double, Int)], [false, true])
    func aRestComesBackOnlyIfNoTurnWaits(timing: (pause: Double, turn: Int), changesOwner: Bool) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5))
        rule.delay = 3_600
        let run = ModelRun(rule)
        run.reserve(5, as: 1)
        run.take(2, at: (try run.owner() + 1) % 3)
        if changesOwner { run.perform(.restart([try run.owner()])) }
        run.perform(.wait(seconds: timing.pause))
        run.call(.commit(id: 1, actual: 0))
        #expect(run.take(4).dueIn.map { Int(($0 / 100).rounded()) } == timing.turn && run.disagreement == nil)
    }

    /// Each of twenty callers may wait for five seconds, hangs up after one, and asks again at once.
    @Test(.slow, arguments: [5, 10], Home.allCases)
    func impatientCallersGetNineTenthsOfTheRate(rate: Int, home: Home) throws {
        run.call(.put(Model.Rule("r", rate: Model.Rate(rate, per: 1, burst: 1)).counted(by: home)))
        let bucket = try #require(run.cluster.bucket(0, rule: "r", key: "k"))
        let call = Call(taking: 1, from: bucket, key: Array("k".utf8), within: 5 * ModelRun.second)
        let (cluster, second, start) = (run.cluster, ModelRun.second, run.cluster.time)
        var callers: [(since: Int64, decision: Decision?)?] = Array(repeating: nil, count: 20)
        var served = 0
        while cluster.time < start + 20 * second {
            for i in callers.indices where cluster.time >= start + Int64(i) * second / 20 {
                if let decided = cluster.scriptAnswers?.decided.removeValue(forKey: i) {
                    callers[i]?.decision = decided.decision
                }
                if let (since, decision) = callers[i] {
                    guard let decision, cluster.time - since >= min(decision.dueIn, second) else { continue }
                    if decision.isAllowed, decision.dueIn <= second { served += 1 }
                    if decision.dueIn > second {
                        cluster.act(i % 3) { runtime, _ in runtime.abandon(turns: [decision.turnNumber]) }
                    }
                }
                callers[i] = (cluster.time, nil)
                cluster.begin([call], from: i, at: i % 3)
            }
            cluster.run(for: second / 100)
        }
        #expect((18 * rate...20 * rate + 1).contains(served))
    }

    /// The first call is due at once, and the others overtake it while it waits for the log.
    @Test(arguments: UInt64(2)...3) func aCallThatMayWaitIsNotRefusedAfterATripToTheLog(seed: UInt64) {
        var rule = Model.Rule("s", rate: Model.Rate(1, per: 60, burst: 10))
        rule.delay = 3_600
        let run = ModelRun(seed: seed)
        run.call(.put(rule))
        for (cost, node) in [(10, 0), (3, 1), (1, 1), (2, 1), (3, 1), (2, 0)] {
            run.call(.acquire([Model.Permit("s", "queue", cost: cost)]), at: node)
        }
        run.perform(.restart([1]))
        run.perform(.wait(seconds: 200))
        let answers = run.perform(.call(.acquire([Model.Permit("s", "queue")]), node: 1, times: 3))
        #expect(answers.allSatisfy { $0.status == .ok } && run.disagreement == nil)
    }
}
