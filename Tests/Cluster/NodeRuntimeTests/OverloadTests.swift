import MillraceAccounts
import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// What a node does with more calls than it can decide (design, "Overload").
struct OverloadTests {
    private func meter(_ name: String = "r", onIsolation: OnIsolation = .allow) throws -> Rule {
        try Rule(name: name, limit: .unlimited, onIsolation: onIsolation)
            .with(quotas: [Quota(tokens: 1_000_000, per: .calendar(.month))])
    }

    /// So many calls under "r", which arrive at node 0 together.
    private func flood(_ count: Int, _ script: Script, change: (inout PendingRequest) -> Void = { _ in }) {
        let call = script.call(1, at: 0)
        let requests = (0..<count).map { number in
            var request = call.idempotent(by: IdempotencyKey("\(number)")).numbered(UInt64(10 + number)).request
            change(&request)
            return request
        }
        script.cluster.act(0) { $0.submit(requests, sink: 0, now: $1) }
    }

    private func decisions(_ script: Script) -> [Decision] {
        script.cluster.scriptAnswers!.decided.filter { $0.key >= 10 }.map(\.value.decision)
    }

    private func slowDisks(_ script: Script, by time: Int64) {
        for node in script.cluster.nodes { node.extraSync = time }
    }

    @Test(.slow) func whatIsRefusedHasNotCountedAndOtherCallsPass() throws {
        let script = Script([try meter(), try meter("quiet")])
        slowDisks(script, by: 80 * millisecond)
        flood(20_000, script)
        script.cluster.run(for: 10 * millisecond)
        let start = script.cluster.time
        #expect(script.take(1, rule: "quiet", id: "q", at: 0).result == .admitted)
        let permit = script.permit(5, at: 0)
        #expect(script.decide(Call(charging: 5, to: permit.bucket, key: permit.key), at: 0).result == .admitted)
        #expect(script.cluster.time - start < 900 * millisecond)
        script.cluster.run(for: 2 * second)
        let (all, admitted) = (decisions(script), decisions(script).count(where: \.isAllowed))
        #expect(all.count == 20_000 && admitted >= Doors.window && admitted < 20_000)
        #expect(all.allSatisfy { !$0.isIsolated && ($0.isAllowed || $0.cause == .overloaded) })
        #expect(script.used() == [Int64(admitted) + 5])
    }

    @Test(.slow) func callsAtTheDoorOutlastAnElection() throws {
        let script = Script([try meter(onIsolation: .deny)])
        if script.cluster.leader == 0 {
            script.cluster.act(0) { runtime, _ in _ = runtime.transferLeadership(to: nil) }
            script.cluster.run(for: second)
        }
        script.cluster.partition([
            [script.cluster.leader!], script.cluster.living.filter { $0 != script.cluster.leader },
        ])
        flood(3 * Doors.window, script)
        script.cluster.run(for: 2 * second)
        #expect(decisions(script).count(where: \.isAllowed) == 3 * Doors.window)
    }

    @Test(.slow) func inAnOutageOnIsolationDecidesThemAll() throws {
        let script = Script([try meter()])
        script.cluster.partition([[0], [1, 2]])
        flood(3 * Doors.window, script)
        script.cluster.run(for: 3 * second)
        #expect(decisions(script).count { $0.isAllowed && $0.isIsolated } == 3 * Doors.window)
    }

    @Test(.slow) func aCallWhoseCallerHangsUpAtTheDoorIsDropped() throws {
        let (script, hangUp) = (Script([try meter()]), HangUp())
        flood(3 * Doors.window, script) { $0.hangUp = hangUp }
        hangUp.note()
        script.cluster.run(for: second)
        let admitted = decisions(script).count(where: \.isAllowed)
        #expect(admitted < 2 * Doors.window && script.used() == [Int64(admitted)])
    }

    @Test(arguments: [(pause: 0, hangsUp: true, counts: true), (1_100, false, true), (1_100, true, false)])
    func afterAPauseOnlyCallersThatStillWaitAreCounted(pause: Int64, hangsUp: Bool, counts: Bool) throws {
        let (script, hangUp) = (Script([try meter()]), HangUp())
        if hangsUp { hangUp.note() }
        script.cluster.act(0) { $0.resume(after: pause * millisecond, now: $1) }
        flood(1, script) { $0.hangUp = hangUp }
        script.cluster.run(for: second)
        #expect(decisions(script).map(\.result) == [counts ? .admitted : .undecided(.paused)])
        #expect(script.used() == [counts ? 1 : 0])
    }

    @Test func aFloodOfUndosTakesLittleMemoryAndLeavesOtherRulesTheirBars() throws {
        let script = Script([try meter(), try meter("other")], keyMemory: 1 << 20)
        func undo(_ id: String, rule: String) -> Call {
            Call(undoing: [script.permit(1, rule: rule)], key: IdempotencyKey(id)!.automatic, attempt: .only)
        }
        script.decide(undo("late", rule: "other"))
        for round in 0..<10 {
            _ = script.cluster.answers(to: (0..<100).map { undo("\(round).\($0)", rule: "r") }, at: 0)
        }
        script.cluster.run(for: 100 * millisecond)
        // The room is 4,096 ids.
        #expect(script.cluster.nodes[0].process!.runtime.accountFigures.ids <= 128)
        let late = script.call(1, rule: "other").idempotent(by: IdempotencyKey("late")!.automatic).attempted(as: .only)
        #expect(script.decide(late).isConflict)
    }

    @Test func aCallOutlastsAFailoverThatTheTimescaleAllows() throws {
        let cluster = cluster(seed: 3, [try meter(onIsolation: .deny)]) { $0.conditions.timingPercent = 300 }
        cluster.scriptAnswers = ScriptAnswers()
        let (leader, node) = (cluster.leader!, (cluster.leader! + 1) % 3)
        // Nothing commits for 1.6 s, and then an election is over soon.
        cluster.partition([[0], [1], [2]])
        cluster.after(1_600 * millisecond) { $0.heal() }
        let call = Call(taking: 1, from: cluster.bucket(leader, rule: "r", key: "k")!, key: Array("k".utf8))
        #expect(cluster.answers(to: [call.idempotent(by: IdempotencyKey("a"))], at: node)[0].decision.isAllowed)
    }

    @Test func aClientBacksOffFromAnOverloadedRuleForAMoment() throws {
        let client = try PassedCallTests.Client()
        client.reserve()
        try client.reply(.answered(.unavailable(.overloaded, limit: 10), JointAnswer()))
        client.reserve()
        #expect(client.calls.count == 1 && client.outcomes == [.unavailable, .unavailable])
        client.reserve("lax")
        #expect(client.calls.count == 2)
        client.pass(100 * millisecond)
        client.reserve()
        #expect(client.calls.count == 3)
    }

    @Test(.slow, arguments: [Flood(.meter, times: 100), Flood(.rate, times: 100)])
    func theSimulatedFloodHarmsNobody(flood: Flood) throws {
        var schedule = Profile.overload.schedule(seed: 1, nodes: 3, seconds: 2)
        (schedule.conditions.flood, schedule.faults) = (flood, [])
        let result = try Run.run(schedule)
        #expect(result.violations.map(\.what) == [] && result.marks[.overloaded] > 0)
    }
}
