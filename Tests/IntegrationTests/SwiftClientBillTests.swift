import Foundation
import Logging
import MillraceAdminAPI
import MillraceBasics
import MillraceHolders
import Synchronization
import TestSupport
import Testing

@testable import MillraceClient

extension SystemTests {
    /// The bill of the Swift client is what it has told its application.
    @Suite(.timeLimit(.minutes(5)))
    struct SwiftClientBillTests {
        /// An application that asks for more than its customers' rate, and notes what it is told.
        private final class Application: Sendable {
            let client: MillraceClient
            let running: Task<Void, any Error>
            let billed = Mutex<[String: Int64]>([:])
            let refusals = Mutex<[MillraceClient.Decision.Outcome]>([])
            let isStopping = Atomic<Bool>(false)

            init(nodes: [ClusterHarness.Node]) throws {
                var logger = Logger(label: "application")
                logger.logLevel = .error
                var configuration = MillraceClient.Configuration(
                    nodes: .list(nodes.map { "127.0.0.1:\($0.clientPort)" }))
                (configuration.startTimeout, configuration.shutdownTimeout) = (.seconds(30), .seconds(30))
                let client = try MillraceClient(configuration, logger: logger)
                (self.client, running) = (client, Task { try await client.run() })
            }

            func serve(_ key: String) async throws {
                for turn in 0... {
                    if isStopping.load(ordering: .relaxed) { return }
                    let tokens: Int = try await turn % 2 == 0 ? call(key, isFailed: turn % 10 == 0) : stream(key)
                    billed.withLock { $0[key, default: 0] += Int64(tokens) }
                    try await Task.sleep(for: .milliseconds(50))
                }
            }

            private func call(_ key: String, isFailed: Bool) async throws -> Int {
                let decision = try await client.tryAcquire("api", key: key, cost: 3)
                guard decision.isAllowed else { return refused(decision) }
                if isFailed { try await decision.undo() }
                return isFailed ? 0 : 3
            }

            private func stream(_ key: String) async throws -> Int {
                switch try await client.reserve("api", key: key, cost: 7, for: .seconds(600)) {
                case .refused(let decision): return refused(decision)
                case .reserved(let reservation):
                    try reservation.progress(2)
                    return 2
                }
            }

            private func refused(_ decision: MillraceClient.Decision) -> Int {
                refusals.withLock { $0.append(decision.outcome) }
                return 0
            }
        }

        private func start<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) -> Awaited<Value> {
            let result = Awaited<Value>()
            Task { do { result.set(.success(try await body())) } catch { result.set(.failure(error)) } }
            return result
        }

        @Test func eachRowIsWhatWasToldAlthoughNodesHangAndDie() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","rate":"4/s","burst":10,"quota":"1000000/720h"}]}"#)
                let roaming = try Application(nodes: cluster.nodes)
                let id: UInt32? = try start {
                    try await roaming.client.waitUntilReady()
                    return try await roaming.client.driver.withRuntime { $0.currentNode?.node.rawValue }
                }.get()
                let node: ClusterHarness.Node = cluster.nodes[Int(try #require(id)) - 1]
                // One repeats its calls at another node. The other has none, and tells that they are unavailable.
                let applications: [Application] = [roaming, try Application(nodes: [node])]
                let workers: [Awaited<Void>] = applications.enumerated().flatMap { i, application in
                    (0..<8).map { key in start { try await application.serve("k\(i)-\(key)") } }
                }
                try #require(
                    eventually(within: 60) { applications.allSatisfy { $0.refusals.withLock { $0.count > 16 } } })
                cluster.freeze(node)
                Thread.sleep(forTimeInterval: 5)
                cluster.thaw(node)
                Thread.sleep(forTimeInterval: 2)
                for other in cluster.nodes where other.id != node.id {
                    cluster.kill(other)
                    Thread.sleep(forTimeInterval: 1)
                    try cluster.startAll()
                }
                for application in applications { application.isStopping.store(true, ordering: .relaxed) }
                for worker in workers { try worker.get() }
                for application in applications {
                    application.running.cancel()
                    try start { try await application.running.value }.get()
                }

                #expect(applications[1].refusals.withLock { $0.contains(.unavailable(.timeout)) })
                let told = Dictionary(
                    uniqueKeysWithValues: applications.flatMap { $0.billed.withLock { Array($0) } }.map { ($0, $1) })
                try cluster.waitUntilWhole()
                let desk = CommandDesk(cluster: cluster)
                let rows: [UsageRow] = try desk.read("usage api", as: CommandDesk.Listed.self).usage ?? []
                #expect(Dictionary(rows.map { ($0.key, $0.used) }, uniquingKeysWith: +) == told)
                #expect(told.count == 16)
            }
        }

        @Test func theJournalHasItsIDsAndLabels() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","quota":"100/720h","journal":"720h"}]}"#)
                let application = try Application(nodes: cluster.nodes)
                try start { [client = application.client] in
                    let (permits, labels) = ([MillraceClient.Permit("api", key: "k", cost: 2)], ["m": "large"])
                    try await client.tryAcquire("api", key: "k", idempotencyKey: "a", labels: labels).undo()
                    _ = try await client.acquire("api", key: "k", within: .zero, idempotencyKey: "b", labels: labels)
                    _ = try await client.acquireAll(permits, idempotencyKey: "c", labels: labels)
                    _ = try await client.charge("api", key: "k", cost: 3, idempotencyKey: "d", labels: labels)
                    _ = try await client.chargeAll(permits, idempotencyKey: "e", labels: labels)
                    try await client.grant("api", key: "k", tokens: 5, lasting: true, idempotencyKey: "f")
                    let result: MillraceClient.ReserveResult = try await client.reserveAll(
                        permits, for: .seconds(600), idempotencyKey: "g", labels: labels)
                    try await client.change(
                        [.cap("api", key: "k", to: nil), .erase("api", key: "other")], idempotencyKey: "h")
                    if case .reserved(let reservation) = result { try reservation.commit([2], labels: ["m": "small"]) }
                    application.running.cancel()
                    try await application.running.value
                }.get()
                let body: String = try cluster.nodes[0].get("/v1/journal").body
                let lines: [String] = try JSONDecoder().decode(JournalList.self, from: Data(body.utf8)).lines
                    .dropFirst()
                    .map { "\($0.kind) \($0.id ?? "-") \($0.labels?["m"] ?? "-") \($0.tokens ?? 0)" }
                #expect(
                    lines == [
                        "call a large 1", "undo a large -1", "call b large 1", "call c large 2", "charge d large 3",
                        "charge e large 2", "credits f - 0", "reserve g large 2", "terms h - 0", "erase - - 0",
                        "commit g small 0",
                    ])
            }
        }
    }
}
