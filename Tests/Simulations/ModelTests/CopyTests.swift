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
        #expect(decisions.count(where: \.isReplayed) == 12 && run.admissions == 6)
    }

    @Test(arguments: [
        (Model.Call.acquire([permit]), 1), (.charge(permit), 1), (.reserve(id: 1, permit), 1),
        (.acquire([permit, Model.Permit("r", "other")]), 2),
    ])
    func eachRateIsTakenOnce(call: Model.Call, rates: Int) throws {
        let run = ModelRun(Model.Rule("r", rate: daily(9)))
        for node in 0..<3 { try run.begin(.once(id: "a", call), as: node, at: node) }
        #expect(run.decisions(3).count(where: \.isAllowed) == 3 && run.admissions == rates)
    }

    @Test func aCallerBesideThemGetsTheLastToken() throws {
        let run = ModelRun(Model.Rule("r", rate: daily(2)))
        for node in 0..<3 { try run.begin(.once(id: "a", take), as: node, at: node) }
        run.waitForAdmission()
        try run.begin(take, as: 3, at: run.owner())
        #expect(run.decisions(4).count(where: \.isAllowed) == 4)
    }

    @Test func aCopyPassesIfTheFirstOnesNodeCrashes() throws {
        let run = ModelRun(Model.Rule("r", rate: daily(9)))
        let owner = try run.owner()
        let other = try #require((0..<3).first { $0 != owner && $0 != run.cluster.leader })
        try run.begin(.once(id: "a", take), as: 1, at: other)
        run.waitForAdmission()
        run.cluster.crash(other, parts: 3)
        let answer = run.answers(to: .once(id: "a", take), at: owner)[0]
        #expect(answer.status == .ok && !answer.isReplayed)
    }

    /// Either key may be the one that is claimed.
    @Test(arguments: ["r", "s"])
    func theRepeatOfARefusedCallWaitsForNobody(empty: String) throws {
        let run = ModelRun(Model.Rule("r", rate: daily(1)), Model.Rule("s", rate: daily(1)))
        run.call(.acquire([Model.Permit(empty, "k")]))
        let call = Model.Call.once(id: "a", .acquire([Self.permit, Model.Permit("s", "k")]))
        #expect(run.answers(to: call, at: 1)[0].status == .refused && run.admissions == 2)
        try run.begin(call, as: 0, at: 2)
        run.cluster.run(for: 100_000_000)
        #expect(run.admissions == 3)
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

    @Test func aCallThatLosesItsIDPutsNoPlanInForce() throws {
        let run = ModelRun(Model.Rule("r", rate: daily(40), plans: ["b": Model.Plan(rate: Model.Rate(20, per: 1))]))
        for node in run.cluster.nodes { node.stall = 5_000_000 }
        try run.begin(.once(id: "a", .acquire([Model.Permit("r", "k", cost: 5)])), as: 0, at: 0)
        run.waitForAdmission()
        try run.begin(.once(id: "a", .charge(Model.Permit("r", "k", plan: "b"))), as: 1, at: 1)
        #expect(run.decisions(2).map(\.isConflict) == [false, true])
        run.perform(.wait(seconds: 5))
        #expect(run.look()?.rateRemaining == 35)
    }
}

extension Decision {
    fileprivate var hundredsOfSeconds: Int { Int((Double(dueIn) / 1e11).rounded()) }
}
