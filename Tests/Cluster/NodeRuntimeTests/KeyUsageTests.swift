import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// Usage belongs to the key, whatever its limit.
struct KeyUsageTests {
    @Test func aLookDoesNotPutItsRateInForce() throws {
        let cluster = cluster(seed: 2, [])
        let (slow, fast) = (try limit(10, per: day, burst: 10), try limit(10, burst: 10))
        _ = cluster.decide(0, slow, key: "k", cost: 6)
        #expect(cluster.decide(0, fast, key: "k", cost: 0)?.remaining == 4)
        cluster.run(for: second)
        #expect(cluster.decide(0, slow, key: "k", cost: 0)?.remaining == 4)
    }

    @Test(arguments: [0, 1] as [Int64])
    func otherNumbersDoNotHideWhatACrashedOwnerHasAdmitted(cost: Int64) throws {
        let cluster = cluster(seed: 8, [])
        let usual = try limit(10, burst: 500)
        let owner = cluster.owner(of: cluster.bucket(0, limit: usual, key: "k")!.range)!
        #expect(cluster.decide(owner, usual, key: "k", cost: 45)?.remaining == 455)
        cluster.crash(owner, parts: 3)
        _ = cluster.decide(cluster.living[0], try limit(10, burst: 1), key: "k", cost: cost)
        let look = try #require(cluster.decide(cluster.living[0], usual, key: "k", cost: 0))
        #expect(look.remaining < 465)
    }

    @Test func aRefusalIsNotRememberedAfterAFasterLimit() throws {
        let cluster = cluster(seed: 3, [])
        let (slow, fast) = (try limit(2, per: day, burst: 2), try limit(10, burst: 10))
        for i in 0..<6 { _ = cluster.decide(i % 3, slow, key: "k") }
        _ = cluster.decide(0, fast, key: "k")
        cluster.run(for: second)
        #expect(cluster.decide(1, slow, key: "k")?.remaining == 1)
    }

    @Test func twoRatesAtOnceAreBothAnswered() throws {
        let cluster = cluster(seed: 4, [])
        cluster.keepsDecisions = true
        let limits = [try limit(30, per: day, burst: 30), try limit(30, per: 2 * day, burst: 30)]
        let numbers = (0..<40).map { i in
            cluster.request(i % 3, cluster.known(i % 3, limit: limits[i % 2], key: "k")!, cost: 1)!
        }
        cluster.run(for: second / 2)
        let outcomes = numbers.map { cluster.decisions[$0]?.outcome }
        #expect(outcomes.count { $0 == .allowed } == 30 && outcomes.count { $0 == .limited } == 10)
    }

    @Test func aSleepingKeyDrainsAtTheRateInForce() throws {
        let cluster = cluster(seed: 5, [try rule("slowed", 10, per: 2 * second), try rule("sped", 10, per: day)])
        _ = cluster.decide(0, rule: "sped", key: "k", cost: 10)
        // The next owner knows this key only from the log.
        cluster.crash(cluster.owner(rule: "sped", key: "k"), parts: 3)
        cluster.run(for: 2 * second)
        let node = cluster.living[0]
        _ = cluster.decide(node, rule: "slowed", key: "k", cost: 10)
        cluster.change(node, [.put(try rule("slowed", 10, per: day)), .put(try rule("sped", 10, per: 2 * second))])
        cluster.run(for: 3 * second)
        #expect(cluster.remaining("k", rule: "slowed") == 0)
        #expect(cluster.remaining("k", rule: "sped") == 10)
    }

    @Test func operatorsSeeTheUsageOfAKeyThatOnlyTheLogKnows() throws {
        let cluster = cluster(seed: 9, [try rule("r", 10, per: day)])
        _ = cluster.decide(0, rule: "r", key: "k", cost: 7)
        cluster.crash(cluster.owner(rule: "r", key: "k"), parts: 3)
        cluster.run(for: 2 * second)
        #expect(cluster.act(cluster.owner(rule: "r", key: "k")) { $0.key("k", ofRule: "r", now: $1)?.tokens } == 3)
    }

    @Test func whatWasOnlyLentTakesNoKeyIntoDebt() throws {
        let cluster = cluster(seed: 6, [try rule("r", 1_000_000, per: second)])
        for i in 0..<3 { cluster.load(i, rule: "r", key: "k", perSecond: 200, until: cluster.time + second) }
        cluster.run(for: second - 20 * millisecond)
        cluster.change(0, [.put(try rule("r", 100, per: second))])
        cluster.run(for: second + second / 10)
        #expect(cluster.remaining("k") == 100)
    }

    @Test(.slow, arguments: Tier.sample([3, 1])) func aBusyKeyWithTwoLimitsInTurnGetsTheLargerOne(nodes: Int) throws {
        let cluster = cluster(seed: 10, [])
        let limits = [try limit(100, per: day, burst: 100), try limit(1_100, per: day, burst: 1_100)]
        var admitted = 0
        for i in 0..<4_000 {
            // In runs, so that the larger limit gets allowances.
            let limit = limits[i % 50 == 49 ? 0 : 1]
            if cluster.decide(i % nodes, limit, key: "k")?.isAllowed == true { admitted += 1 }
            if i == 2_500 { cluster.run(for: 3 * second) }
        }
        #expect(admitted == 1_100)
    }

    @Test(arguments: [100, 4_000] as [Int64]) func whatWasOnlyLentComesBackAtTheNewRate(tokens: Int64) throws {
        let cluster = cluster(seed: 11, [try rule("r", 3_000, per: day).lending()])
        for i in 0..<900 { #expect(cluster.decide(i % 3, rule: "r", key: "k")?.isAllowed == true) }
        #expect(try #require(cluster.remaining("k")) < 2_100)
        cluster.change(0, [.put(try rule("r", tokens, per: day))])
        cluster.run(for: second / 10)
        cluster.change(0, [.put(try rule("r", 5_000, per: day))])
        cluster.run(for: 3 * second)
        #expect(cluster.remaining("k") == 4_100)
        cluster.crash(cluster.owner(rule: "r", key: "k"), parts: 3)
        cluster.run(for: 2 * second)
        #expect(cluster.remaining("k") == 4_100)
    }

    @Test func aNodeThatLagsDoesNotBringTheOldRateBack() throws {
        let cluster = cluster(seed: 7, [try rule("r", 1_000, per: second)])
        let lagging = (cluster.leader! + 1) % 3
        let key = cluster.key("k", rule: "r", ownedBy: cluster.leader!)
        cluster.nodes[lagging].isCutFromLog = true
        cluster.change(cluster.leader!, [.put(try rule("r", 10, per: day))])
        #expect(cluster.decide(cluster.leader!, rule: "r", key: key, cost: 9)?.isAllowed == true)
        cluster.keepsDecisions = true
        let numbers = (0..<3).map { _ in cluster.request(lagging, rule: "r", key: key)! }
        cluster.run(for: second / 5)
        cluster.heal()
        cluster.run(for: second / 2)
        #expect(numbers.map { cluster.decisions[$0]?.outcome } == [.allowed, .limited, .limited])
    }
}
