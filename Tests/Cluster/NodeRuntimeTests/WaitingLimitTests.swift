import MillraceHolders
import MillraceLimiterCore
import MillraceOwners
import MillraceSimulator
import Testing

@testable import MillraceNodeRuntime

@Suite struct WaitingLimitTests {
    /// A door's window and its capacity can wait. One more is refused at once.
    @Test func oneRequestTooManyIsRefusedAtOnce() throws {
        let cluster = cluster(seed: 81, [try Rule(name: "r", limit: limit(100, burst: 50))])
        cluster.keepsDecisions = true
        let key = cluster.key("k", rule: "r", ownedBy: 1)
        let bucket = try #require(cluster.bucket(0, rule: "r", key: key))
        cluster.partition([[0], [1, 2]])
        // The rule also has its overdraft.
        let most = Doors.window + Doors.window / 32 + Doors.capacity
        let requests = (0..<most).map {
            PendingRequest(bucket: bucket, key: Array(key.utf8), cost: 1, number: 1 << 40 + UInt64($0))
        }
        let waiting = cluster.act(0) { runtime, now in
            runtime.submit(requests, sink: 0, now: now)
            return runtime.view.waitingAtHolder
        }
        #expect(waiting == most)
        let one = try #require(cluster.request(0, rule: "r", key: key))
        #expect(cluster.decisions[one]?.outcome == .unavailable)
        #expect(cluster.decisions[one]?.cause == .overloaded)
    }

    /// Eight clients ask for as much as they may while an owner is away. The node's own callers are still served.
    @Test func greedyClientsDoNotShutOutTheCallersOfTheirNode() throws {
        let cluster = cluster(seed: 91, [try Rule(name: "r", limit: limit(100_000, burst: 100_000))])
        cluster.keepsDecisions = true
        let away = cluster.key("k", rule: "r", ownedBy: 2)
        let bucket = try #require(cluster.bucket(0, rule: "r", key: away))
        let near = (0..<20).map { cluster.key("near\($0)", rule: "r", ownedBy: 1) }
        cluster.partition([[0, 1], [2]])
        for i in 0..<UInt64(8) {
            let client = ClientID(100 + i)
            let group = WaitingGroup(
                firstTicket: 1, count: UInt32(Lender.maximumWaitingPerClient), time: bucket.terms.emissionInterval,
                maximumWait: 0)
            var item = ReportItem(
                range: bucket.range, id: bucket.id, terms: bucket.terms, used: 0, want: 0, waiting: [group])
            item.name = ItemName(rule: Array("r".utf8), version: bucket.ruleVersion, key: Array(away.utf8))
            let report = Report(conversation: 1 + i, number: 1, verdictsSeen: 0, items: [item])
            let isTaken = cluster.act(0) { runtime, now in
                runtime.clientConnected(client)
                return (try? runtime.receive(.report(report), from: client, now: now)) != nil
            }
            #expect(isTaken)
        }
        let waiting = cluster.act(0) { runtime, _ in runtime.view.waitingAtHolder }
        #expect(waiting >= Lender.maximumWaitingPerClient && waiting <= Lender.maximumWaiting)
        let asked = near.compactMap { cluster.request(0, rule: "r", key: $0) }
        cluster.run(for: 100 * millisecond)
        #expect(asked.count == near.count && asked.allSatisfy { cluster.decisions[$0]?.isAllowed == true })
    }
}
