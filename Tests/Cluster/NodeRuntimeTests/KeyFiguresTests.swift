import MillraceLimiterCore
import MillraceSimulator
import Testing

@testable import MillraceNodeRuntime

/// What a node tells operators about a key that another node owns.
@Suite struct KeyFiguresTests {
    @Test func aKeyHasItsRangeAndOwner() throws {
        let cluster = cluster(seed: 1, [try Rule(name: "r", limit: limit(10, burst: 10))])
        let key = cluster.key("k", rule: "r", ownedBy: 1)
        _ = cluster.decide(0, rule: "r", key: key)
        let range = cluster.bucket(0, rule: "r", key: key)?.range.index
        let listed = cluster.act(0) { runtime, now in runtime.hotKeys(1, rule: "r", now: now).first }
        let followed = cluster.act(2) { runtime, now in runtime.key(key, ofRule: "r", now: now) }
        // Nodes are numbered from 1.
        for shown in [listed, followed] { #expect(shown?.range == range && shown?.owner == 2) }
    }

    @Test func requestsThatWaitForTheirTurnAreNotShownAsRefused() throws {
        let cluster = cluster(seed: 1, [try Rule(name: "r", limit: limit(20, burst: 1), onLimit: .delay(10 * second))])
        let key = cluster.key("k", rule: "r", ownedBy: 1)
        for _ in 0..<60 {
            cluster.request(0, rule: "r", key: key, wait: 10 * second)
            cluster.run(for: 25 * millisecond)
        }
        let listed = try #require(cluster.act(0) { runtime, now in runtime.hotKeys(1, rule: "r", now: now).first })
        #expect(listed.admittedPerSecond > 0 && listed.refusedPerSecond == 0)
    }

    @Test func theShareLeftFollowsTheRefillAfterTheLastRequest() throws {
        let cluster = cluster(seed: 1, [try Rule(name: "r", limit: limit(1, per: 10 * second, burst: 4))])
        _ = cluster.decide(0, rule: "r", key: cluster.key("k", rule: "r", ownedBy: 1), cost: 4)
        for (seconds, share): (Int64, Double) in [(0, 0), (15, 0.25), (35, 0.75), (600, 1)] {
            let shares = cluster.act(0) { runtime, now in runtime.smallestShares(now: now + seconds * second) }
            #expect(shares.map(\.share) == [share])
        }
    }

    @Test(arguments: [true, false]) func keysWithSlotsAreListed(hasRate: Bool) throws {
        let rate = try Limit(tokens: 10, per: second, burst: 10)
        let rule = try Rule(name: "r", limit: hasRate ? rate : .unlimited).limiting(to: Concurrency(slots: 2))
        let cluster = cluster(seed: 1, [rule])
        for _ in 0..<3 { cluster.takeSlot(0, rule: "r", key: "gpu", .init(duration: 5 * second)) }
        cluster.run(for: 1_200 * millisecond)
        let listed = cluster.act(0) { runtime, now in runtime.hotKeys(9, rule: nil, now: now) }
        let key = try #require(listed.first)
        #expect("\(key.key) \(key.tokens)/\(key.limit)" == (hasRate ? "gpu 10/10" : "gpu 0/2"))
        #expect(key.refusedPerSecond > 0)
        #expect(key.admittedPerSecond == 2 * key.refusedPerSecond)
    }

    @Test func keysWithSlotsAreLimitedAndForgotten() {
        var keys = SlotKeys()
        for i in 0...UInt64(SlotKeys.maximumCount) {
            keys.count(BucketID(high: i, low: 0), rule: "r", key: [], isGranted: true, now: ClockTime(ns: 0))
        }
        keys.refresh(now: ClockTime(ns: second))
        #expect(keys.entries.count == SlotKeys.maximumCount)
        keys.refresh(now: ClockTime(ns: 2 * second))
        #expect(keys.entries.isEmpty)
    }
}
