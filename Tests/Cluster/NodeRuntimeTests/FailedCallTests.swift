import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore
import Raft
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// A call that a node has answered with 503 is not billed (docs/internals/proof.md, "No bill without a verdict").
struct FailedCallTests {
    enum Kind: CaseIterable { case ofProxy, ofClient, chosenKey, twoPermits, reservation, withoutID }

    private func meter(onIsolation: OnIsolation = .deny) throws -> Rule {
        try Rule(name: "r", limit: .unlimited, onIsolation: onIsolation)
            .with(quotas: [Quota(tokens: 100, per: .calendar(.month))])
    }

    /// A call for 30 tokens.
    private func call(_ kind: Kind = .ofProxy, in script: Script) -> Call {
        let (chosen, automatic): (IdempotencyKey, IdempotencyKey) = (
            IdempotencyKey("a")!, IdempotencyKey("a")!.automatic
        )
        return switch kind {
        case .ofProxy: script.call(30).idempotent(by: automatic)
        case .ofClient: script.call(30).idempotent(by: automatic).attempted(as: .only)
        case .chosenKey: script.call(30).idempotent(by: chosen)
        case .twoPermits: Call(taking: [script.permit(10), script.permit(20)]).idempotent(by: chosen)
        case .reservation:
            Call(reserving: [script.permit(30)], id: 1, life: 60 * second).idempotent(by: automatic).attempted(
                as: .only)
        case .withoutID: script.call(30)
        }
    }

    /// Kills both followers, and returns the leader. It has all that the cluster will commit afterwards.
    private func killFollowers(of script: Script) -> Int {
        #expect(script.take(1).isAllowed)
        let leader: Int = script.cluster.leader!
        for node in 0..<3 where node != leader { script.cluster.crash(node) }
        return leader
    }

    private func startOneFollower(of leader: Int, in script: Script) {
        script.cluster.start((leader + 1) % 3)
        script.cluster.run(for: 6 * second)
    }

    @Test(arguments: Kind.allCases, [0, 70 * 60 * second])
    func bothFollowersDie(kind: Kind, outage: Int64) throws {
        let script = Script([try meter()])
        let leader: Int = killFollowers(of: script)
        #expect(script.decide(call(kind, in: script), at: leader).outcome == .unavailable)
        script.cluster.run(for: 2 * second)
        script.cluster.skip(outage)
        startOneFollower(of: leader, in: script)
        #expect(script.used() == [1])
        let repeated: Decision = script.decide(call(kind, in: script))
        #expect(repeated.isAllowed && !repeated.isReplayed && script.used() == [31])
    }

    @Test(arguments: [true, false])
    func aNodeThatStopsInOrderWithdrawsAfterItsRestartAndOneThatIsKilledCannot(isKilled: Bool) throws {
        let script = Script([try meter()])
        let leader: Int = killFollowers(of: script)
        #expect(script.decide(call(in: script), at: leader).outcome == .unavailable)
        if isKilled { script.cluster.crash(leader) } else { script.cluster.stop([leader]) }
        script.cluster.run(for: 3 * second)
        script.cluster.start(leader)
        startOneFollower(of: leader, in: script)
        #expect(script.used() == [isKilled ? 31 : 1])
    }

    @Test func aChargeAndACallThatHasPassedInIsolationStay() throws {
        for (rule, isCharge) in [(try meter(), true), (try meter(onIsolation: .allow), false)] {
            let script = Script([rule])
            let (leader, permit): (Int, JointCall.Permit) = (killFollowers(of: script), script.permit(30))
            let asked: Call = isCharge ? Call(charging: 30, to: permit.bucket, key: permit.key) : script.call(30)
            #expect(script.decide(asked.idempotent(by: IdempotencyKey("a")), at: leader).isAllowed == !isCharge)
            startOneFollower(of: leader, in: script)
            #expect(script.used() == [31])
        }
    }

    @Test func anEmbeddedClientEndsDuringTheOutage() throws {
        let script = Script([try meter()])
        script.cluster.addClient()
        script.cluster.run(for: second)
        let node: Int = try #require(script.cluster.clients[0].node)
        for other in 0..<3 where other != node { script.cluster.cut(from: other, to: node) }
        script.cluster.submit([call(.ofClient, in: script).request], client: 0)
        script.cluster.run(for: second / 2)
        script.cluster.killClient(0)
        script.cluster.run(for: 3 * second)
        #expect(script.take(0, at: (node + 1) % 3).remaining == 70)
        script.cluster.heal()
        script.cluster.run(for: 3 * second)
        #expect(script.used() == [0])
    }

    /// A follower passes the call on, and then hears nothing.
    @Test(arguments: [false, true], [false, true])
    func aDeafFollowerWithdrawsOnlyItsOwnAttempt(isRepeated: Bool, getsSnapshot: Bool) throws {
        let script = Script([try meter()]) {
            if getsSnapshot { ($0.conditions.compactAfterEntries, $0.conditions.retainedBytes) = (5, 0) }
        }
        let leader: Int = script.cluster.leader!
        let follower: Int = (leader + 1) % 3
        #expect(script.take(1, at: follower).isAllowed)
        script.cluster.cut(from: leader, to: follower)
        #expect(script.decide(call(in: script), at: follower).outcome == .unavailable)
        if isRepeated { #expect(script.decide(call(in: script), at: leader).isReplayed) }
        for _ in 0..<20 { script.take(1, at: leader) }
        #expect(script.take(0, at: leader).remaining == 49)
        let snapshots: Int = script.cluster.marks[.snapshotAdopted]
        script.cluster.heal()
        script.cluster.run(for: 3 * second)
        #expect((script.cluster.marks[.snapshotAdopted] > snapshots) == getsSnapshot)
        #expect(script.used() == [isRepeated ? 51 : 21])
    }
}
