import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import MillraceSimulator
import TestSupport
import Testing

/// Nobody within the limit is refused (docs/internals/proof.md).
struct SecondPromiseTests {
    private let month = 30 * day

    @Test func newKeysAreFullSixSecondsAfterACrash() throws {
        let cluster = cluster(
            seed: 1, [try rule("daily", 1, per: day), try rule("hourly", 3_600, per: 3_600 * second)])
        _ = cluster.decide((0..<60).map { "old\($0)" }, rule: "daily")
        cluster.crash(cluster.leader!, parts: 3)
        cluster.run(for: 6 * second)
        let keys = (0..<60).map { "new\($0)" }
        #expect(cluster.decide(keys, rule: "daily").count(where: \.isAllowed) == 60)
        #expect(cluster.decide(keys, rule: "hourly").map(\.remaining) == Array(repeating: 3_599, count: 60))
    }

    @Test func crashesCostAQuietKeyNoToken() throws {
        let cluster = cluster(seed: 2, [try rule("r", 10_000, per: month)])
        for _ in 0..<4 {
            #expect(cluster.decide(0, rule: "r", key: "k")?.isAllowed == true)
            cluster.crash(cluster.owner(rule: "r", key: "k"), parts: 3)
            cluster.run(for: second / 2)
            cluster.startAll()
        }
        #expect(cluster.remaining("k") == 9_996)
    }

    @Test(.slow, arguments: [false, true])
    func aCrashCostsABusyKeyAtMostTwoSecondsOfItsSpending(isExact: Bool) throws {
        let cluster = cluster(seed: 3, [try rule("r", 10_000, per: month).lending(!isExact)])
        let owner = cluster.owner(rule: "r", key: "k")
        for i in 0..<3 { cluster.load(i, rule: "r", key: "k", perSecond: 100, until: cluster.time + 2 * second) }
        cluster.run(for: 2 * second + 20 * millisecond)
        cluster.crash(owner, parts: 3)
        cluster.run(for: 2 * second)
        let lost = 10_000 - cluster.granted("k") - (try #require(cluster.remaining("k")))
        #expect(cluster.granted("k") > 500)
        #expect(isExact ? lost == 0 : (1...300).contains(lost), "\(lost) tokens are lost")
    }

    @Test func aKeyThatHasGoneQuietLosesNothing() throws {
        let cluster = cluster(seed: 4, [try rule("r", 10_000, per: month).lending()])
        let client = cluster.addClient()
        cluster.run(for: second / 5)
        for i in 0..<3 { cluster.load(i, rule: "r", key: "k", perSecond: 150, until: cluster.time + second) }
        cluster.clientLoad(client, rule: "r", key: "k", perSecond: 300, until: cluster.time + second)
        cluster.run(for: 4 * second)
        #expect((0..<3).reduce(0) { $0 + cluster.view($1).holderCounters.allowances } > 10)
        #expect(cluster.remaining("k") == 10_000 - cluster.granted("k"))
        cluster.killClient(client)
        for i in 0..<3 { cluster.crash(i, parts: 3) }
        cluster.startAll()
        #expect(cluster.remaining("k") == 10_000 - cluster.granted("k"))
    }

    @Test func aKeyUsesItsWholeLimitAtAnotherNode() throws {
        let cluster = cluster(seed: 5, [try rule("r", 2_000, per: month)])
        for i in 0..<2 { cluster.load(i, rule: "r", key: "k", perSecond: 400, until: cluster.time + second) }
        cluster.run(for: second)
        cluster.load(2, rule: "r", key: "k", perSecond: 500, until: cluster.time + 4 * second)
        cluster.run(for: 4 * second)
        #expect(cluster.granted("k") == 2_000)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test(.slow, arguments: Tier.sample([(3, [0, 1, 2]), (3, [0]), (1, [0]), (3, [1]), (3, [2])], first: 3))
    func aCleanStopCostsNothing(nodes: Int, stopping: [Int]) throws {
        let rules = [try rule("r", 10_000, per: month), try rule("hourly", 3_600, per: 3_600 * second)]
        let cluster = cluster(seed: 6, nodes: nodes, rules)
        for i in 0..<nodes { cluster.load(i, rule: "r", key: "k", perSecond: 200, until: cluster.time + second) }
        cluster.run(for: second + 20 * millisecond)
        cluster.stopTogether(stopping)
        cluster.startAll()
        let keys = (0..<40).map { "new\($0)" }
        #expect(cluster.decide(keys, rule: "hourly").map(\.remaining) == Array(repeating: 3_599, count: 40))
        // Nodes that kept running return their allowances.
        cluster.run(for: second)
        #expect(cluster.remaining("k") == 10_000 - cluster.granted("k"))
    }

    @Test(arguments: [0, 1, 2])
    func stoppingNodesOneAfterTheOtherCostsNothing(first: Int) throws {
        let cluster = cluster(seed: 10, [try rule("r", 3_600, per: 3_600 * second)]) { $0.outageRefill = .never }
        _ = cluster.decide((0..<200).map { "old\($0)" })
        for i in first..<first + 3 { cluster.stopTogether([i % 3]) }
        cluster.startAll()
        #expect(cluster.decide((0..<40).map { "new\($0)" }).map(\.remaining) == Array(repeating: 3_599, count: 40))
    }

    @Test(arguments: [(3, OutageRefill.always, 10), (0, .always, 10), (0, .sameBoot, 0), (3, .never, 0)])
    func anOutageRefills(parts: Int, refill: OutageRefill, tokens: Int64) throws {
        let cluster = cluster(seed: 7, [try rule("r", 10, per: 40 * second)]) { $0.outageRefill = refill }
        #expect(cluster.decide(0, rule: "r", key: "k", cost: 10)?.isAllowed == true)
        cluster.run(for: second / 5)
        for i in 0..<3 { cluster.crash(i, parts: parts) }
        cluster.run(for: 42 * second)
        cluster.startAll()
        #expect(cluster.remaining("k") == tokens)
    }

    @Test func aNodeThatRanThroughAnOutageKnowsItsLength() throws {
        let cluster = cluster(seed: 14, [try rule("r", 1, per: 20 * second)])
        let keys = (0..<30).map { "k\($0)" }
        _ = cluster.decide(keys)
        for node in 0..<2 { cluster.crash(node, parts: 0) }
        cluster.run(for: 21 * second)
        cluster.start(1)
        cluster.run(for: 2 * second)
        #expect(cluster.decide(keys).count(where: \.isAllowed) == 30)
    }

    @Test(.long) func aRestartedNodeTakesAnIdleRangeOverWithItsRefill() throws {
        let cluster = cluster(seed: 13, [try rule("r", 100, per: 1_000 * second)]) { $0.outageRefill = .never }
        let keys = (0..<40).map { "k\($0)" }
        for _ in 0..<3 { _ = cluster.decide(keys) }
        cluster.run(for: 21 * second)
        for node in 0..<2 {
            cluster.crash(node, parts: 3)
            cluster.run(for: second)
            cluster.startAll()
            cluster.run(for: 3 * second)
        }
        #expect(keys.allSatisfy { cluster.remaining($0) ?? 0 >= 99 })
    }

    @Test func aFloodOfKeysHarmsOnlyItsOwnLimit() throws {
        let cluster = cluster(seed: 8, [try rule("flood", 1, per: day), try rule("r", 1_000, per: day)]) {
            $0.keyMemory = 32 * RangeID.count * KeyBudget.quietBytes
        }
        cluster.run(for: second)
        let flood = (0..<13).flatMap { round in cluster.decide((0..<200).map { "\(round)-\($0)" }, rule: "flood") }
        #expect(flood.allSatisfy { $0.isAllowed || $0.outcome == .limited && $0.hasNoRoom && $0.remaining == 0 })
        #expect((26 * RangeID.count...29 * RangeID.count).contains(flood.count(where: \.isAllowed)))
        #expect((0..<8).allSatisfy { cluster.decide(0, rule: "r", key: "new\($0)")?.isAllowed == true })
        cluster.crash(0, parts: 3)
        cluster.run(for: 2 * second)
        let again = cluster.decide((0..<100).map { "0-\($0)" }, rule: "flood")
        #expect(again.count { $0.outcome == .limited && !$0.hasNoRoom } == 100)
    }

    @Test func aKeyThatIsUsedForSeveralPermitsLosesNothingInAHandover() throws {
        let cluster = cluster(seed: 12, [try rule("r", 100_000, per: month).lending()])
        for step in 0..<900 {
            cluster.gather(node: step % 3, [(rule: "r", key: "k", cost: 1)], .spend)
            cluster.run(for: millisecond)
        }
        #expect((0..<3).reduce(0) { $0 + cluster.view($1).holderCounters.allowances } > 10)
        cluster.run(for: second)
        cluster.stopTogether([cluster.owner(rule: "r", key: "k")])
        #expect(cluster.remaining("k") == 99_100)
    }

    @Test func aHandoverCostsAMessageAndNotACommit() throws {
        let cluster = cluster(seed: 13, [try rule("r", 10, per: month)]) {
            $0.syncTime = 30 * millisecond...40 * millisecond
        }
        let range: RangeID = try #require(cluster.bucket(0, rule: "r", key: "k")).range
        cluster.run(for: second)
        let before: Int64 = try #require(cluster.axis(of: range)) - cluster.time
        cluster.stop([cluster.owner(rule: "r", key: "k")])
        cluster.run(for: 2 * second)
        let after: Int64 = try #require(cluster.axis(of: range)) - cluster.time
        #expect(cluster.living.count == 2 && before - after < 5 * millisecond)
    }
}
