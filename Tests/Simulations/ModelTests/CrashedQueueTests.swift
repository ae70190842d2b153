import MillraceClusterState
import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns
@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// Tokens that come back to a key with a queue after its owner has crashed. One token takes 100 seconds.
struct CrashedQueueTests {
    private let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)
    private let owner: Int
    private var leaving: Int { (owner + 1) % 3 }
    private var staying: Int { (owner + 2) % 3 }

    init() throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 10))
        rule.delay = 3_600
        run.call(.put(rule))
        owner = try run.owner()
    }

    private func call(_ cost: Int) -> Model.Call { .acquire([Model.Permit("r", "k", cost: cost)]) }

    /// When a new call's turn comes, in hundreds of seconds from now.
    @discardableResult
    private func turn(_ cost: Int, at node: Int) -> Int? {
        run.take(cost, at: node).dueIn.map { Int(($0 / 100).rounded()) }
    }

    private func cancel() {
        run.perform(.wait(seconds: 20))
        run.call(.commit(id: 1, actual: 0))
    }

    /// The turn is due in 1,000 seconds. A second one at that time would double the burst.
    @Test(arguments: ["none", "quiet", "at once", "twice", "after a restart"])
    func aReservationDoesNotFreeThePlaceOfATurn(crash: String) throws {
        run.call(.reserve(id: 1, Model.Permit("r", "k", cost: 10), life: 3_600))
        run.perform(
            crash == "at once" ? .crashAfter(call(10), node: staying, killed: [owner]) : .call(call(10), node: staying))
        if crash == "after a restart" { run.perform(.restart([owner])) }
        for _ in 0..<(["none": 0, "at once": 0, "twice": 2][crash] ?? 1) { run.perform(.crash([try run.owner()])) }
        cancel()
        #expect(try #require(turn(10, at: staying)) >= 19 && run.disagreement == nil)
    }

    @Test func aRestComesBackIfAllTurnsWereGivenUpJustBefore() {
        run.call(.reserve(id: 1, Model.Permit("r", "k", cost: 10), life: 3_600))
        for cost in [5, 2] { turn(cost, at: leaving) }
        run.perform(.hangUp(node: leaving))
        run.perform(.crash([owner]))
        cancel()
        #expect(turn(9, at: staying) == 0 && run.disagreement == nil)
    }

    @Test(arguments: [1, 2]) func turnsStayUsed(crashes: Int) throws {
        #expect(
            [turn(10, at: staying), turn(10, at: staying), turn(5, at: leaving), turn(5, at: leaving)] == [
                0, 10, 15, 20,
            ])
        for _ in 0..<crashes { run.perform(.crash([owner])) }
        run.perform(.hangUp(node: leaving))
        #expect(turn(10, at: staying) == 30 && run.disagreement == nil)
    }

    /// The bound under the larger burst covers the turn already, so the log must hear of the queue by itself.
    @Test func theLogKnowsAQueueThatBeginsWithinAnEarlierBound() throws {
        var rule = Model.Rule("r", rate: Model.Rate(100, per: 1, burst: 100_000))
        rule.delay = 3_600
        run.call(.put(rule))
        run.take(100_000)
        rule.rate = Model.Rate(100, per: 1, burst: 50_000)
        run.call(.put(rule))
        #expect(run.take(1).dueIn ?? 0 > 400)
        let bucket = try #require(run.cluster.bucket(owner, rule: "r", key: "k"))
        #expect(run.cluster.nodes[owner].process!.runtime.replica.state[bucket.range].queues.all.count == 1)
    }

    /// Its node repeats the refund after its restart, to an owner that has only the log.
    @Test func aTurnComesBackOnce() throws {
        #expect([turn(10, at: staying), turn(5, at: leaving)] == [0, 5])
        run.perform(.hangUp(node: leaving))
        run.call(.charge(Model.Permit("r", "k", cost: 5)))
        run.perform(.crash([owner, leaving]))
        #expect(turn(5, at: staying) == 10 && run.disagreement == nil)
    }

    @Test func aResetEndsTheQueueInTheLog() {
        #expect([turn(10, at: staying), turn(5, at: leaving)] == [0, 5])
        run.change(.reset)
        turn(10, at: staying)
        run.perform(.crash([owner]))
        run.perform(.hangUp(node: leaving))
        #expect(turn(5, at: staying) == 5 && run.disagreement == nil)
    }
}
