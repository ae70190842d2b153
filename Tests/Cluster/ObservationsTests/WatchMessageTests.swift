import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceObservations

@Suite struct WatchMessageTests {
    private static func example() throws -> [WatchMessage] {
        var observation = NodeObservation(node: NodeID(2))
        var rule = RuleTraffic(rule: "api")
        (rule.allowed, rule.limited, rule.clientTokens) = (1.5, 2, 1e9)
        observation.rules = [rule, RuleTraffic(rule: "other")]
        observation.delays.add(3_000)
        observation.delays.add(.max)
        observation.keys = [
            HotKey(
                key: "<b>\u{1B}[2J", rule: "api", tokens: -3, limit: 5, holders: 2,
                perSecond: (admitted: 1, refused: 0.25))
        ]
        observation.keys[0].range = 63
        observation.trialKeys = observation.keys
        observation.followed = observation.keys
        observation.timeline = [TimelineEntry(wallTimeMs: 1_700_000_000_000, kind: .clock, text: "jumped")]
        var summary = NodeSummary(problem: String(repeating: "é", count: NodeSummary.maximumProblemBytes))
        summary.traffic = TrafficTotals([rule], trials: [])
        (summary.keyBudgetUsed, summary.refusesNewKeys, summary.votes) = (0.8, true, false)
        return [
            .summary(summary), .summary(NodeSummary()),
            .watch([]), .watch([try #require(FollowedKey(rule: "api", key: "k"))]), .observation(observation),
            .observation(NodeObservation(node: NodeID(1))), .trouble(observation.timeline[0]),
        ]
    }

    @Test("Messages survive their encoding")
    func roundTrip() throws {
        for message in try Self.example() {
            let decoded = try WatchMessage(decoding: message.bytes[...])
            #expect(decoded == message)
            #expect(WatchMessage.isOne(message.bytes[...]))
        }
    }

    @Test("Changed messages are refused, or are valid ones, and never end the process")
    func hostile() throws {
        let messages = try Self.example().map(\.bytes)
        var random = SplitMix64(seed: 7)
        var refused = 0
        for _ in FuzzRun("watch messages", usually: 20_000) {
            var bytes = random.pick(messages)
            random.change(&bytes)
            guard let message = try? WatchMessage(decoding: bytes[...]) else {
                refused += 1
                continue
            }
            if message.bytes != bytes { Issue.record("\(bytes)") }
            var watch = Watch(node: NodeID(1))
            watch.receive(message, from: NodeID(2), now: ClockTime(ns: 0))
            _ = ClusterTraffic(watch.look(following: nil, now: ClockTime(ns: 0)))
        }
        #expect(refused > FuzzRun.share(of: 1_000))
    }

    @Test("A text at its limit is kept, and a longer one is cut between two characters")
    func texts() {
        let limit = TimelineEntry.maximumTextBytes
        let fits = String(repeating: "x", count: limit)
        #expect(TimelineEntry(wallTimeMs: 0, kind: .disk, text: fits).text == fits)
        for padding in 0..<4 {
            let long = String(repeating: "x", count: padding) + String(repeating: "🦆", count: limit / 4)
            let text = TimelineEntry(wallTimeMs: 0, kind: .disk, text: long + "x").text
            #expect(text.utf8.count <= limit && text.utf8.count > limit - 8 && text.hasSuffix("🦆…"))
        }
    }
}
