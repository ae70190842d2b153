import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceObservations

private let second: Int64 = 1_000_000_000

@Suite struct TrafficTests {
    private func reading(_ allowed: UInt64, limited: UInt64, asked: UInt64) -> TrafficMeter.Reading {
        TrafficMeter.Reading(
            inPlace: [("api", RuleDecisions(allowed: allowed, limited: limited))],
            asked: [("api", RuleDecisions(allowed: asked))], delays: DurationHistogram())
    }

    @Test("A meter says what happened each second since the last reading")
    func meter() throws {
        var meter = TrafficMeter()
        #expect(meter.read(reading(100, limited: 10, asked: 5), now: ClockTime(ns: second)).rules.isEmpty)
        let rule = try #require(
            meter.read(reading(300, limited: 10, asked: 25), now: ClockTime(ns: 3 * second)).rules.first)
        #expect(rule.rule == "api" && rule.allowed == 110 && rule.limited == 0 && rule.decidedInPlace == 100)
        // The rule was deleted and added again.
        let again = meter.read(reading(7, limited: 1, asked: 25), now: ClockTime(ns: 4 * second)).rules.first
        #expect(again?.allowed == 7 && again?.limited == 1)
        #expect(meter.read(reading(9, limited: 1, asked: 25), now: ClockTime(ns: 9 * second)).rules.isEmpty)
    }

    @Test("Totals include every rule that a cluster can have")
    func allRules() {
        var meter = TrafficMeter()
        var reading = self.reading(0, limited: 0, asked: 0)
        _ = meter.read(reading, now: ClockTime(ns: second))
        reading.inPlace = (0...RuleDirectory.maximumRules).map { ("rule-\($0)", RuleDecisions(allowed: 1)) }
        #expect(meter.read(reading, now: ClockTime(ns: 2 * second)).rules.count == reading.inPlace.count)
    }

    @Test("The tokens of embedded clients do not count as requests")
    func clients() {
        var meter = TrafficMeter()
        var reading = self.reading(0, limited: 0, asked: 0)
        _ = meter.read(reading, now: ClockTime(ns: second))
        reading.inPlace = [("api", RuleDecisions(allowed: 99, limited: 10, clientTokens: 990))]
        let rule = meter.read(reading, now: ClockTime(ns: 2 * second)).rules.first
        #expect(rule?.allowed == 99 && rule?.decidedInPlace == 109 && rule?.clientTokens == 990)
    }

    private func key(_ key: String, tokens: Int64, holders: Int, rate: Double) -> HotKey {
        HotKey(
            key: key, rule: "api", tokens: tokens, limit: 100, holders: holders, perSecond: (admitted: rate, refused: 0)
        )
    }

    @Test func refusedKeysKeepHalfOfThePlacesAmongBusierOnes() {
        var node = NodeObservation(node: NodeID(1))
        node.keys = (1...40).map { key("busy\($0)", tokens: 1, holders: 0, rate: 1_000 + Double($0)) }
        node.keys += (1...20).map {
            HotKey(key: "refused\($0)", rule: "api", tokens: 0, limit: 1, holders: 0, perSecond: (0, Double($0)))
        }
        let expected: [String] =
            (25...40).reversed().map { "busy\($0)" } + (5...20).reversed().map { "refused\($0)" }
        #expect(ClusterTraffic([node]).keys.map(\.key) == expected)
    }

    @Test("The cluster's picture adds traffic, believes owners about tokens, and tells an event once")
    func merge() throws {
        var (one, two) = (NodeObservation(node: NodeID(1)), NodeObservation(node: NodeID(2)))
        var rule = RuleTraffic(rule: "api")
        (rule.allowed, rule.decidedInPlace) = (10, 8)
        (one.rules, two.rules) = ([rule], [rule])
        one.keys = [key("a", tokens: 3, holders: 0, rate: 5), key("b", tokens: 50, holders: 0, rate: 7)]
        two.keys = [key("a", tokens: 40, holders: 2, rate: 4), key("b", tokens: 60, holders: 0, rate: 0)]
        one.timeline = [
            TimelineEntry(wallTimeMs: 5_000, kind: .leader, text: "node 1 leads"),
            TimelineEntry(wallTimeMs: 90_000, kind: .leader, text: "node 1 leads"),
        ]
        two.timeline = [TimelineEntry(wallTimeMs: 4_990, kind: .leader, text: "node 1 leads")]
        one.delays.add(2_000_000, count: 4)
        (one.trialKeys, two.trialKeys) = ([key("a", tokens: 0, holders: 0, rate: 1)], [])
        let traffic = ClusterTraffic([one, two], trials: ["api": "old"])
        #expect(traffic.trialKeys.map(\.key) == ["a"] && traffic.rules.map(\.tries) == ["old"])
        #expect(traffic.nodes == [1, 2])
        #expect(traffic.rules.map(\.allowed) == [20] && traffic.rules.map(\.decidedInPlace) == [16])
        #expect(traffic.keys.map(\.key) == ["a", "b"])
        #expect(traffic.keys.map(\.tokens) == [40, 50] && traffic.keys.map(\.admittedPerSecond) == [9, 7])
        #expect(traffic.timeline.map(\.wallTimeMs) == [4_990, 90_000])
        #expect(ClusterTraffic([one, two]).medianDelay == 0)
        #expect(traffic.medianDelay == traffic.p99Delay, "nobody waits for what a trial decides")
        #expect(try #require(traffic.p99Delay) > 2_000_000)
        #expect(ClusterTraffic([]).medianDelay == nil)
    }
}
