import Foundation
import MillraceBasics
import MillraceHTTPFrontend
import MillraceLimiterCore
import MillraceServer
import NIOCore
import NIOPosix
import TestSupport
import Testing

/// A node in the process of an application, after its end.
@Suite(.inRealTime, .timeLimit(.minutes(1))) struct EndedNodeTests {
    @Test("A node whose port is taken says so, nobody waits for it, and calls to it return")
    func takenPort() async throws {
        let port = try FreePorts.take(1)[0]
        let group = MultiThreadedEventLoopGroup.singleton
        let other = try await ServerBootstrap(group: group).bind(host: "127.0.0.1", port: port).get()
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-ended-\(UUID())")
        defer { try? FileManager.default.removeItem(at: folder) }
        let member = Member(id: 1, address: Address(host: "127.0.0.1", port: port))
        let options = try NodeOptions(node: 1, members: [member], dataFolder: folder.path)
        let node = try Node(options, group: group, logger: quiet) { fatalError("\($0)") }
        let waiting = Task { await node.waitUntilReady() }
        await #expect(throws: StartFailure.self) { try await node.run() }
        #expect(await waiting.value == false)
        let rule = try Rule(name: "api", limit: Limit(tokens: 1, per: second, burst: 1))
        await #expect(throws: ControlError.self) { try await node.apply([rule], by: "test") }
        try await other.close()
    }
}
