import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore
import Raft
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// What a meter promises with default settings (design, "Meters and guards").
struct MeterTests {
    private func monthly(_ tokens: Int64, name: String = "r") throws -> Rule {
        try Rule(name: name, limit: .unlimited).with(quotas: [Quota(tokens: tokens, per: .calendar(.month))])
    }

    private func automatic(_ call: Call, _ id: String) -> Call {
        call.idempotent(by: IdempotencyKey(id)!.automatic).attempted(as: .only)
    }

    private func ids(_ script: Script) -> Int { script.cluster.nodes[0].process!.runtime.accountFigures.ids }

    private func release(_ ids: [String], in script: Script, at node: Int = 0) {
        script.cluster.act(node) { $0.release(ids.map { IdempotencyKey($0)!.automatic }, now: $1) }
    }

    /// Makes calls at one node, which is then killed. Returns by how much the key's usage is above them.
    private func costOfCrash(under rule: Rule, calls: Int64) -> Int64 {
        let script = Script([rule])
        let node = rule.needsLog ? 1 : script.owner
        for _ in 0..<calls { #expect(script.take(1, at: node).isAllowed) }
        script.cluster.crash(node)
        script.cluster.run(for: 6 * second)
        return script.used()[0] - calls
    }

    @Test func aCrashAddsToTheBillOnlyIfTheRuleLends() throws {
        #expect(try costOfCrash(under: monthly(100_000), calls: 300) == 0)
        #expect(try costOfCrash(under: monthly(100_000).lending(), calls: 300) > 0)
    }

    @Test(arguments: [CountedBy.either, .log])
    func aCrashCostsASlowRateNoToken(home: CountedBy) throws {
        let rule = try Rule(name: "r", limit: limit(1_000, per: 86_400 * second, burst: 1_000)).counted(by: home)
        #expect(costOfCrash(under: rule, calls: 300) == 0)
    }

    @Test func aReleasedIDKeepsCopiesOutForSomeSecondsAndThenTakesNoMemory() throws {
        let script = Script([try monthly(100), try monthly(100, name: "s")])
        let both = Call(taking: [script.permit(2), script.permit(2, rule: "s")])
        for (id, call) in [("a", script.call(1)), ("b", both), ("c", script.call(4))] {
            #expect(script.decide(automatic(call, id)).isAllowed)
        }
        release(["a", "b", "unknown", "a"], in: script, at: 1)
        script.cluster.run(for: 5 * second)
        #expect(script.decide(automatic(both, "b"), at: 2).isReplayed)
        script.cluster.run(for: 4 * second)
        #expect(ids(script) == 1)
        #expect(script.decide(automatic(script.call(4), "c")).isReplayed && script.used() == [7])
    }

    @Test func releasesWaitLessWhenTheyAreMany() throws {
        let script = Script([try monthly(1_000)], keyMemory: 1 << 20)
        let names = (0..<200).map(String.init)
        for id in names { script.decide(automatic(script.call(1), id)) }
        release(names, in: script)
        script.cluster.run(for: second / 2)
        #expect(ids(script) == 0 && script.used() == [200])
    }

    @Test func anAutomaticIDNamesOneCall() throws {
        let script = Script([try monthly(100), try monthly(100, name: "s")])
        script.decide(automatic(script.call(1), "a"))
        #expect(script.decide(automatic(script.call(1, rule: "s"), "a")).isConflict)
        #expect(!script.take(1, id: "a").isReplayed)
    }

    enum Flood: CaseIterable { case one, several, reservation }

    @Test(arguments: Flood.allCases)
    func aFloodCostsNoCommits(of kind: Flood) throws {
        let script = Script([try monthly(5), try monthly(1_000, name: "s")])
        #expect(script.take(5).isAllowed)
        let before = script.cluster.view(0).raft.lastIndex
        for number in 1...200 as ClosedRange<UInt64> {
            let call: Call =
                switch kind {
                case .one: script.call(1)
                case .several: Call(taking: [script.permit(1, rule: "s"), script.permit(1)])
                case .reservation: Call(reserving: [script.permit(1)], id: number, life: second)
                }
            let decision = script.decide(automatic(call, "\(number)"))
            guard case .quota? = decision.refusedBy else { throw InvalidValue("\(decision)") }
        }
        #expect(script.cluster.view(0).raft.lastIndex - before < 10)
        #expect(script.used() == [5] && script.used(rule: "s") == [0] && ids(script) == 0)
    }

    @Test func aCallDoesNotOvertakeTheUndoThatMakesRoomForIt() throws {
        let script = Script([try monthly(1)])
        script.decide(automatic(script.call(1), "a"))
        let undo = Call(undoing: [script.permit(1)], key: IdempotencyKey("a")!.automatic, attempt: .only)
        let answers = script.cluster.answers(to: [undo, automatic(script.call(1), "b")], at: 0)
        #expect(answers[0].joint?.undo == .undone && answers[1].decision.isAllowed)
    }

    @Test func aNodeThatWakesTurnsAwayWhatAProxyMayHaveRepeated() throws {
        let script = Script([try monthly(100), try Rule(name: "guard", limit: limit(100, burst: 100))])
        let node = (script.cluster.leader! + 1) % 3
        script.cluster.pause(node, for: 3 * second)
        script.cluster.run(for: 3 * second + millisecond)
        let calls = [
            script.call(1), automatic(script.call(2), "a"), script.call(4, id: "own"), script.call(1, rule: "guard"),
        ]
        let causes = script.cluster.answers(to: calls, at: node).map(\.decision.cause)
        #expect(causes.map { $0 == .paused } == [true, true, false, false])
        script.cluster.run(for: second)
        #expect(script.take(8, at: node).isAllowed && script.used() == [12])
    }
}
