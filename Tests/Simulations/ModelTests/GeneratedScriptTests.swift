import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import MillraceRuleFiles
import TestSupport
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

struct GeneratedScriptTests {
    @Test(arguments: Tier.sample(1...500 as ClosedRange<UInt64>, first: Tier.current == .quick ? 2 : 5))
    func theClusterAnswersAsTheModelDoes(seed: UInt64) {
        let report = ModelRun.report(seed: seed, steps: 50)
        #expect(report == nil, "\(report ?? "")")
    }

    /// The charge leaves 500 s of debt, although a refusal behind it puts a fast rate in force.
    @Test(arguments: [("k", 500, true), ("k", 0, false), ("k", 900, false), ("other", 500, true), ("other", 0, false)])
    func aRacingChargeNamesTheDebtOfItsOwnInstant(refused: String, debt: Double, isRight: Bool) {
        let slow = Model.Plan(rate: Model.Rate(1, per: 100, burst: 20))
        let rule = Model.Rule("r", rate: Model.Rate(100, per: 1, burst: 10), plans: ["a": slow])
        var (histories, charged) = (Histories(precision: 0.1), Model.Answer(.ok))
        #expect(histories.check(.put(rule), [Model.Answer(.ok)], at: 1e9) == nil)
        charged.dueIn = debt
        let answer = refused == "k" ? Model.Answer(.refused, retryAfter: 0.16) : Model.Answer(.ok)
        let calls = [
            Histories.Concurrent(
                .charge(Model.Permit("r", "k", cost: 25, plan: "a")), answer: charged, metFault: false),
            Histories.Concurrent(.acquire([Model.Permit("r", refused)]), answer: answer, metFault: false),
        ]
        #expect((histories.check(calls, at: 1e9) == nil) == isRight)
    }

    @Test func aReservationOutsideTheLogSaysSo() throws {
        var rule = Model.Rule("r", rate: daily(100))
        rule.otherFields = ["onIsolation: allow"]
        let run = ModelRun(rule)
        run.take(1)
        let (name, key) = (Array("r".utf8), Array("k".utf8))
        let bucket = run.cluster.nodes[0].process!.directory!.bucket(rule: name.span.bytes, key: key.span.bytes)!
        for node in run.cluster.nodes { node.isCutFromLog = true }
        let call = Call(reserving: [.init(bucket: bucket, key: key, cost: 1)], id: 1, life: 60_000_000_000)
        let decision = run.cluster.answers(to: [call], at: 0)[0].decision
        #expect(decision.isAllowed && decision.isIsolated)
    }

    @Test(arguments: [[], monthly(10)])
    func aShadowRuleRefusesNobodyWhileItsNodeIsCutOff(quotas: [Model.Quota]) {
        var rule = Model.Rule("r", rate: daily(100), quotas: quotas)
        rule.isShadow = true
        let run = ModelRun(rule)
        let (name, key) = (Array("r".utf8), Array("k".utf8))
        let bucket = run.cluster.nodes[0].process!.directory!.bucket(rule: name.span.bytes, key: key.span.bytes)!
        for node in [1, 2] { run.cluster.crash(node, parts: 3) }
        for _ in 0..<3 {
            #expect(run.cluster.answers(to: [Call(taking: 1, from: bucket, key: key)], at: 0)[0].decision.isAllowed)
        }
    }

    @Test func aCallWithoutAVerdictCountsNowhereAlthoughOnePermitWouldPassAlone() throws {
        var lenient = Model.Rule("r", quotas: monthly(10))
        lenient.otherFields = ["onIsolation: allow"]
        let run = ModelRun(lenient, Model.Rule("s", quotas: monthly(10)))
        let call = Model.Call.acquire([Model.Permit("r", "k"), Model.Permit("s", "k")])
        let (cluster, node) = (run.cluster, try run.beginUntilLogged(call, after: call))
        // The log has the count, and the node hears of that too late.
        cluster.nodes[node].isCutFromLog = true
        cluster.run(for: 1_200_000_000)
        #expect(cluster.scriptAnswers!.decided.removeValue(forKey: 0)?.decision.outcome == .unavailable)
        cluster.nodes[node].isCutFromLog = false
        cluster.run(for: 1_000_000_000)
        #expect(["r", "s"].map { run.call(.key(rule: $0, key: "k", .look)).state?.quotas[0].used } == [1, 1])
    }

    @Test func aResetReachesAMonthThatItsRuleHasLost() {
        let monthlyRule = Model.Rule("r", quotas: monthly(10))
        let run = ModelRun(monthlyRule)
        run.take(5)
        run.call(.put(Model.Rule("r", rate: daily(10))))
        run.change(.reset)
        run.call(.put(monthlyRule))
        #expect(run.take(10).status == .ok && run.disagreement == nil)
    }

    @Test func theGeneratorDrawsEveryFieldOfARule() throws {
        var generator = ScriptGenerator(seed: 1)
        let rules = try (0..<200).flatMap { try RuleFile.parse(generator.rule("r\($0)").file, file: "rules.yaml") }
        // Whole scripts lend, or do not.
        let lending = try (0..<4).flatMap { _ in generator.script(steps: 0) }.flatMap { step in
            if case .call(.put(let rule), _, _) = step {
                try RuleFile.parse(rule.file, file: "rules.yaml")
            } else {
                [Rule]()
            }
        }
        func constantFields<Value>(of values: [Value]) -> [String] {
            let fields = values.map { Array(Mirror(reflecting: $0).children) }
            return fields[0].indices.filter { i in fields.allSatisfy { "\($0[i].value)" == "\(fields[0][i].value)" } }
                .map { fields[0][$0].label! }
        }
        // A trial gets the requests of another rule, and answers nobody. The model has no fingerprints.
        #expect(constantFields(of: rules + lending) == ["tries", "hasSecretKeys"])
        #expect(constantFields(of: rules.flatMap(\.plans)) == [])
        #expect(constantFields(of: rules.flatMap(\.quotas)) == [])
    }

    @Test(arguments: [Model.Rule("r", rate: daily(2)), Model.Rule("r", quotas: monthly(2))])
    func theJudgeFindsOneTokenTooManyOrTooFew(rule: Model.Rule) {
        var judge = Judge(precision: 0.1)
        let (take, time) = (Model.Call.acquire([Model.Permit("r", "k")]), Double(february20))
        #expect(judge.check(.put(rule), [Model.Answer(.ok)], at: time) == nil)
        #expect(judge.check(take, [Model.Answer(.ok)], at: time + 1) == nil)
        #expect(judge.check(take, [Model.Answer(.refused, retryAfter: 1)], at: time + 2) != nil)
        #expect(judge.check(take, [Model.Answer(.ok)], at: time + 3) == nil)
        #expect(judge.check(take, [Model.Answer(.ok)], at: time + 4) != nil)
    }

    @Test(arguments: Home.allCases) func theJudgeAllowsACrashToCostTokensOnlyAtTheOwners(home: Home) {
        var judge = Judge(precision: 0.1)
        let rule = Model.Rule("r", rate: Model.Rate(1, per: 1, burst: 100)).counted(by: home)
        let (take, time) = (Model.Call.acquire([Model.Permit("r", "k", cost: 50)]), Double(february20))
        for call in [.put(rule), take] { #expect(judge.check(call, [Model.Answer(.ok)], at: time) == nil) }
        judge.restarted(at: time + 1, afterCrash: true)
        let reason = judge.check(take, [Model.Answer(.refused, retryAfter: 3)], at: time + 1)
        #expect((reason == nil) == (home == .owners))
    }

    @Test(arguments: [false, true]) func theJudgeSparesNoGuesserAfterACrash(isBlocked: Bool) {
        var (judge, refusal) = (Judge(precision: 0.1), Model.Answer(.refused, retryAfter: day))
        let (take, time) = (Model.Call.acquire([Model.Permit("r", "k")]), Double(february20))
        for call in [.put(Model.Rule("r", rate: daily(1), blockFor: hour)), take] {
            #expect(judge.check(call, [Model.Answer(.ok)], at: time) == nil)
        }
        judge.restarted(at: time, afterCrash: true)
        refusal.blocked = [isBlocked]
        #expect((judge.check(take, [refusal], at: time) == nil) == isBlocked)
    }

    @Test func aScriptShrinksToWhatMakesItFail() {
        var generator = ScriptGenerator(seed: 2)
        let script = generator.script(steps: 20) + [.wait(seconds: 7)] + generator.script(steps: 20)
        #expect(script.shrunk { $0.contains(.wait(seconds: 7)) } == [.wait(seconds: 7), script.last!])
    }

    @Test func aWrongEndIsAnotherKindOfFailureThanAWrongCount() {
        let kinds = ["9 used until @70", "7 used until @70", "5 used until @80"].map {
            ModelRun.kind(of: "at @1, the answer is: ok, \($0)\nthe model says: ok, 5 used until @70")
        }
        #expect(kinds[0] == kinds[1] && kinds[0] != kinds[2])
    }
}
