import MillraceAccounts
import MillraceHolders
import MillraceLimiterCore
import MillraceSimulator
import Raft
import Testing

@testable import MillraceNodeRuntime

/// What an embedded client does with requests to accounts when its node is slow or gone.
struct ClientAccountTests {
    private final class Client {
        private var runtime = ClientRuntime(ClientConfiguration(), seed: 1, store: TableStore(capacity: 16))
        private var now = ClockTime(ns: second)
        private let rule: Rule
        private(set) var requests: [AccountRequest] = []
        private(set) var keyRequests: Int = 0
        private(set) var decisions: [Decision] = []
        private(set) var keyAnswers: [KeyAnswer] = []

        init() throws {
            rule = try Rule(name: "api", limit: .unlimited).with(quotas: [Quota(tokens: 10, per: .calendar(.day))])
        }

        func pass(_ time: Int64) {
            for _ in 0..<time / (10 * millisecond) {
                now = now + 10 * millisecond
                runtime.tick(now: now)
                let outputs: ClientOutputs = runtime.finish(now: now)
                decisions += outputs.decided.map(\.decision)
                keyAnswers += outputs.keyAnswers.map(\.answer)
                for case .keyRequest in outputs.messages { keyRequests += 1 }
                for case .accountOperations(_, let operations) in outputs.messages {
                    for case .request(let request) in operations { requests.append(request) }
                }
            }
        }

        func connect() throws {
            runtime.connected(entropy: 1)
            let rules = ClientRules(
                node: NodeProcessID(node: NodeID(1), incarnation: 5),
                cluster: ClientRules.Cluster(id: 1, secretHigh: 2, secretLow: 3, rho: 500_000), version: 9, part: 0,
                parts: 1, rules: [VersionedRule(rule: rule, version: 1)])
            try runtime.receive(.rules(rules), now: now)
        }

        func disconnect() { runtime.disconnected() }

        var bucket: RequestedBucket {
            let (name, key): ([UInt8], [UInt8]) = (Array("api".utf8), [1])
            return runtime.directory!.bucket(rule: name.span.bytes, key: key.span.bytes)!
        }

        func ask() { runtime.submit([PendingRequest(bucket: bucket, key: [1], cost: 1, number: 1)], sink: 0, now: now) }
        func grant() { runtime.submit(KeyRequest(rule: "api", key: [1], action: .grant(5)), number: 1, now: now) }

        var isNodeSilent: Bool { runtime.isNodeSilent(now: now) }
    }

    @Test("A node takes a client's call for three permits whole or not at all", arguments: 0...2)
    func clientAtItsLimit(room: Int) throws {
        let cluster = cluster(seed: 5, [])
        let (client, before) = (ClientID(99), EmbeddedClients.maximumOperations - room)
        let requests: [AccountRequest] = (0..<before + 4).map { i in
            var request = AccountRequest(
                account: BucketID(high: 1, low: UInt64(i)), limits: .rule(1, plan: .none), cost: 1, count: 1)
            request.needsLog = true
            return request
        }
        var operations: [AccountOperation] = requests[..<before].map { .request($0) }
        operations += [.call(LoggedCall(Array(requests[before..<before + 3]))), .request(requests[before + 3])]
        let turnedAway: [Int] = cluster.act(0) { runtime, now in
            runtime.receive(operations, first: 0, from: client, now: now)
            defer { runtime.clientDisconnected(client) }
            return runtime.clients.operations[client]!.answers.map { Int($0.number) - before }
        }
        #expect(turnedAway == (room == 0 ? [0, 1, 2, 3] : [3]))
    }

    @Test func aRequestThatTimedOutWithoutANodeTakesNoTokensLater() throws {
        let client = try Client()
        try client.connect()
        client.disconnect()
        client.ask()
        client.pass(3 * second)
        #expect(client.decisions.map(\.outcome) == [.unavailable])
        try client.connect()
        client.pass(10 * millisecond)
        #expect(client.requests.map(\.count) == [0] && client.requests.map(\.want) == [0])
    }

    @Test func aRequestIsRepeatedAtTheNextNodeButAChangeIsNot() throws {
        let client = try Client()
        try client.connect()
        client.ask()
        client.grant()
        client.pass(100 * millisecond)
        client.disconnect()
        try client.connect()
        client.pass(100 * millisecond)
        #expect(client.requests.map(\.count) == [1, 1] && client.decisions.isEmpty)
        #expect(client.keyRequests == 1 && client.keyAnswers == [.unknown])
    }

    @Test(arguments: [false, true]) func aFrozenNodeIsNoticedBeforeTheRequestTimesOut(isChange: Bool) throws {
        let client = try Client()
        try client.connect()
        if isChange { client.grant() } else { client.ask() }
        client.pass(250 * millisecond)
        #expect(!client.isNodeSilent)
        client.pass(200 * millisecond)
        #expect(client.isNodeSilent && client.decisions.isEmpty && client.keyAnswers.isEmpty)
    }
}
