import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Testing

/// A rule moves from the owners to the log, and its keys keep what they have used.
struct MoveTests {
    /// Nothing refills during a test.
    private let slow: Rule
    /// A token a second. Its owners hand out five tokens without asking the log.
    private let fast: Rule

    init() throws { (slow, fast) = (try rule("r", 100, per: day), try rule("r", 100, per: 100 * second)) }

    /// The most that a key of ``fast`` may have got since a time.
    private func most(since start: Int64, in script: Script) -> Int64 { 100 + (script.cluster.time - start) / second }

    @Test(arguments: [MoveCause.idempotencyKey, .reservation, .severalPermits])
    func aCallMovesTheExactUsage(cause: MoveCause) {
        let script = Script([slow])
        for node in 0..<3 { script.take(20, at: node) }
        #expect(script.home() == nil)
        let call: Call =
            switch cause {
            case .reservation: Call(reserving: [script.permit(10)], id: 7, life: 60 * second)
            case .severalPermits: Call(taking: [script.permit(4), script.permit(6)])
            default: script.call(10, id: "a")
            }
        #expect(script.decide(call).outcome == .allowed)
        #expect(script.home() == cause)
        #expect(script.cluster.events.count { $0.event == .ruleMoved("r", cause) } == 3)
        #expect(script.takeAll() == 30)
    }

    @Test func aCallThatCanNeverPassMovesNoRule() throws {
        let plans: [Plan] = [try Plan(name: "pro", limit: Limit(tokens: 500, per: day, burst: 500))]
        let billed: Rule = try rule("billed", 100, per: day).with(quotas: [Quota(tokens: 10, per: .duration(day))])
        let script = Script([try slow.with(plans: plans), billed])
        script.take(20)
        let calls: [Call] = [
            script.call(101, id: "a"), Call(reserving: [script.permit(101)], id: 7, life: second),
            Call(taking: [script.permit(60), script.permit(60)]),
            Call(taking: [script.permit(1), script.permit(11, rule: "billed")]),
            Call(charging: [script.permit(1), script.permit(201)]),
        ]
        for (i, call) in calls.enumerated() {
            let decision: Decision = script.decide(call)
            #expect(decision.outcome == .limited && decision.retryAfter == -1 && script.home() == nil, "call \(i)")
        }
        let pair = Call(taking: [script.permit(1, rule: "billed"), script.permit(1)])
        #expect(script.take(2, rule: "billed", id: "b").isAllowed)
        #expect(script.decide(pair.idempotent(by: IdempotencyKey("b"))).isConflict && script.home() == nil)
        #expect(script.takeAll() == 80)
        // This call could pass tomorrow.
        #expect(script.take(100, id: "c").retryAfter > 0 && script.home() == .idempotencyKey)
    }

    @Test func allowancesReturnBeforeTheMove() throws {
        let script = Script([try rule("r", 10_000, per: 1_000 * day)])
        for i in 0..<150 { script.take(10, at: i % 3) }
        #expect(script.take(10, id: "a").outcome == .allowed)
        #expect(script.used() == [1_510])
    }

    @Test func aRuleThatStaysWithItsOwnersTakesNoId() {
        let script = Script([slow.counted(by: .owners)])
        script.take(60)
        #expect(script.take(10, id: "a").outcome == .unavailable)
        #expect(script.home() == nil)
        #expect(script.takeAll() == 40)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>) func anOwnerThatLagsAdmitsNothingMore(seed: UInt64) {
        let script = Script(seed: seed, [fast])
        let (start, owner, other) = (script.cluster.time, script.owner, script.other)
        script.take(60, at: owner)
        script.cluster.nodes[owner].isCutFromLog = true
        script.begin(script.call(10, id: "a", at: other), at: other, for: 50 * millisecond)
        var passed: Int64 = 60
        while passed < 200, script.take(1, at: owner).isAllowed { passed += 1 }
        if script.finishBegun(after: 2 * second)?.isAllowed == true { passed += 10 }
        passed += script.takeAll(at: [other])
        script.cluster.heal()
        script.cluster.run(for: second)
        passed += script.takeAll()
        #expect(script.home() == .idempotencyKey)
        #expect(passed > 85 && passed <= most(since: start, in: script))
    }

    @Test(arguments: [0, 1, 2, 4, 8, 16] as [Int64], 1...2 as ClosedRange<UInt64>)
    func aCrashDuringTheMoveCostsOnlyTheSlack(milliseconds: Int64, seed: UInt64) {
        let script = Script(seed: seed, [fast])
        let (start, owner, other) = (script.cluster.time, script.owner, script.other)
        // The log does not hear of these.
        for _ in 0..<4 { script.take(1, at: owner) }
        script.begin(script.call(10, id: "a", at: other), at: other, for: milliseconds * millisecond)
        script.cluster.crash(owner)
        _ = script.finishBegun(after: 2 * second)
        #expect(script.take(10, id: "a", at: other).outcome == .allowed)
        let passed: Int64 = 14 + script.takeAll()
        #expect(passed >= 94 && passed <= most(since: start, in: script))
    }

    @Test(arguments: [0, 1, 2, 4, 8, 16] as [Int64]) func aResetDuringTheMoveLasts(milliseconds: Int64) {
        let script = Script([slow])
        script.take(60)
        script.begin(script.call(1, id: "a", at: 0), at: 0, for: milliseconds * millisecond)
        let reset = KeyRequest(rule: "r", key: Array("k".utf8), action: .reset)
        guard case .done = script.cluster.answer(to: reset, at: 1) else {
            Issue.record("the reset has failed")
            return
        }
        #expect(script.finishBegun(after: second)?.outcome == .allowed)
        // The call comes before the reset or after it.
        #expect((99...100).contains(script.takeAll()))
    }
}
