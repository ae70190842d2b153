import MillraceLimiterCore
import MillraceLimiterModel
import MillraceModelRuns
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// Tokens that a node has borrowed are back within two seconds, so they cause no longer wait.
struct BorrowedTokenTests {
    @Test(arguments: [0, 1])
    func theyMakeNoTurnLate(node: Int) {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 90, burst: 100))
        rule.delay = 600
        let run = ModelRun(rule)
        run.perform(.hurriedCall(.acquire([Model.Permit("r", "k")]), node: 0, times: 15))
        #expect(run.take(85, at: node).dueIn == 0)
    }

    @Test func theyGoBackBeforeTheirNodeAsksForATurn() throws {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 90, burst: 100)))
        run.perform(.hurriedCall(.acquire([Model.Permit("r", "k")]), node: 0, times: 15))
        let bucket = try #require(run.cluster.bucket(0, rule: "r", key: "k"))
        let call = Call(taking: 85, from: bucket, key: Array("k".utf8), within: 600_000_000_000)
        let decision = run.cluster.answers(to: [call], at: 0)[0].decision
        #expect(decision.isAllowed && decision.dueIn == 0)
    }

    private func permit(_ cost: Int, of rule: String = "r") -> Model.Permit { Model.Permit(rule, "k", cost: cost) }

    /// A node has taken 22 of 100 tokens, and holds some more.
    private func runWithLoan(quotas: [Model.Quota] = [], at node: Int = 0) -> ModelRun {
        let run = ModelRun(Model.Rule("r", rate: daily(100), quotas: quotas), Model.Rule("s", quotas: quota(1, in: 30)))
        run.take(0)
        run.perform(.hurriedCall(.acquire([permit(1)]), node: node, times: 22))
        return run
    }

    /// The quota's window ends in ten minutes, but the rate lacks two tokens of 864 s.
    @Test func aNodesOwnLoanShortensNoWaitForTheRate() {
        let answer = runWithLoan(quotas: quota(100, in: 600)).answers(to: .acquire([permit(80)]), at: 0)[0]
        #expect(answer.status == .refused && abs(answer.retryAfter - 1_728) < 3)
    }

    @Test(arguments: [[], monthly(1_000)])
    func aNodesOwnLoanRefusesNobody(quotas: [Model.Quota]) {
        #expect(runWithLoan(quotas: quotas).answers(to: .acquire([permit(78)]), at: 0)[0].status == .ok)
    }

    @Test(
        .slow,
        arguments: [(daily(100), []), (nil, monthly(100)), (daily(100), monthly(100))] as [(Model.Rate?, [Model.Quota])]
    )
    func loansThatWereSpentShortenNoWait(rate: Model.Rate?, quotas: [Model.Quota]) {
        let run = ModelRun(Model.Rule("r", rate: rate, quotas: quotas))
        let answers = run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 103))
        #expect(answers.count { $0.status == .ok } == 100)
        #expect(answers.suffix(3).allSatisfy { $0.retryAfter > (quotas.isEmpty ? 860 : 8 * day) })
        #expect(run.disagreement == nil)
    }

    @Test(arguments: [(5, 5), (9, 1)])
    func twoCallsBorrowNothing(first: Int, second: Int) {
        let run = ModelRun(Model.Rule("r", rate: .init(10, per: 1, burst: 100)))
        run.take(25, at: 2)
        run.perform(.hurriedCall(.acquire([permit(first)]), node: 1))
        run.take(second, at: 1)
        run.perform(.wait(seconds: 1))
        #expect(run.look()?.rateRemaining == 98 && run.disagreement == nil)
    }

    /// The last call is refused by its rate, and is the one that makes its key busy.
    @Test func aLoanOpensNoWindow() {
        let run = ModelRun(Model.Rule("r", rate: .init(40, per: 86_400, burst: 9), quotas: quota(500, in: 30)))
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 15))
        let rule = Model.Rule("r", rate: .init(40, per: 86_400, burst: 9), quotas: monthly(500))
        run.perform(.hurriedCall(.put(rule), node: 0))
        #expect(run.take(1).status == .refused)
        run.change(.startDay(25))
        run.change(.grant(50))
        #expect(run.disagreement == nil)
    }

    @Test(arguments: 0..<2)
    func aQuotaThatLacksMoreThanIsBorrowedNamesItsEnd(node: Int) {
        let run = ModelRun(Model.Rule("r", quotas: monthly(1_000)))
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 120))
        #expect(run.answers(to: .acquire([permit(990)]), at: node)[0].retryAfter > 8 * day)
        let fitting = run.answers(to: .acquire([permit(880)]), at: node)[0]
        #expect(node == 0 ? fitting.status == .ok : fitting.status == .refused && fitting.retryAfter < 1)
    }

    @Test(arguments: 0..<3)
    func oneCallWithTwoPermitsBorrowsNothing(node: Int) {
        let run = ModelRun(Model.Rule("r", rate: daily(100)), Model.Rule("s", quotas: monthly(40)))
        run.take(0, at: node)
        run.perform(.hurriedCall(.acquire([permit(25), permit(8, of: "s")]), node: node))
        #expect(run.answers(to: .key(rule: "r", key: "k", .look), at: 0)[0].state?.rateRemaining == 75)
    }

    /// The first node has got less than it wanted, so a token is closed to the second.
    @Test(arguments: 0..<3)
    func anotherNodesLoanAndShareCauseNoLongWait(node: Int) {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(20, per: 60)))
        for caller in [node, (node + 1) % 3] {
            let answers = run.perform(.hurriedCall(.acquire([permit(1)]), node: caller, times: 12))
            #expect(answers.allSatisfy { $0.retryAfter < 2 })
        }
    }

    @Test func aSlowerRateCountsAllThatLongAllowancesHaveSpent() {
        var rule = Model.Rule("r", rate: Model.Rate(100, per: 60))
        rule.plans["b"] = Model.Plan()
        rule.plans["b"]!.rate = Model.Rate(100, per: 86_400, burst: 3)
        let run = ModelRun(rule)
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 22))
        run.change(.plan("b"))
        // Less than one of the 22 tokens has drained at the old rate.
        #expect((20 * 864...21 * 864).contains(run.take(2).retryAfter))
    }

    @Test func aSlowerRateForgivesNothingOnceTheBucketHasBeenFull() {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(100, per: 10)))
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 15))
        run.cluster.run(for: 2_100_000_000)
        run.perform(.hurriedCall(.acquire([permit(60)]), node: 1))
        run.call(.put(Model.Rule("r", rate: Model.Rate(100, per: 86_400, burst: 3))))
        #expect(run.take(3).retryAfter > 58 * 864)
    }

    /// A fast rate, whose plan `b` is slow. Each node has had calls, and holds an allowance of about 100 tokens.
    private func runWithShortLoans(after steps: [ScriptStep] = []) -> (ModelRun, slow: Model.Rule) {
        var rule = Model.Rule("r", rate: Model.Rate(1_000, per: 1))
        rule.plans["b"] = Model.Plan(rate: daily(200))
        let run = ModelRun(rule)
        for step in steps { run.perform(step) }
        for i in 0..<81 {
            _ = run.answers(to: .acquire([permit(1)]), at: i % 3)
            run.cluster.run(for: 2_000_000)
        }
        rule.rate = daily(200)
        return (run, rule)
    }

    @Test(.slow, arguments: [(0, nil), (1, nil), (2, nil), (0, 0), (0, 1), (0, 2), (1, 1), (2, 1)] as [(Int, Int?)])
    func aSlowerRateCountsOnlyWhatShortAllowancesHaveSpent(way: Int, lastCaller: Int?) throws {
        let ((run, slow), lastCost) = (runWithShortLoans(), lastCaller == nil ? 0 : 50)
        // Part of an allowance expires.
        run.cluster.run(for: 40_000_000)
        if let lastCaller { #expect(run.answers(to: .acquire([permit(50)]), at: lastCaller)[0].status == .ok) }
        let changes: [Model.Call] = [
            .put(slow), .key(rule: "r", key: "k", .plan("b")), .acquire([Model.Permit("r", "k", plan: "b")]),
        ]
        #expect(run.answers(to: changes[way], at: 0)[0].retryAfter < 2)
        #expect(
            run.answers(to: .acquire([Model.Permit("r", "k", cost: 201 - max(lastCost - 10, 0), plan: "b")]), at: 2)[0]
                .status != .ok)
        run.cluster.run(for: 1_400_000_000)
        let look = run.answers(to: .key(rule: "r", key: "k", plan: "b", .look), at: 0)[0]
        // The last calls drain from when the owner hears of them, which takes up to a tick of 10 ms.
        #expect((190 - lastCost...min(200, 210 - lastCost)).contains(try #require(look.state?.rateRemaining)))
    }

    /// Names the slow plan, and returns what is left of it when the allowances have come back.
    private func remainingOfSlowPlan(in run: ModelRun, at node: Int) throws -> Int {
        _ = run.answers(to: .acquire([Model.Permit("r", "k", plan: "b")]), at: node)
        run.cluster.run(for: 1_400_000_000)
        let look = run.answers(to: .key(rule: "r", key: "k", plan: "b", .look), at: node)[0]
        return try #require(look.state?.rateRemaining)
    }

    private func owner(in run: ModelRun) -> Int? {
        let (name, key) = (Array("r".utf8), Array("k".utf8))
        let process = run.cluster.nodes[run.cluster.living[0]].process!
        let range = process.directory!.bucket(rule: name.span.bytes, key: key.span.bytes)!.range
        return run.cluster.living.first { run.cluster.nodes[$0].process!.runtime.served & range.bit != 0 }
    }

    /// A call spends 50 tokens of an allowance: before the release, while nobody serves the key, or after that.
    @Test(.slow, arguments: 0..<3, 1..<3)
    func aHandoverPassesOnWhatShortAllowancesHaveSpent(phase: Int, distance: Int) throws {
        let (run, _) = runWithShortLoans()
        let old = try #require(owner(in: run))
        let caller = (old + distance) % 3
        var spentAt = Int64(0)
        run.cluster.stop([old])
        let phases: [(Int?) -> Bool] = [{ _ in true }, { $0 != old }, { $0 != nil }]
        for (step, isReached) in phases.enumerated() {
            #expect(run.cluster.run(atMost: 100_000_000) { _ in isReached(owner(in: run)) })
            guard step == phase else { continue }
            spentAt = run.cluster.time
            #expect(run.answers(to: .acquire([permit(50)]), at: caller)[0].status == .ok)
        }
        let drained = Int((run.cluster.time - spentAt) / 1_000_000)
        #expect(drained < 45)
        #expect((139...153 + drained).contains(try remainingOfSlowPlan(in: run, at: caller)))
    }

    @Test func shortAllowancesAreKnownAgainOnceTheCostOfACrashHasDrained() throws {
        let (run, _) = runWithShortLoans(after: [.crash([0, 1, 2]), .wait(seconds: 2)])
        #expect((190...200).contains(try remainingOfSlowPlan(in: run, at: 0)))
    }

    @Test(.slow, arguments: [0, 60])
    func tokensGoBackOnlyToThePeriodThatLentThem(callsMeanwhile: Int) {
        let rule = Model.Rule("r", quotas: monthly(500))
        let run = ModelRun(rule)
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 60))
        run.perform(.hurriedCall(.put(Model.Rule("r", quotas: quota(1_000, in: day))), node: 0))
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: callsMeanwhile))
        if callsMeanwhile == 0 { run.cluster.run(for: 1_000_000_000) }
        run.call(.put(rule))
        #expect(run.look()?.quotas.first?.used == 60 && run.disagreement == nil)
    }

    @Test(
        arguments: [Model.Call.put(Model.Rule("r", quotas: monthly(500))), .delete(rule: "r")],
        Tier.sample([nil, 1, 2], first: 2))
    func aLoanComesBackAlthoughItsRateWasGone(change: Model.Call, sleeper: Int?) {
        let run = runWithLoan(at: sleeper ?? 0)
        // Its holder sleeps through both changes, or has time to return it in between.
        if let sleeper { run.cluster.pause(sleeper, for: 100_000_000) }
        _ = run.answers(to: change, at: 0)
        run.cluster.run(for: 30_000_000)
        _ = run.answers(to: .put(Model.Rule("r", rate: daily(100), quotas: monthly(400))), at: 0)
        run.cluster.run(for: 2_000_000_000)
        #expect(run.answers(to: .key(rule: "r", key: "k", .look), at: 0)[0].state?.rateRemaining == 78)
    }

    private func charge(_ cost: Int64, in run: ModelRun, at node: Int) -> Decision {
        let (name, key) = (Array("r".utf8), Array("k".utf8))
        let bucket = run.cluster.nodes[node].process!.directory!.bucket(rule: name.span.bytes, key: key.span.bytes)!
        return run.cluster.answers(to: [Call(charging: cost, to: bucket, key: key)], at: node)[0].decision
    }

    @Test func aClientsCheckOfItsDebtForgivesNothing() {
        let run = ModelRun(Model.Rule("r", rate: .init(1, per: 100, burst: 3), quotas: monthly(100)))
        run.take(1)
        let debt = run.call(.charge(Model.Permit("r", "k", cost: 3)), at: ScriptStep.client).dueIn ?? 0
        #expect((90...100).contains(debt) && run.disagreement == nil)
    }

    @Test func aChargeCountsNoOwnLoanAsDebt() {
        let run = runWithLoan()
        let decision = charge(78, in: run, at: 0)
        #expect(decision.isAllowed && decision.debt == 0)
        run.cluster.run(for: 1_400_000_000)
        #expect((860...864).contains(run.answers(to: .acquire([permit(1)]), at: 1)[0].retryAfter))
    }

    @Test(arguments: [(daily(1_000), []), (nil, monthly(1_000))] as [(Model.Rate?, [Model.Quota])])
    func aChargeCountsNoOtherNodesLoanAsDebt(rate: Model.Rate?, quotas: [Model.Quota]) {
        let run = ModelRun(Model.Rule("r", rate: rate, quotas: quotas))
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 120))
        let decision = charge(880, in: run, at: 1)
        #expect(decision.isAllowed && decision.debt < 2_000_000_000)
    }

    @Test(arguments: [true, false])
    func aSlowerRateGetsTheLoansBackAtOnce(isOfPlan: Bool) {
        var rule = Model.Rule("r", rate: daily(100))
        rule.plans["b"] = Model.Plan()
        rule.plans["b"]!.rate = daily(50)
        let run = ModelRun(rule)
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 15))
        rule.rate = daily(50)
        run.perform(.hurriedCall(isOfPlan ? .key(rule: "r", key: "k", .plan("b")) : .put(rule), node: 0))
        #expect(run.answers(to: .acquire([permit(35)]), at: 1)[0].status == .ok)
    }

    @Test(arguments: 1..<3, [[], monthly(1_000)])
    func aRequestThatFitsWaitsOnlyForTheLoan(node: Int, quotas: [Model.Quota]) {
        let run = runWithLoan(quotas: quotas)
        // The later ones could be refused from the table.
        for _ in 0..<5 {
            let answer = run.answers(to: .acquire([permit(78)]), at: node)[0]
            #expect(answer.status == .refused && answer.retryAfter <= 2)
        }
        run.cluster.run(for: 1_400_000_000)
        #expect(run.answers(to: .acquire([permit(78)]), at: node)[0].status == .ok)
    }

    @Test(arguments: [(78, 22), (100, 122)])
    func aRefusalCountsUnlessALoanMayHaveCausedIt(cost: Int, used: Int) {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.month), countsRefused: true)]))
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 22))
        #expect(run.perform(.call(.acquire([permit(cost)]), node: 1))[0].status == .refused)
        #expect(run.look()?.quotas[0].used == used && run.disagreement == nil)
    }

    @Test func suchARefusalDoesNotCountIfItsRateRefusesItToo() {
        let quota = Model.Quota(100, per: .calendar(.month), countsRefused: true)
        let run = ModelRun(Model.Rule("r", rate: daily(100), quotas: [quota]))
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 0, times: 22))
        #expect(run.perform(.call(.acquire([permit(80)]), node: 1))[0].status == .refused)
        #expect(run.look()?.quotas[0].used == 22 && run.disagreement == nil)
    }

    @Test func aRequestThatDoesNotFitWaitsNoLongerThanItsOwnTokensTake() {
        let run = runWithLoan()
        #expect(run.answers(to: .acquire([permit(100)]), at: 1)[0].retryAfter <= 22 * 864)
        run.cluster.run(for: 1_400_000_000)
        #expect(run.answers(to: .acquire([permit(100)]), at: 1)[0].retryAfter > 21 * 864)
    }

    @Test(arguments: 0..<3) func aPermitOfACallThatIsRefusedCostsNobodyElseTheirTokens(node: Int) {
        let run = ModelRun(Model.Rule("r", rate: daily(10)), Model.Rule("s", rate: daily(1)))
        run.perform(.call(.acquire([permit(1, of: "s")]), node: 0))
        run.take(1)
        run.perform(.wait(seconds: 5))
        var calls = [Model.Call](repeating: .acquire([permit(0)]), count: 3)
        (calls[node], calls[(node + 1) % 3]) = (.acquire([permit(8), permit(1, of: "s")]), .acquire([permit(9)]))
        run.perform(.race(calls, nil))
        #expect(run.look()?.rateRemaining == 0 && run.disagreement == nil)
    }

    @Test func aLoanDoesNotLengthenTheWaitForAnotherPermit() {
        let run = runWithLoan()
        _ = run.answers(to: .acquire([permit(1, of: "s")]), at: 1)
        #expect(run.answers(to: .acquire([permit(78), permit(1, of: "s")]), at: 1)[0].retryAfter <= 30)
    }

    @Test func aLookAtABusyQuotaIsExactOnceTheKeyIsQuiet() throws {
        let run = ModelRun(Model.Rule("r", quotas: monthly(500)))
        var extra: [Int] = []
        for calls in 1...16 {
            run.change(.reset)
            run.perform(.hurriedCall(.acquire([Model.Permit("r", "k")]), node: 0, times: calls))
            extra.append(try #require(run.change(.look, at: 1).state).quotas[0].used - calls)
            #expect(run.change(.look, at: 1).state?.quotas[0].used == calls)
        }
        #expect(extra.contains { $0 > 0 } && run.disagreement == nil)
    }

    /// The last calls come at many moments of an allowance's life, also while its node renews it.
    @Test(.slow, arguments: [false, true]) func aCallGetsWhatItsOwnNodeIsAboutToBorrow(looksFirst: Bool) {
        let run = ModelRun(
            Model.Rule("r", quotas: monthly(500)),
            Model.Rule("s", rate: daily(10), quotas: monthly(500), plans: ["a": Model.Plan(rate: daily(20))]))
        for step in 0..<80 {
            let key = "\(step)"
            run.cluster.run(for: 1_000_000_000 + Int64(step) * 250_000)
            for _ in 0..<22 {
                _ = run.answers(to: .acquire([Model.Permit("r", key)]), at: 1)
                run.cluster.run(for: 5_000_000)
            }
            let rest = Model.Call.acquire(
                [Model.Permit("r", key, cost: 478), Model.Permit("s", key)]
                    + (looksFirst ? [Model.Permit("s", key, plan: "a")] : []))
            #expect(run.answers(to: rest, at: 1)[0].status == .ok, "step \(step)")
        }
    }

    /// The key goes quiet while its bucket still lacks what an allowance has left unused.
    @Test func aSlowerRateCountsNoExpiredAllowanceOfAQuietKey() {
        var rule = Model.Rule("r", rate: Model.Rate(100, per: 10), quotas: monthly(500))
        rule.otherFields = ["exact: true"]
        let run = ModelRun(rule)
        run.perform(.hurriedCall(.acquire([permit(1)]), node: 1, times: 15))
        run.cluster.run(for: 450_000_000)
        #expect(run.perform(.hurriedCall(.acquire([permit(80)]), node: 1))[0].status == .ok)
        run.cluster.run(for: 6_400_000_000)
        run.call(.put(Model.Rule("r", rate: daily(10))))
        run.perform(.wait(seconds: 3))
        #expect(run.take(8).status == .refused && run.disagreement == nil)
    }
}
