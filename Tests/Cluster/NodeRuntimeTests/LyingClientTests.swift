import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// An embedded client is somebody else's program. It knows how keys are hashed, so it can name any bucket.
@Suite struct LyingClientTests {
    /// What a client says about a bucket of 10 tokens a second.
    enum Lie: CaseIterable, Sendable { case largerBurst, higherRate, otherName }

    /// Otherwise the node would hold an allowance of years, and admit its own callers from it.
    @Test(.slow, arguments: Tier.sample(Lie.allCases, first: 2), Tier.sample([1_000, 1] as [UInt32]))
    func aWrongLimitLetsNobodyExceedTheRightOne(lie: Lie, requests: UInt32) throws {
        let cluster = cluster(seed: 91, [try Rule(name: "r", limit: limit(10, burst: 10))])
        let bucket = try #require(cluster.bucket(0, rule: "r", key: "k"))
        var terms = bucket.terms
        if lie != .higherRate { terms.tolerance = bucket.terms.emissionInterval * 1_000_000_000 }
        if lie == .higherRate { terms.emissionInterval = 1_000 }
        let name =
            lie == .otherName
            ? ItemName(rule: [], version: 0, key: Array("other".utf8))
            : ItemName(rule: Array("r".utf8), version: bucket.ruleVersion, key: Array("k".utf8))
        let client = ClientID(99)
        cluster.act(0) { runtime, _ in runtime.clientConnected(client) }
        for number in 1...20 as ClosedRange<UInt64> {
            let waiting = WaitingGroup(
                firstTicket: number * 1_000, count: requests, time: terms.emissionInterval, maximumWait: 0)
            var item = ReportItem(
                range: bucket.range, id: bucket.id, terms: terms, used: 1 << 40, want: terms.tolerance,
                waiting: [waiting])
            item.refused = 1_000
            item.name = name
            let report = Report(conversation: 1, number: number, verdictsSeen: 0, items: [item])
            cluster.act(0) { runtime, now in try? runtime.receive(.report(report), from: client, now: now) }
            cluster.run(for: 60 * millisecond)
        }
        let start = cluster.time
        for node in 0..<3 { cluster.load(node, rule: "r", key: "k", perSecond: 200, until: start + 5 * second) }
        cluster.run(for: 6 * second)
        let granted = (0..<3).reduce(0) { $0 + cluster.ledger(rule: "r", key: "k").granted(node: $1, from: start) }
        #expect(granted <= 10 + 51, "\(granted) admissions in five seconds")
        #expect(granted >= 40, "\(granted) admissions in five seconds: the client has used up the bucket for years")
    }
}
