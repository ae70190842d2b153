import MillraceClusterState
import MillraceLimiterModel
import MillraceModelRuns
import MillraceNodeRuntime
import Raft
import TestSupport
import Testing

@testable import MillraceSimulator

/// A call that has got 503 does not come back later.
struct LateCallTests {
    private let rule = Model.Rule(
        "r", quotas: quota(10, in: 30 * day), plans: ["free": Model.Plan(), "pro": Model.Plan()])

    /// Makes a call at a node without a majority, and another one at the others ten seconds later.
    private func state(after lost: Model.Call, then repeated: Model.Call, at node: Int) -> Model.State? {
        let run = ModelRun(rule)
        run.cluster.network.partition([[node], [(node + 1) % 3, (node + 2) % 3]])
        #expect(run.answers(to: lost, at: node) == [Model.Answer(.unavailable)])
        run.cluster.run(for: 10_000_000_000)
        #expect(run.call(repeated, at: (node + 1) % 3).status == .ok)
        run.cluster.heal()
        run.cluster.run(for: 2_000_000_000)
        return run.change(.look, at: node).state
    }

    @Test(arguments: Tier.sample(0..<3))
    func itDoesNotOverwriteAConfirmedChange(node: Int) {
        let (free, pro) = (
            Model.Call.key(rule: "r", key: "k", .plan("free")), Model.Call.key(rule: "r", key: "k", .plan("pro"))
        )
        #expect(state(after: free, then: pro, at: node)?.plan == "pro")
    }

    @Test(.slow) func aRepeatedGrantOrChargeCountsOnce() {
        let (grant, charge) = (
            Model.Call.key(rule: "r", key: "k", .grant(5)), Model.Call.charge(Model.Permit("r", "k", cost: 4))
        )
        #expect(state(after: grant, then: grant, at: 0)?.quotas.first?.limit == 15)
        #expect(state(after: charge, then: charge, at: 1)?.quotas.first?.used == 4)
    }

    @Test(arguments: 0..<3)
    func aReservationThatTimedOutComesBackOnce(node: Int) {
        let run = ModelRun(Model.Rule("r", quotas: quota(100, in: day)))
        run.take(50)
        // A fresh look lets the node read the account without the log.
        _ = run.answers(to: .key(rule: "r", key: "k", .look), at: node)
        for other in 0..<3 where other != node { run.cluster.pause(other, for: 1_100_000_000) }
        #expect(
            run.answers(to: .reserve(id: 1, Model.Permit("r", "k", cost: 20)), at: node) == [Model.Answer(.unavailable)]
        )
        run.cluster.run(for: 2_000_000_000)
        // An embedded client cancels what has timed out.
        _ = run.answers(to: .commit(id: 1, actual: 0), at: node)
        #expect(run.look()?.quotas.first?.used == 50)
    }

    @Test(arguments: [true, false])
    func theJudgeLetsOnlyAnUnansweredReservationVanishAfterARace(isAnswered: Bool) {
        let time = Double(february20)
        let reserve = Model.Call.reserve(id: 1, Model.Permit("r", "k", cost: 8))
        let take = Model.Call.acquire([Model.Permit("r", "k", cost: 5)])
        var (histories, model) = (Histories(precision: 0.1), Model())
        #expect(histories.check(.put(rule), [model.apply(.put(rule), at: time)], at: time) == nil)
        let (reserved, refused) = (model.apply(reserve, at: time), model.apply(take, at: time))
        let race = [
            Histories.Concurrent(reserve, answer: isAnswered ? reserved : nil, metFault: true),
            Histories.Concurrent(take, answer: refused, metFault: false),
        ]
        #expect(histories.check(race, at: time) == nil)
        _ = model.apply(.commit(id: 1, actual: 0), at: time)
        #expect((histories.check(take, [model.apply(take, at: time + 1)], at: time + 1) == nil) == !isAnswered)
    }

    @Test func theLogIgnoresAMessageThatWasLongOnItsWay() throws {
        let run = ModelRun(rule)
        let leader = try #require(run.cluster.leader)
        let node = (leader + 1) % 3
        _ = run.look()
        var late: [PeerMessage] = []
        run.cluster.eavesdropper = { _, message, _, _ in
            if case .raft(let sent) = message, case .forward(let bytes) = sent.body,
                case .accounts? = try? Command(decoding: bytes)
            {
                late.append(message)
            }
        }
        run.cluster.network.setCut(from: node, to: leader, true)
        #expect(run.answers(to: .key(rule: "r", key: "k", .plan("free")), at: node) == [Model.Answer(.unavailable)])
        run.cluster.run(for: 5_000_000_000)
        try #require(!late.isEmpty)
        for message in late {
            run.cluster.act(leader) { runtime, now in
                try? runtime.receive(message, from: NodeID(UInt32(node + 1)), now: now)
            }
            run.cluster.run(for: 10_000_000)
        }
        #expect(try #require(run.change(.look, at: leader).state).plan == nil)
    }

    /// The network keeps the messages with the change, and delivers them with copies of all earlier ones.
    @Test func aChangeOfRulesDoesNotComeBack() throws {
        let run = ModelRun(rule)
        let leader = try #require(run.cluster.leader)
        let node = (leader + 1) % 3
        var late: [PeerMessage] = []
        run.cluster.eavesdropper = { [unowned run] _, message, _, _ in
            guard case .raft(let sent) = message, case .forward(let bytes) = sent.body,
                case .rules(let changes, _, _, _)? = try? Command(decoding: bytes)
            else { return }
            late.append(message)
            if !changes.isEmpty { run.cluster.network.setCut(from: node, to: leader, true) }
        }
        #expect(run.answers(to: .delete(rule: "r"), at: node) == [Model.Answer(.unavailable)])
        run.cluster.heal()
        run.cluster.run(for: 5_000_000_000)
        try #require(!late.isEmpty && run.cluster.leader == leader)
        for message in late {
            run.cluster.act(leader) { runtime, now in
                try? runtime.receive(message, from: NodeID(UInt32(node + 1)), now: now)
            }
            run.cluster.run(for: 100_000_000)
        }
        #expect(run.take(1, at: leader).status == .ok)
    }

    @Test(arguments: Tier.sample(0..<3))
    func noneGets503AtANodeThatIsReadyAgain(node: Int) throws {
        let run = ModelRun(rule)
        let others = [(node + 1) % 3, (node + 2) % 3]
        run.reserve(5, as: 1)
        for other in others { run.cluster.crash(other, parts: 3) }
        for _ in 0..<3 { #expect(run.answers(to: .commit(id: 1, actual: 1), at: node)[0].status == .unavailable) }
        for other in others { run.cluster.start(other) }
        func isReady() -> Bool {
            let now = run.cluster.nodes[node].clock(at: run.cluster.time)
            return run.cluster.nodes[node].process!.runtime.notReadyReason(now: now) == nil
        }
        for _ in 0..<10_000 where !isReady() { run.cluster.run(for: 1_000_000) }
        try #require(isReady())
        #expect(run.answers(to: .acquire([Model.Permit("r", "k")]), at: node)[0].status == .ok)
    }

    @Test func aRepeatCountsOnceUnderARuleWithOnlyARate() {
        let run = ModelRun(Model.Rule("r", rate: daily(10)))
        for node in 0..<3 { run.call(.once(id: "a", .acquire([Model.Permit("r", "k", cost: 3)])), at: node) }
        #expect(run.look()?.rateRemaining == 7 && run.disagreement == nil)
    }
}
