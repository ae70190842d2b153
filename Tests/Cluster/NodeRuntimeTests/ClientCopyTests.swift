import MillraceHolders
import MillraceLimiterCore
import MillraceSimulator
import Raft
import Testing

/// Copies of a running client, such as two virtual machines that are restored from one snapshot.
struct ClientCopyTests {
    /// The reports of a client before the snapshot, and of a copy that has connected to the same node again.
    private func reports(entropyOfTheCopy entropy: UInt64) throws -> (before: Report, after: Report) {
        var runtime = ClientRuntime(ClientConfiguration(), seed: 1, store: TableStore(capacity: 16))
        let now = ClockTime(ns: second)
        func connect(_ entropy: UInt64) throws {
            runtime.connected(entropy: entropy)
            let rules = ClientRules(
                node: NodeProcessID(node: NodeID(1), incarnation: 5),
                cluster: ClientRules.Cluster(id: 1, secretHigh: 2, secretLow: 3, rho: 500_000), version: 9, part: 0,
                parts: 1, rules: [])
            try runtime.receive(.rules(rules), now: now)
        }
        func report() throws -> Report {
            guard case .report(let report) = runtime.finish(now: now).messages.first else {
                throw NoReport()
            }
            return report
        }
        try connect(7)
        let bucket = runtime.directory!.bucket(limit: try limit(10, burst: 10), key: [1].span.bytes)
        runtime.submit([PendingRequest(bucket: bucket, key: [1], cost: 1, number: 1)], sink: 0, now: now)
        let before = try report()
        runtime.disconnected()
        try connect(entropy)
        return (before, try report())
    }

    private struct NoReport: Error {}

    /// With a common conversation, both copies would get the same answers, and so the same tokens.
    @Test func eachCopyHasAConversationOfItsOwn() throws {
        let one = try reports(entropyOfTheCopy: 1)
        let two = try reports(entropyOfTheCopy: 2)
        #expect(one.before.conversation == two.before.conversation)
        #expect(Set([one.before.conversation, one.after.conversation, two.after.conversation]).count == 3)
        #expect(one.after.items.count == 1, "what was asked before the snapshot is asked again")
    }
}
