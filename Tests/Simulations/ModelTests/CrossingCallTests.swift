import MillraceLimiterCore
import MillraceLimiterModel
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// Calls at several nodes at once that each need the last tokens of the same two rates.
struct CrossingCallTests {
    @Test(arguments: [[nil, nil, nil], ["a", "b", "c"], ["a", nil, "a"]] as [[String?]], [nil, hour])
    func exactlyOnePasses(ids: [String?], blockFor: Double?) throws {
        let run = ModelRun(
            Model.Rule("r", rate: daily(1), quotas: blockFor == nil ? [] : monthly(9), blockFor: blockFor),
            Model.Rule("s", rate: daily(1), blockFor: blockFor))
        for key in 0..<12 {
            for node in run.cluster.nodes { node.stall = key < 6 ? 0 : 15_000_000 }
            for (node, id) in ids.enumerated() {
                let call = Model.Call.acquire(
                    (node == 1 ? ["r", "s"] : ["s", "r"]).map { Model.Permit($0, "\(key)") })
                try run.begin(id.map { .once(id: $0, call) } ?? call, as: node, at: node)
            }
            let decisions = run.decisions(3)
            #expect(decisions.count { $0.isAllowed && !$0.isReplayed } == 1, "key \(key)")
            #expect(ids[2] != "a" || decisions[0].outcome == decisions[2].outcome, "key \(key)")
        }
    }

    @Test(arguments: [false, true])
    func theWinnerTakesBothRatesAndTheOthersHearTheLongerWait(isShadow: Bool) throws {
        var fast = Model.Rule("s", rate: Model.Rate(1, per: 3_600))
        fast.isShadow = isShadow
        let run = ModelRun(Model.Rule("r", rate: daily(1)), fast)
        for key in 0..<12 {
            let call = Model.Call.acquire(["r", "s"].map { Model.Permit($0, "\(key)") })
            for node in 0..<3 { try run.begin(node == key % 4 ? .once(id: "a", call) : call, as: node, at: node) }
            let waits = run.decisions(3).filter { !$0.isAllowed }.map { (Double($0.retryAfter) / 1e9 / hour).rounded() }
            let look = run.answers(to: .key(rule: "s", key: "\(key)", .look), at: 0)[0]
            #expect(waits == [24, 24] && look.state?.rateRemaining == 0, "key \(key): \(waits)")
        }
    }

    /// The winner spends credits that the cost needs. A call that can never pass blocks nobody.
    @Test(arguments: [nil, "a"], 0..<3)
    func aRefusalSeesWhatASlowWinnerHasCounted(id: String?, slow: Int) throws {
        let run = ModelRun(Model.Rule("r", rate: daily(1), blockFor: hour), Model.Rule("s", quotas: monthly(40)))
        for key in (0..<6).map({ "\($0)" }) {
            _ = run.answers(to: .key(rule: "s", key: key, .credit(15)), at: 0)
            run.cluster.run(for: 200_000_000)
            run.cluster.nodes[slow].stall = 80_000_000
            let call = Model.Call.acquire([Model.Permit("r", key), Model.Permit("s", key, cost: 51)])
            try run.begin(call, as: 0, at: slow)
            run.cluster.run(for: 85_000_000)
            try run.begin(id.map { .once(id: $0, call) } ?? call, as: 1, at: (slow + 1) % 3)
            #expect(run.decisions(2).filter { !$0.isAllowed }.map(\.retryAfter) == [-1], "key \(key)")
            run.cluster.nodes[slow].stall = 0
        }
    }

    @Test func aRefusalDoesNotNameTheWaitForTheTokensOfRefusedCalls() throws {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 8)))
        for node in run.cluster.nodes { node.stall = 5_000_000 }
        for key in (0..<12).map({ "\($0)" }) {
            _ = run.answers(to: .acquire([Model.Permit("r", key, cost: 4)]), at: 0)
            let call = Model.Call.acquire([3, 2].map { Model.Permit("r", key, cost: $0) })
            for node in 0..<3 { try run.begin(node < 2 ? call : .once(id: "a", call), as: node, at: node) }
            #expect(run.decisions(3).map { (Double($0.retryAfter) / 1e11).rounded() } == [1, 1, 1])
        }
    }

    /// Only one of the two calls passes. With the tokens of both, the charge would exceed the maximum debt.
    @Test(arguments: [(false, nil), (true, nil), (false, "b"), (true, "b")] as [(Bool, String?)], [false, true])
    func aChargeIsNotRefusedForTheTokensOfRefusedCalls(others: (isJoint: Bool, plan: String?), isShadow: Bool) throws {
        var rule = Model.Rule("r", rate: daily(10), quotas: monthly(6), plans: ["b": Model.Plan(rate: daily(99))])
        rule.isShadow = isShadow
        let run = ModelRun(rule, Model.Rule("s", quotas: monthly(40)))
        for node in run.cluster.nodes { node.stall = 5_000_000 }
        for key in 0..<12 {
            let permits = [Model.Permit("r", "\(key)", cost: 5, plan: others.plan), Model.Permit("s", "\(key)")]
            for other in 1...2 {
                try run.begin(.acquire(others.isJoint ? permits : [permits[0]]), as: other, at: (key + other) % 3)
            }
            run.cluster.run(for: Int64(key) * 2_000_000)
            try run.begin(.charge(Model.Permit("r", "\(key)", cost: 12)), as: 0, at: key % 3)
            let charge = run.decisions(3)[0]
            #expect(charge.isAllowed && !charge.isShadowed, "key \(key)")
        }
    }

    /// The quota of `refuser` admits at most one of the two other calls.
    @Test(arguments: [("r", true), ("s", true), ("s", false)], [nil, "a"])
    func aDebtOrATurnDoesNotCountTheTokensOfRefusedCalls(race: (refuser: String, isCharge: Bool), id: String?) throws {
        var rule = Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 10))
        if race.refuser == "r" { rule.quotas = monthly(6) }
        if !race.isCharge { rule.delay = 3_600 }
        let run = ModelRun(rule, Model.Rule("s", quotas: monthly(1)))
        for node in run.cluster.nodes { node.stall = 5_000_000 }
        for (key, cost) in (0..<24).map({ ($0, $0 < 12 ? 4 : 8) }) {
            let permits = [Model.Permit("r", "\(key)", cost: 5), Model.Permit("s", "\(key)")]
            for other in 1...2 {
                try run.begin(.acquire(race.refuser == "r" ? [permits[0]] : permits), as: other, at: (key + other) % 3)
            }
            run.cluster.run(for: Int64(key % 12) * 2_000_000)
            let permit = Model.Permit("r", "\(key)", cost: cost)
            let call: Model.Call = race.isCharge ? .charge(permit) : .acquire([permit])
            try run.begin(id.map { .once(id: $0, call) } ?? call, as: 0, at: key % 3)
            let decisions = run.decisions(3)
            let used = cost + 5 * decisions[1...].count(where: \.isAllowed)
            #expect(decisions[0].isAllowed && !decisions[0].isReplayed, "key \(key)")
            // It comes before the call that passes, or after it.
            #expect([0, max(0, used - 10)].contains(Int((Double(decisions[0].dueIn) / 1e11).rounded())), "key \(key)")
        }
    }

    @Test func aChargeThatOnlyAShadowRuleRefusesIsNoRepeatOfItself() {
        var rule = Model.Rule("r", rate: daily(10), quotas: monthly(99))
        rule.isShadow = true
        let run = ModelRun(rule)
        let answers = ["a", "b", "b"].map { run.call(.once(id: $0, .charge(Model.Permit("r", "k", cost: 15)))) }
        #expect(answers.map(\.isReplayed) == [false, false, true] && run.disagreement == nil)
    }

    /// The rate has turns for eight of them, and the quota room for four.
    @Test(arguments: 0..<3)
    func aRefusalDoesNotNameTheWaitForTurnsThatTheQuotaRefuses(node: Int) {
        var rule = Model.Rule("r", rate: Model.Rate(3, per: 60, burst: 10), quotas: quota(20, in: 20))
        rule.delay = 600
        let run = ModelRun(rule)
        let answers = run.perform(.call(.acquire([Model.Permit("r", "k", cost: 5)]), node: node, times: 30))
        #expect(
            answers.filter { $0.status == .refused }.map { $0.retryAfter.rounded() } == Array(repeating: 20, count: 26))
    }

    @Test func aRefusalThatCountsHasAllPermitsOfItsKey() throws {
        var rule = Model.Rule("r", quotas: monthly(40))
        rule.quotas[0].countsRefused = true
        let run = ModelRun(rule)
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 25), Model.Permit("r", "k", cost: 8)])
        for i in 0..<2 { try run.begin(call, as: i, at: i) }
        #expect(run.decisions(2).count(where: \.isAllowed) == 1 && run.look()?.quotas.map(\.used) == [66])
    }
}
