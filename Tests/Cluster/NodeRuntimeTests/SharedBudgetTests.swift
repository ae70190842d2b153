import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import MillraceOwners
import Raft
import TestSupport
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// The buckets of rules without a quota have one budget, whether the owners or the log count them.
@Suite(.slow) struct SharedBudgetTests {
    /// Room for 2,048 buckets, and for 576 customers.
    private let script: Script

    init() throws {
        let plans: [Plan] = [try Plan(name: "pro", limit: limit(20, per: day, burst: 20))]
        script = Script(
            [
                try rule("r", 10, per: day).with(quotas: [], plans: plans), try rule("owned", 10, per: day),
                try rule("logged", 10, per: day).counted(by: .log),
                try Rule(name: "api", limit: .unlimited).with(quotas: [Quota(tokens: 100, per: .calendar(.month))]),
            ], keyMemory: 32 * RangeID.count * KeyBudget.quietBytes)
        script.cluster.run(for: second)
    }

    /// Asks once for each key, all at once, and returns how many have passed.
    private func admitted(_ keys: [String], rule: String) -> Int {
        let calls: [Call] = keys.map { key in
            Call(taking: 1, from: script.cluster.bucket(0, rule: rule, key: key)!, key: Array(key.utf8))
        }
        return script.cluster.answers(to: calls, at: 0).count { $0.decision.isAllowed }
    }

    /// Asks for 2,600 new keys, and returns how many have passed.
    private func flood(_ rule: String) -> Int {
        defer { script.cluster.run(for: second) }
        return (0..<13).reduce(0) { sum, round in sum + admitted((0..<200).map { "\(round)-\($0)" }, rule: rule) }
    }

    private func admitsNewKeys(_ rule: String, prefix: String = "new") -> Bool {
        admitted((0..<4).map { "\(prefix)\($0)" }, rule: rule) == 4
    }

    @Test func otherRulesGoOnAfterAFloodedRuleHasMoved() {
        script.take(1)
        #expect(flood("r") > 1_600)
        #expect(script.take(1, id: "moves").isAllowed && script.home() == .idempotencyKey)
        for round in ["before", "after"] {
            script.cluster.run(for: 3 * second)
            #expect(script.take(1, rule: "api", id: round).isAllowed)
            for rule in ["api", "owned", "logged"] { #expect(admitsNewKeys(rule, prefix: round), "\(rule), \(round)") }
            script.cluster.stopTogether([0, 1, 2])
            script.cluster.startAll()
        }
    }

    @Test(arguments: [["owned", "logged"], ["logged", "owned"]]) func twoFloodsShareOneBudget(rules: [String]) {
        let passed: [Int] = rules.map { flood($0) }
        #expect(passed[0] > 1_600 && passed[1] > 100 && passed[0] + passed[1] <= 2_100, "\(passed)")
        #expect(admitsNewKeys("api"))
    }

    @Test func aCustomerWithAStoredPlanFindsRoomInAFloodedRule() {
        let keys: [String] = (0..<20).map { "customer \($0)" }
        let items = keys.map { KeyRequest.Item(key: Array($0.utf8), action: .plan("pro")) }
        #expect(script.cluster.answer(to: KeyRequest(rule: "r", items: items), at: 0).hasChanged)
        #expect(flood("r") < 2_000)
        #expect(admitted(keys, rule: "r") == 20)
    }

    /// In a snapshot, a bucket has up to 52 bytes, a customer 216 and an id 40.
    @Test func fullBudgetsMakeASnapshotThatFollowersAccept() {
        var configuration: NodeConfiguration = script.cluster.nodes[0].process!.runtime.configuration
        configuration.keyMemory = 1 << 40
        let room = AccountBudget.Amounts(
            keyMemory: configuration.maximumKeys * NodeConfiguration.bytesPerKey, buckets: KeyBudget.maximumKeys)
        let bytes: Int = 52 * room.buckets + 216 * room.places + 40 * (room.ids + room.ids / 4)
        #expect(bytes < 7_000_000_000 && bytes + bytes / 2 < configuration.raft.maximumSnapshotBytes)
    }
}
