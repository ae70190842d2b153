import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// What nodes add to a customer's life in the log: waiting for loans, batches without calls, and the formats.
struct CustomerTests {
    private func shop(_ tokens: Int64 = 10_000, notifyAt: [Int] = []) throws -> Rule {
        try Rule(name: "r", limit: .unlimited).with(
            quotas: [Quota(tokens: tokens, per: .duration(day))],
            plans: [Plan(name: "small", quotas: [Quota(tokens: 10, per: .duration(day))])]
        ).keeping(Bookkeeping(notifyAt: notifyAt))
    }

    @discardableResult
    private func change(_ actions: KeyRequest.Action..., in script: Script, at node: Int = 0) -> KeyAnswer {
        script.cluster.answer(
            to: KeyRequest(rule: "r", items: actions.map { .init(key: Array("k".utf8), action: $0) }), at: node)
    }

    private func notices(at node: Int, in script: Script) -> [NoticePage.Entry] {
        script.cluster.nodes[node].process!.runtime.notices(after: nil, top: 100) { _ in true }!.notices
    }

    @Test func aRefundWaitsForTheLoanThatHasServedItsCalls() throws {
        let script = Script([try shop()])
        for _ in 0..<100 { script.take(1, at: 1) }
        #expect(change(.refund(5_000), in: script) == .refunded(100, isReplayed: false))
        #expect(script.used() == [0])
    }

    @Test func aRefundEndsTheRefusalsThatNodesRemember() throws {
        let script = Script([try shop(30)])
        #expect(script.takeAll() == 30)
        for _ in 0..<30 { script.take(1, at: 1) }
        #expect(change(.refund(3), in: script, at: 1) == .refunded(3, isReplayed: false))
        #expect(script.take(1, at: 1).isAllowed)
    }

    @Test func aPlanEndsWithoutAnyCall() throws {
        let script = Script([try shop(notifyAt: [80])])
        script.take(9)
        guard case .done(let state?) = change(.until(.after(3 * second), then: "small"), .thenSameWindow, in: script)
        else {
            Issue.record("no state")
            return
        }
        #expect(state.planEnd?.then == "small" && notices(at: 2, in: script).isEmpty)
        script.cluster.run(for: 5 * second)
        #expect(notices(at: 2, in: script).map(\.notice.at) == [state.planEnd?.until])
    }

    @Test func theLoanOfADeadNodeBringsItsNoticeAtAllNodes() throws {
        let script = Script([try shop(notifyAt: [1]).lending()])
        let node: Int = script.cluster.living.first { $0 != script.cluster.leader }!
        var spent: Int = 0
        while spent < 99, script.cluster.nodes[node].process!.runtime.replica.state.accounts.awaitsLoans == false {
            script.take(1, at: node)
            spent += 1
        }
        #expect(spent < 99 && notices(at: node, in: script).isEmpty)
        script.cluster.crash(node, parts: 3)
        script.cluster.run(for: 4 * second)
        script.cluster.start(node)
        script.cluster.run(for: second)
        let all: [[NoticePage.Entry]] = (0..<3).map { notices(at: $0, in: script) }
        #expect(all[0].count == 1 && Set(all).count == 1)
    }

    @Test(arguments: [false, true]) func anErasedKeyIsNewAndNotAmongTheBusyOnes(hasQuota: Bool) throws {
        let script = Script([hasQuota ? try shop(100) : try rule("r", 100, per: day)])
        for i in 0..<90 { script.take(1, at: i % 3) }
        #expect(change(.erase, in: script) == .done(nil))
        script.cluster.run(for: second / 10)
        for node in 0..<3 {
            #expect(script.cluster.act(node) { runtime, now in runtime.hotKeys(10, rule: "r", now: now) }.isEmpty)
        }
        #expect(script.takeAll() == 100)
    }

    @Test func theLogWritesDownAPlansEndAtOnce() throws {
        let script = Script([try shop()])
        change(.plan("small"), in: script)
        change(.until(.after(300 * millisecond), then: nil), in: script)
        script.cluster.run(for: 450 * millisecond)
        #expect(script.cluster.nodes[0].process!.runtime.accountFigures.plans == 0)
    }
}
