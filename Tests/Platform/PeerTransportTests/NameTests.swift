import Foundation
import MillraceBasics
import MillracePeerTransport
import Synchronization
import TestSupport
import Testing

@Suite("Peers with names", .inRealTime)
struct NameTests {
    private struct NoAnswer: Error {}

    private final class NameServer: Sendable {
        /// Nil while it fails.
        let answer: Mutex<[String]?> = Mutex(nil)

        @Sendable func lookUp(_ host: String) throws -> [String] {
            guard let hosts: [String] = answer.withLock({ $0 }) else { throw NoAnswer() }
            return hosts
        }
    }

    /// Starts node 1, which does not dial.
    private func listener(port: Int, incarnation: UInt64 = 1) async throws -> TestNode {
        let node = TestNode(1, incarnation: incarnation, port: port)
        try await node.start()
        try await node.on { $0.transport.setPeers([NodeID(2): nil]) }
        return node
    }

    @Test("a look-up may take longer than a dial")
    func slow() async throws {
        let port: Int = lastingPort()
        let first: TestNode = try await listener(port: port)
        let second = TestNode(2) { configuration in
            configuration.connectTimeout = .milliseconds(200)
            configuration.lookUpHost = { _ in
                Thread.sleep(forTimeInterval: 0.4)
                return ["127.0.0.1"]
            }
        }
        try await second.start()
        try await second.knows(first, at: Address(host: "one", port: port))
        try await second.isConnected(first)
        try await stopAll([first, second])
    }

    @Test("a name is looked up until it leads to the peer, and its last addresses outlive the name server")
    func failing() async throws {
        let (port, names): (Int, NameServer) = (lastingPort(), NameServer())
        let first: TestNode = try await listener(port: port)
        let second = TestNode(2) { $0.lookUpHost = names.lookUp }
        try await second.start()
        try await second.knows(first, at: Address(host: "one", port: port))
        try await second.until("it blames the name") { $0.log.count(containing: "cannot be found at one:") == 1 }

        names.answer.withLock { $0 = ["127.0.0.2"] }
        let failed: UInt64 = try await second.on { $0.transport.statistics.peers[NodeID(1)]!.failedDials }
        try await second.until("it has tried the old address") {
            $0.transport.statistics.peers[NodeID(1)]!.failedDials > failed + 2
        }
        names.answer.withLock { $0 = ["::1", "127.0.0.2", "127.0.0.1"] }
        try await second.isConnected(first)

        names.answer.withLock { $0 = nil }
        try await first.stop()
        let successor: TestNode = try await listener(port: port, incarnation: 2)
        try await successor.isConnected(second)
        try await stopAll([successor, second])
    }
}
