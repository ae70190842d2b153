import MillraceHolders
import MillraceLimiterCore
import MillraceSimulator
import MillraceSlots
import Raft
import Testing

/// The conditions under which an embedded client changes to another node.
struct ClientSilenceTests {
    private final class Client {
        private var runtime = ClientRuntime(ClientConfiguration(), seed: 1, store: TableStore(capacity: 16))
        private var now = ClockTime(ns: second)

        /// Lets `time` pass, then ticks. Returns the number of messages that the client sends.
        @discardableResult
        func pass(_ time: Int64) -> Int {
            tick(after: time)
            return runtime.finish(now: now).messages.count
        }

        func tick(after time: Int64) {
            now = now + time
            runtime.tick(now: now)
        }

        func connect() { runtime.connected(entropy: 1) }
        func disconnect() { runtime.disconnected() }

        func hearRules() throws {
            let node = NodeProcessID(node: NodeID(1), incarnation: 5)
            let rules = ClientRules(
                node: node, cluster: ClientRules.Cluster(id: 1, secretHigh: 2, secretLow: 3, rho: 500_000), version: 9,
                part: 0, parts: 1, rules: [])
            try runtime.receive(.rules(rules), now: now)
        }

        func ask(number: UInt64 = 1) throws {
            let bucket = runtime.directory!.bucket(limit: try limit(10, burst: 10), key: [1].span.bytes)
            runtime.submit([PendingRequest(bucket: bucket, key: [1], cost: 1, number: number)], sink: 0, now: now)
        }

        func submit(_ request: SlotRequest) { runtime.submit(request, number: 1, timeout: 60 * second, now: now) }
        /// Asks for a slot for which its caller would wait a minute. Returns whether it is answered within a tick.
        func claimEndsAtOnce(_ number: UInt64, failsOpen: Bool) -> Bool {
            let claim = SlotRequest.take(
                SlotID(high: number, low: 1), rule: "r", key: [1], client: "", wait: 60 * second)
            runtime.submit(claim, number: number, timeout: 62 * second, failsOpen: failsOpen, now: now)
            runtime.tick(now: now)
            return runtime.finish(now: now).slotAnswers.contains { $0.number == number }
        }

        func hear(_ answer: SlotAnswer) throws { try runtime.receive(.slotAnswer(number: 1, answer), now: now) }
        func finish() -> ClientOutputs { runtime.finish(now: now) }

        var isNodeSilent: Bool { runtime.isNodeSilent(now: now) }
    }

    @Test(arguments: [false, true]) func inAKnownOutageAClaimThatFailsOpenDoesNotWait(hasNode: Bool) throws {
        let client = Client()
        client.connect()
        try client.hearRules()
        #expect(!client.claimEndsAtOnce(1, failsOpen: true))
        if hasNode { try client.hear(.unavailable(.timeout)) } else { client.disconnect() }
        client.pass(2 * second)
        #expect(client.claimEndsAtOnce(2, failsOpen: true) && !client.claimEndsAtOnce(3, failsOpen: false))
        client.connect()
        try client.hearRules()
        #expect(!client.claimEndsAtOnce(4, failsOpen: true))
    }

    /// On the second connection, the rules may take longer to arrive than the client waits for an answer.
    @Test func theSilenceOfAnEarlierConnectionDoesNotCount() throws {
        let client = Client()
        client.connect()
        try client.hearRules()
        client.pass(millisecond)
        try client.ask()
        #expect(client.pass(millisecond) == 1)
        client.pass(299 * millisecond)
        #expect(!client.isNodeSilent)
        client.pass(2 * millisecond)
        #expect(client.isNodeSilent, "a report has gone without an answer for 301 ms")

        client.disconnect()
        client.connect()
        for _ in 0..<20 {
            client.pass(10 * millisecond)
            #expect(!client.isNodeSilent, "the new connection has had no time to answer")
        }
        try client.hearRules()
        #expect(client.pass(millisecond) == 1, "it asks again")
        client.pass(290 * millisecond)
        #expect(!client.isNodeSilent)
        client.pass(20 * millisecond)
        #expect(client.isNodeSilent, "now this one is silent, too")
    }

    @Test func inAnOutageAClientTriesOtherNodesEverMoreRarely() throws {
        let client = Client()
        client.connect()
        try client.hearRules()
        var tries: [Int] = []
        for step in 0..<1_200 {
            try client.ask(number: UInt64(step + 1))
            client.tick(after: 100 * millisecond)
            if client.finish().isNodeCutOff { tries.append(step) }
        }
        let pauses: [Int] = zip(tries.dropFirst(), tries).map { $0 - $1 }
        #expect(tries.first ?? .max < 20 && pauses == pauses.sorted(), "\(tries)")
        #expect(pauses.first ?? .max < 10 && pauses.last.map((300...310).contains) == true, "\(tries)")
    }

    private let slot = SlotID(high: 1, low: 2)
    private var claim: SlotRequest { .take(slot, rule: "r", key: [1], client: "", wait: 50 * second) }

    private func sent(_ request: SlotRequest) throws -> Client {
        let client = Client()
        client.connect()
        try client.hearRules()
        client.submit(request)
        #expect(client.pass(millisecond) == 1)
        return client
    }

    @Test(arguments: [true, false]) func aRenewalWithoutAnAnswerIsSilence(isAnswered: Bool) throws {
        let client = try sent(.renew(slot))
        client.pass(1_200 * millisecond)
        #expect(!client.isNodeSilent)
        if isAnswered { try client.hear(.granted(slot: 0, generation: 1, lease: second)) }
        client.pass(millisecond)
        #expect(client.isNodeSilent == !isAnswered)
    }

    @Test func aClientThatWaitsForASlotTestsItsNode() throws {
        let client = try sent(claim)
        #expect(client.pass(1_201 * millisecond) == 1)
        #expect(!client.isNodeSilent)
        #expect(client.pass(1_201 * millisecond) == 0)
        #expect(client.isNodeSilent)
    }

    /// The first node gives the slot back when it notices that the client has gone.
    @Test func aClaimIsNeverSentOverTwoConnections() throws {
        let client = try sent(claim)
        client.connect()
        try client.hearRules()
        let outputs = client.finish()
        var requests: [SlotRequest] = []
        for case .slotRequest(_, let request) in outputs.messages { requests.append(request) }
        #expect(requests == [.giveBack(slot)])
        #expect(outputs.slotAnswers.map(\.answer) == [.refused(.forgotten)])
    }
}
