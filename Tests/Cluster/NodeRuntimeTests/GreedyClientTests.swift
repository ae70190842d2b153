import MillraceHolders
import MillraceLimiterCore
import MillraceSimulator
import TestSupport
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceOwners

/// Embedded clients whose valid reports would cost a node too much time or memory.
@Suite struct GreedyClientTests {
    private let cluster = NodeRuntimeTests.cluster(seed: 92, [])

    /// A report with requests under a rule that the node does not know yet. Each group gets a verdict at once.
    private func report(_ number: UInt64, in conversation: UInt64, groups: Int = 1, of count: Int = 1) -> Report {
        let terms = BucketTerms(emissionInterval: 1_000, tolerance: 100_000, unit: 1, isExact: false)
        let group = WaitingGroup(firstTicket: 1, count: UInt32(count), time: 1_000, maximumWait: 0)
        var item = ReportItem(
            range: RangeID(0), id: BucketID(high: 1, low: 1), terms: terms,
            waiting: Array(repeating: group, count: groups))
        item.name = ItemName(rule: Array("later".utf8), version: 1 << 60, key: [1])
        return Report(conversation: conversation, number: number, verdictsSeen: 0, items: [item])
    }

    /// Returns whether the node has answered.
    @discardableResult
    private func send(_ report: Report, from client: UInt64) -> Bool {
        cluster.act(0) { runtime, now in
            let before = runtime.clients.lender.counters.reports
            try? runtime.receive(.report(report), from: ClientID(client), now: now)
            return runtime.clients.lender.counters.reports > before
        }
    }

    @Test("A client gets half of the requests that a node decides between two ticks, and others are still answered")
    func time() {
        let full = Report.maximumClientRequests
        let answered = (1...3).map { send(report($0, in: 1, of: full), from: 1) }
        #expect(answered == [true, true, false] && 4 * full == Lender.maximumRequestsPerTick)
        #expect(send(report(1, in: 2, of: 2_048), from: 2))
        cluster.run(for: 20 * millisecond)
        #expect(send(report(3, in: 1, of: full), from: 1))
    }

    @Test("A connection has one conversation at a time")
    func conversations() {
        for conversation in 1...100 as ClosedRange<UInt64> { send(report(1, in: conversation), from: 1) }
        #expect(cluster.act(0) { runtime, _ in runtime.clients.lender.conversationCount } == 1)
    }

    @Test("Clients that acknowledge nothing cannot make a node keep more than its limit", .slow)
    func memory() {
        let fitting = UInt64(Lender.maximumKept / Report.maximumGroups)
        for client in 1...fitting + 1 {
            #expect(send(report(1, in: client, groups: Report.maximumGroups), from: client))
            cluster.run(for: 20 * millisecond)
            let kept = cluster.act(0) { runtime, _ in runtime.clients.lender.keptCount }
            #expect(kept == Int(min(client, fitting)) * Report.maximumGroups)
        }
    }
}
