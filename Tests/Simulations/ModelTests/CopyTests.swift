import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Copies of a call with an idempotency key that reach several nodes at once.
struct CopyTests {
    private static let permit = Model.Permit("r", "k")
    private let take = Model.Call.acquire([permit])

    private func slowQueue(quotas: [Model.Quota] = []) -> ModelRun {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 1), quotas: quotas)
        rule.delay = 3_600
        return ModelRun(rule)
    }

    @Test(arguments: [[], monthly(100)])
    func theyShareOneTurnAndLeaveNoneEmpty(quotas: [Model.Quota]) throws {
        let run = slowQueue(quotas: quotas)
        for id in 0..<6 {
            for node in 0..<3 { try run.begin(.once(id: "\(id)", take), as: 3 * id + node, at: node) }
            run.cluster.run(for: 500_000)
        }
        let decisions = run.decisions(18)
        #expect(decisions.map(\.hundredsOfSeconds).sorted() == (0..<18).map { $0 / 3 })
        #expect(decisions.count(where: \.isReplayed) == 12)
        #expect(run.answers(to: take, at: 0)[0].dueIn.map { ($0 / 100).rounded() } == 6)
    }

    @Test(arguments: [
        Model.Call.acquire([permit]), .charge(permit), .reserve(id: 1, permit),
        .acquire([permit, Model.Permit("r", "other")]),
    ])
    func eachRateIsTakenOnce(call: Model.Call) throws {
        let run = ModelRun(Model.Rule("r", rate: daily(9)))
        for node in 0..<3 { try run.begin(.once(id: "a", call), as: node, at: node) }
        #expect(run.decisions(3).count(where: \.isAllowed) == 3 && run.look()?.rateRemaining == 8)
    }

    @Test func aCallerBesideThemGetsTheLastToken() throws {
        let run = ModelRun(Model.Rule("r", rate: daily(2)))
        for node in 0..<3 { try run.begin(.once(id: "a", take), as: node, at: node) }
        run.cluster.run(for: 1_000_000)
        try run.begin(take, as: 3, at: run.owner())
        #expect(run.decisions(4).count(where: \.isAllowed) == 4)
    }

    @Test func aCopyPassesIfTheFirstOnesNodeCrashes() throws {
        let run = ModelRun(Model.Rule("r", rate: daily(9)).counted(by: .log))
        let node = try run.beginUntilLogged(.once(id: "a", take), after: take)
        run.cluster.crash(node, parts: 3)
        #expect(run.answers(to: .once(id: "a", take), at: (node + 1) % 3)[0].status == .ok)
        #expect(run.answers(to: .key(rule: "r", key: "k", .look), at: (node + 1) % 3)[0].state?.rateRemaining == 7)
    }

    @Test func theJudgeFindsATurnThatIsEarlyOrLate() {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 1))
        rule.delay = 3_600
        for call in [take, .charge(Self.permit)] {
            let accepted = [0.0, 100, 200].filter { due in
                var (judge, answer, time) = (Judge(precision: 0.1), Model.Answer(.ok), Double(february20))
                for earlier in [.put(rule), take] { _ = judge.check(earlier, [answer], at: time) }
                answer.dueIn = due
                return judge.check(call, [answer], at: time) == nil
            }
            #expect(accepted == [100])
        }
    }

    @Test func aCallThatLosesItsIDPutsNoPlanInForce() {
        let run = ModelRun(Model.Rule("r", rate: daily(40), plans: ["b": Model.Plan(rate: Model.Rate(20, per: 1))]))
        run.call(.once(id: "a", .acquire([Model.Permit("r", "k", cost: 5)])))
        #expect(run.call(.once(id: "a", .charge(Model.Permit("r", "k", plan: "b"))), at: 1).status == .neverPasses)
        run.perform(.wait(seconds: 5))
        #expect(run.look()?.rateRemaining == 35)
    }
}

extension Decision {
    fileprivate var hundredsOfSeconds: Int { Int((Double(dueIn) / 1e11).rounded()) }
}
