import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// A proxy's call with an id waits for its turn. One call has passed before, so the quota shows 1 or 2.
struct ProxyTurnTests {
    private let script: Script

    init() throws {
        let rule = try Rule(
            name: "r", limit: Limit(tokens: 1, per: 60 * second, burst: 1), onLimit: .delay(90 * second))
        script = Script([try rule.with(quotas: [Quota(tokens: 100, per: .calendar(.month))])])
        script.take(1)
    }

    private var billed: Int64? { script.used().last }

    private func ask(at node: Int, attempt: Attempt? = nil) -> Decision {
        let call: Call = script.call(1, at: node).idempotent(by: IdempotencyKey("a")!.automatic).attempted(as: attempt)
        let decision: Decision = script.decide(call, at: node)
        #expect(decision.isAllowed && decision.dueIn > 40 * second)
        return decision
    }

    private func leave(_ decision: Decision, at node: Int) {
        script.cluster.act(node) { runtime, _ in runtime.abandon(turns: [decision.turnNumber]) }
        script.cluster.run(for: second)
    }

    @Test func aVisitorWhoLeavesIsNotBilledAndFreesItsTurn() {
        leave(ask(at: 0), at: 0)
        #expect(billed == 1)
        let again: Decision = ask(at: 1)
        #expect(!again.isReplayed && again.dueIn <= 60 * second && billed == 2)
    }

    @Test func aRepeatAtAnotherNodeIsBilledOnceUntilItsVisitorLeavesToo() {
        let (first, repeated): (Decision, Decision) = (ask(at: 0), ask(at: 1))
        #expect(repeated.isReplayed && billed == 2)
        leave(first, at: 0)
        #expect(billed == 2)
        leave(repeated, at: 1)
        #expect(billed == 1)
    }

    @Test func aNodeThatStopsWithdrawsItsAttempt() {
        _ = ask(at: 2)
        script.cluster.stop([2])
        script.cluster.run(for: 5 * second)
        #expect(billed == 1)
    }

    @Test func aClientKeepsItsTurnForItsRepeat() {
        leave(ask(at: 0, attempt: .only), at: 0)
        #expect(billed == 2)
    }
}
