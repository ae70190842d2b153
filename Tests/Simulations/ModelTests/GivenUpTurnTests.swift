import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import TestSupport
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Requests that wait for their turn at a node that stops, or whose callers disconnect.
struct GivenUpTurnTests {
    private let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)

    /// One token in 100 seconds.
    private func put(burst: Int, per seconds: Int = 100, at home: Home = .owners) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: seconds, burst: burst))
        rule.delay = 3_600
        run.call(.put(rule.counted(by: home)))
    }

    /// Asks at each of the nodes. Returns when the turns come, in hundreds of seconds.
    @discardableResult
    private func turns(at nodes: [Int], id: String? = nil) throws -> [Int] {
        try nodes.map { node in
            let bucket = try #require(run.cluster.bucket(node, rule: "r", key: "k"))
            let call = Call(taking: 1, from: bucket, key: Array("k".utf8)).idempotent(by: id.flatMap { .init($0) })
            let decision = run.cluster.answers(to: [call], at: node)[0].decision
            #expect(decision.isAllowed)
            return Int((Double(decision.dueIn) / 1e11).rounded())
        }
    }

    @Test(.slow, arguments: [0, 1, 2])
    func laterRequestsGetTheTurnsThatWereGivenUp(stopping: Int) throws {
        put(burst: 2)
        let (other, third) = ((stopping + 1) % 3, (stopping + 2) % 3)
        try turns(at: [other])
        #expect(try turns(at: [other, stopping, stopping, other, stopping, other, stopping]) == Array(0...6))
        // The key changes owners while they wait.
        run.perform(.restart([third]))
        run.perform(.restart([stopping]))
        #expect(try turns(at: [third, third, other, third, other]) == [1, 2, 4, 6, 7])
    }

    @Test func aTurnWhoseUsageWasReplacedKeepsNoOtherOnTheBill() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 60, burst: 20), quotas: monthly(100))
        rule.plans["b"] = Model.Plan(quotas: monthly(50))
        rule.delay = 3_600
        run.call(.put(rule))
        for cost in [20, 10] { run.take(cost) }
        run.change(.used(0, per: nil))
        run.take(5, at: 1)
        run.change(.newWindow)
        for plan in ["b", nil] { run.take(1, plan: plan) }
        run.perform(.hangUp(node: 1))
        #expect(run.look()?.quotas[0].previousUsed == 0 && run.disagreement == nil)
    }

    @Test func aPromptRepeatGetsItsTurnFromTheOwnerThatStops() throws {
        put(burst: 1, per: 3)
        let (owner, call) = (try run.owner(), Model.Call.acquire([Model.Permit("r", "k")]))
        let other = (owner + 1) % 3
        try turns(at: [other, owner, other])
        for node in run.cluster.nodes { node.stall = 20_000_000 }
        run.cluster.stop([owner])
        run.cluster.run(for: 350_000_000)
        #expect((2...3).contains(try #require(run.answers(to: call, at: other)[0].dueIn)))
    }

    /// No node knows how far the axis has fallen back while all were down.
    @Test func noDeadTurnIsOfferedOnceTheAxisMayHaveFallenBack() throws {
        put(burst: 1)
        try turns(at: [1, 0, 1])
        // These keep their turns, as an embedded client does.
        for node in [1, 2] { run.cluster.act(node) { runtime, _ in runtime.drain() } }
        run.cluster.stop([0])
        run.cluster.run(for: 1_000_000_000)
        for node in run.cluster.living { run.cluster.crash(node, parts: 3) }
        run.perform(.restart([0, 1, 2]))
        #expect(try turns(at: [1]) == [3])
    }

    /// The next owner cannot know that a caller waits behind them, and would hand out that one's turn again.
    @Test func turnsFromBeforeACrashGoToNobodyElse() throws {
        put(burst: 1)
        let (owner, call) = (try run.owner(), Model.Call.acquire([Model.Permit("r", "k")]))
        let (leaving, staying) = ((owner + 1) % 3, (owner + 2) % 3)
        for node in [staying, leaving, leaving, staying] { run.perform(.call(call, node: node)) }
        run.perform(.crash([owner]))
        run.perform(.hangUp(node: leaving))
        let due = try #require(run.perform(.call(call, node: owner)).first?.dueIn)
        #expect((due / 100).rounded() == 4 && run.disagreement == nil)
    }

    /// Of the turns up to 3,500 s, the last but one is given up. The next call gets it.
    @Test(arguments: [(20, 3_600), (2_800, 900)])
    func inTheLogATurnThatIsGivenUpAfterAFollowersCrashGoesToTheNextCall(pause: Double, delay: Double) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 500, burst: 1), blockFor: 86_400)
        rule.delay = 3_600
        let run = ModelRun(rule)
        let (follower, call) = (
            (try #require(run.cluster.leader) + 1) % 3, Model.Call.acquire([Model.Permit("r", "k")])
        )
        for i in 0..<8 { run.perform(.call(call, node: (follower + (i == 6 ? 1 : 2)) % 3)) }
        for step: ScriptStep in [.crash([follower]), .wait(seconds: pause), .hangUp(node: (follower + 1) % 3)] {
            run.perform(step)
        }
        rule.delay = delay
        run.call(.put(rule))
        let answer = try #require(run.perform(.call(call, node: follower)).first)
        #expect(answer.status == .ok && run.disagreement == nil)
    }

    /// Two of the four tokens are given up, and each then takes 300 seconds.
    @Test(arguments: Home.allCases) func turnsComeBackAfterTheRateHasChanged(home: Home) throws {
        put(burst: 1, at: home)
        try turns(at: [1, 1, 0, 0])
        put(burst: 1, per: 300, at: home)
        run.perform(.restart([0]))
        #expect(try turns(at: [1]) == [6])
    }

    @Test(arguments: Home.allCases) func aFasterRateDrainsNoTurnAndItsDeadTurnsGoToNobody(home: Home) throws {
        put(burst: 1, at: home)
        try turns(at: [1, 0, 0])
        put(burst: 1, per: 1, at: home)
        run.perform(.wait(seconds: 10))
        put(burst: 1, at: home)
        #expect(try turns(at: [1]) == [3])
        run.perform(.restart([0]))
        #expect(try turns(at: [1]) == [4])
    }

    @Test func aTurnFromBeforeAResetFreesNothing() throws {
        put(burst: 1)
        try turns(at: [1, 0, 0])
        _ = run.answers(to: .key(rule: "r", key: "k", .reset), at: 1)
        #expect(try turns(at: [1, 1, 1, 1]) == [0, 1, 2, 3])
        run.perform(.restart([0]))
        #expect(try turns(at: [1]) == [4])
    }

    @Test func theRepeatOfACallGetsItsTurnAndNoEarlierOne() throws {
        put(burst: 1)
        try turns(at: [1, 1])
        func turn(at node: Int) throws -> Int64 {
            let bucket = try #require(run.cluster.bucket(node, rule: "r", key: "k"))
            let call = Call(taking: 1, from: bucket, key: Array("k".utf8)).idempotent(by: IdempotencyKey("a"))
            return run.cluster.answers(to: [call], at: node)[0].decision.dueIn / 10_000_000_000
        }
        #expect(try [turn(at: 0), turn(at: 1)] == [19, 19])
        run.perform(.restart([0]))
        run.perform(.wait(seconds: 50))
        #expect(try turn(at: 2) == 14)
        #expect(try turns(at: [1]) == [2])
    }

    @Test(.slow, arguments: [[0], [1, 0], [0, 1, 1]])
    func aCallWithAnIdIsNeverUndone(nodes: [Int]) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100), quotas: monthly(10))
        rule.delay = 3_600
        run.call(.put(rule))
        func used() -> Int? { run.answers(to: .key(rule: "r", key: "k", .look), at: 2)[0].state?.quotas[0].used }
        try turns(at: [2])
        #expect(try turns(at: nodes, id: "a") == nodes.map { _ in 1 })
        for node in Set(nodes).sorted() { run.perform(.restart([node])) }
        #expect(try turns(at: [2]) + turns(at: [2], id: "a") == [2, 1] && used() == 3)
    }

    /// One call passes, and the other one waits for ten minutes or more.
    @discardableResult
    private func queue(_ quotas: [Model.Quota], hasID: Bool = false, per seconds: Int = 600, at node: Int = 0)
        -> Model.Call
    {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: seconds), quotas: quotas)
        (rule.delay, rule.rememberIdsFor) = (3_600, 7_200)
        run.call(.put(rule))
        let plain = Model.Call.acquire([Model.Permit("r", "k")])
        let call: Model.Call = hasID ? .once(id: "a", plain) : plain
        for asked in [plain, call] { run.perform(.call(asked, node: node)) }
        return call
    }

    private func usage() -> [Int] { run.look()?.quotas.flatMap { [$0.previousUsed, $0.used] } ?? [] }

    @Test(.slow) func onlyAFinalWindowKeepsATurn() throws {
        let call = queue([Model.Quota(10, per: .calendar(.minute))] + monthly(10))
        run.perform(.wait(seconds: 95 - run.now.truncatingRemainder(dividingBy: 60)))
        for node in [0, 1] {
            run.perform(.restart([node]))
            #expect(usage() == [2, 0, 0, 1])
            #expect(!run.perform(.call(call, node: node + 1))[0].isReplayed)
            #expect(usage() == [2, 1, 0, 2])
        }
        #expect(run.disagreement == nil)
    }

    @Test func aDaysBillTakesBackTheLongestWait() {
        run.perform(.wait(seconds: 86_390 - run.now.truncatingRemainder(dividingBy: 86_400)))
        queue([Model.Quota(10, per: .calendar(.day))], per: 3_600)
        run.perform(.wait(seconds: 3_580))
        run.perform(.restart([0]))
        #expect(usage() == [1, 0] && run.disagreement == nil)
    }

    @Test(.slow, arguments: [false, true], [0, 1, 2]) func theLastNodeToStopGivesUpLater(hasID: Bool, last: Int) throws
    {
        queue(monthly(10), hasID: hasID, at: last)
        run.perform(.shutDown(last: last))
        #expect(usage() == [0, hasID ? 2 : 1] && run.disagreement == nil)
        #expect(try turns(at: [1]) == [hasID ? 12 : 6])
    }

    @Test(.slow, arguments: [0, 1, 2]) func aTurnThatPassesWhileAllAreDownComesBack(last: Int) throws {
        put(burst: 1)
        try turns(at: [last])
        run.perform(.wait(seconds: 80))
        try turns(at: [last])
        for node in [(last + 1) % 3, (last + 2) % 3, last] {
            run.stop([node])
            run.waitUntilStopped([node])
        }
        run.cluster.run(for: 30_000_000_000)
        run.start([0, 1, 2], afterCrash: false)
        #expect(run.look()?.rateRemaining == 1)
        #expect(try turns(at: [0, 0]) == [0, 1])
    }

    @Test(arguments: [false, true]) func onlyACallWithoutAnIdLeavesItsTurnWhenItDisconnects(hasID: Bool) throws {
        queue(monthly(10), hasID: hasID)
        run.perform(.hangUp(node: 0))
        #expect(usage() == [0, hasID ? 2 : 1] && run.disagreement == nil)
        #expect(try turns(at: [1]) == [hasID ? 12 : 6])
    }

    @Test func aShortWaitIsNotBilledIfItsCallerDisconnects() throws {
        var rule = Model.Rule("r", rate: Model.Rate(4, per: 1, burst: 1), quotas: monthly(10))
        rule.delay = 5
        run.call(.put(rule))
        let call = Model.Call.acquire([Model.Permit("r", "k")])
        for _ in 0..<2 { _ = run.answers(to: call, at: 0) }
        let decision = try #require(run.turns.last).decision
        run.cluster.act(0) { runtime, _ in runtime.abandon(turns: [decision.turnNumber]) }
        run.cluster.run(for: 100_000_000)
        let state = run.answers(to: .key(rule: "r", key: "k", .look), at: 1)[0].state
        #expect(decision.dueIn < Decision.shortWait && state?.quotas[0].used == 1)
    }

    @Test func creditsThatPaidForALaterCallStaySpent() {
        queue(monthly(2))
        run.call(.key(rule: "r", key: "k", .credit(5)))
        run.perform(.call(.acquire([Model.Permit("r", "k")]), node: 1))
        #expect(run.look()?.credits == 4)
        run.perform(.hangUp(node: 0))
        #expect(run.look()?.credits == 4 && usage() == [0, 2] && run.disagreement == nil)
    }

    @Test(arguments: [[], quota(10, in: hour)]) func aTurnsCreditsOutliveItsPeriodAndAReset(later: [Model.Quota]) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 5), quotas: monthly(9))
        rule.delay = 3_600
        run.call(.put(rule))
        run.change(.credit(30))
        for _ in 0..<2 { run.take(5) }
        run.call(.put(Model.Rule("r", rate: rule.rate, quotas: later)))
        run.change(.reset)
        run.perform(.hangUp(node: 0))
        #expect(run.look()?.credits == 30 && run.disagreement == nil)
    }

    /// Two calls come under the first plan and one under the second. The second call is undone under the third plan.
    @Test(
        arguments: [[nil, nil, "prepaid"], ["prepaid", "pro", "prepaid"], ["pro", "prepaid", "pro"]] as [[String?]])
    func aTurnReturnsWhatItPaidUnderAnyPlan(plans: [String?]) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 600), quotas: monthly(2))
        rule.delay = 3_600
        rule.plans = ["pro": Model.Plan(quotas: monthly(100)), "prepaid": Model.Plan(quotas: monthly(0))]
        run.call(.put(rule))
        run.call(.key(rule: "r", key: "k", .credit(5)))
        for (plan, nodes) in zip(plans, [[2, 0], [1], []]) {
            run.call(.key(rule: "r", key: "k", .plan(plan)))
            for node in nodes { run.perform(.call(.acquire([Model.Permit("r", "k")]), node: node)) }
        }
        run.perform(.hangUp(node: 0))
        #expect(run.look()?.credits == 4 && run.disagreement == nil)
    }

    @Test(arguments: [Model.Change.reset, .used(9, per: nil)]) func aTurnsCreditOutlivesItsWindow(change: Model.Change)
    {
        run.call(.put(Model.Rule("r", quotas: monthly(1))))
        run.call(.key(rule: "r", key: "k", .credit(5)))
        queue(monthly(1))
        run.call(.key(rule: "r", key: "k", change))
        #expect(run.look()?.credits == 4)
        run.perform(.hangUp(node: 0))
        #expect(run.look()?.credits == 5 && run.disagreement == nil)
    }

    /// The calls come together, and leave one by one.
    @Test(arguments: [Model.Change.reset, .used(0, per: nil), .look], [false, true])
    func eachTurnReturnsOnlyItsOwnCredits(change: Model.Change, isReversed: Bool) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100), quotas: monthly(10))
        rule.delay = 3_600
        run.call(.put(rule))
        run.change(.credit(5))
        run.perform(.call(.acquire([Model.Permit("r", "k")]), times: 15))
        #expect(run.change(change).state?.credits == 0 && run.turns.count == 14)
        for turn in isReversed ? run.turns.reversed() : run.turns {
            run.cluster.act(0) { runtime, _ in runtime.abandon(turns: [turn.decision.turnNumber]) }
            run.cluster.run(for: 50_000_000)
        }
        #expect(run.look()?.credits == 5)
    }

    enum Blocking: CaseIterable { case lockOutBeforeTheStop, lockOutAfterIt, operatorAfterIt }

    @Test(.slow, arguments: Blocking.allCases)
    func aLockOutEndsWithTheTurnThatAStoppedNodeHadKept(blocking: Blocking) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 20, burst: 2), quotas: monthly(3))
        (rule.delay, rule.blockFor) = (3_600, 3_600)
        run.call(.put(rule))
        try turns(at: [0, 0])
        try turns(at: [2])
        func take(_ cost: Int = 1) -> Model.Answer {
            run.answers(to: .acquire([Model.Permit("r", "k", cost: cost)]), at: 0)[0]
        }
        if blocking == .lockOutBeforeTheStop { #expect(take(2).blocked == [true]) }
        for node in 0..<3 {
            run.stop([node])
            run.waitUntilStopped([node])
        }
        for node in [0, 1] { run.cluster.start(node) }
        run.cluster.run(for: 25_000_000_000)
        if blocking == .operatorAfterIt {
            _ = run.answers(to: .key(rule: "r", key: "k", .block(seconds: 3_600)), at: 0)
        }
        #expect(take().blocked == [true])
        run.start([2], afterCrash: false)
        run.cluster.run(for: 1_000_000_000)
        #expect(take().status == (blocking == .lockOutAfterIt ? .ok : .refused))
    }

    @Test(.slow) func aLockOutFromBeforeAStopOutlastsItsTurns() throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 600))
        (rule.delay, rule.blockFor) = (700, 3_600)
        run.call(.put(rule))
        run.perform(.wait(seconds: 5))
        for _ in 0..<4 { run.perform(.call(.acquire([Model.Permit("r", "k")]), node: 1)) }
        run.perform(.restart([0, 1, 2]))
        #expect(run.look()?.blockedUntil != nil && run.disagreement == nil)
    }

    @Test(arguments: [1, 3]) func aChargeBehindATurnMovesIntoItsPlace(cost: Int) throws {
        put(burst: 2)
        try turns(at: [1, 1])
        _ = run.answers(to: .acquire([Model.Permit("r", "k")]), at: 0)
        _ = run.answers(to: .charge(Model.Permit("r", "k", cost: cost)), at: 1)
        run.cluster.act(0) { runtime, _ in runtime.abandon(turns: run.turns.map(\.decision.turnNumber)) }
        run.cluster.run(for: 100_000_000)
        #expect(try turns(at: [1]) == [1 + cost])
    }

    @Test func tokensThatALargerBurstHasAdmittedBehindATurnMoveIntoItsPlace() {
        put(burst: 10)
        for cost in [5, 10] { run.take(cost) }
        put(burst: 100)
        run.take(1, at: 1)
        run.perform(.hangUp(node: 0))
        run.perform(.crash([0, 1, 2]))
        #expect(run.look()?.rateRemaining == 94 && run.disagreement == nil)
    }

    @Test func aRepeatWithPermitsWaitsForTheTurn() throws {
        put(burst: 1)
        try turns(at: [0])
        try turns(at: [0], id: "a")
        let bucket = try #require(run.cluster.bucket(1, rule: "r", key: "k"))
        let call = Call(taking: [.init(bucket: bucket, key: Array("k".utf8), cost: 1)]).idempotent(by: .init("a"))
        #expect(run.cluster.answers(to: [call], at: 1)[0].decision.dueIn / 10_000_000_000 == 9)
    }

    @Test func aCallThatItsQuotaRefusesKeepsNoTurn() throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100), quotas: monthly(3))
        rule.delay = 3_600
        run.call(.put(rule))
        try turns(at: [0, 0])
        _ = run.answers(to: .acquire([Model.Permit("r", "k")]), at: 0, times: 6)
        _ = run.answers(to: .key(rule: "r", key: "k", .grant(1)), at: 0)
        #expect(try turns(at: [0]) == [3])
    }

    @Test func callsAtOnceThatTheirQuotaRefusesTakeNothingOfTheRate() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 8), quotas: monthly(6))
        rule.delay = 600
        run.call(.put(rule))
        run.perform(.call(.acquire([Model.Permit("r", "k")]), times: 20))
        #expect(run.look()?.rateRemaining == 2 && run.disagreement == nil)
    }

    @Test func aRestartOfAllNodesLeavesTheRateAndTheQuotaUnused() {
        var rule = Model.Rule("r", rate: Model.Rate(5, per: 600), quotas: monthly(100))
        rule.delay = 3_600
        run.call(.put(rule))
        run.take(3)
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 3)])
        for node in [0, 1] { run.perform(.call(call, node: node)) }
        run.perform(.restart([0, 1, 2]))
        #expect(run.look().map { [$0.rateRemaining, $0.quotas[0].used] } == [2, 3])
        #expect(run.disagreement == nil)
    }

    @Test(arguments: [[], quota(100, in: 365 * day)])
    func aTurnReturnsItsCreditsAfterItsPlanHasLostTheirPeriod(quotas: [Model.Quota]) {
        var rule = Model.Rule("r", rate: Model.Rate(10, per: 60), quotas: quota(50, in: day) + monthly(10))
        rule.delay = 3_600
        let run = ModelRun(rule)
        run.change(.credit(5))
        for cost in [10, 2] { run.take(cost) }
        run.change(.grant(50))
        run.call(.put(Model.Rule("r", rate: rule.rate, quotas: quotas, plans: ["b": Model.Plan(quotas: rule.quotas)])))
        run.perform(.hangUp(node: 0))
        #expect(run.look(plan: "b")?.credits == 5 && run.disagreement == nil)
    }
}
