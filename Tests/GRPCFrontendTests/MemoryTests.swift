import FrontendBudget
import GRPCMessages
import NIOCore
import NIOHTTP2
import SwiftProtobuf
import TestSupport
import Testing

@testable import GRPCFrontend

/// Everything that a caller makes the node hold counts against the budget. Health checks need no token.
@Suite(.inRealTime, .timeLimit(.minutes(10))) struct MemoryTests {
    enum Hoard: CaseIterable { case streams, serviceName, domain }

    @Test(arguments: Hoard.allCases) func aHoarderIsToldToLeave(hoard: Hoard) async throws {
        let budget = FrontendBudget(maximumBytes: 10_000)
        try await TestServer.run(.init(port: 0, budget: budget)) { (server, client) async throws in
            let hoarder = try await TestClient(server.address)
            let path = hoard == .domain ? Method.streamQuotas.path : Method.watchHealth.path
            // The service and the domain are both the first field of their messages.
            var request = HealthCheckRequest()
            request.service = String(repeating: "x", count: 4_000)
            for stream in stride(from: 1, to: hoard == .streams ? 36 : 8, by: 2) {
                hoarder.send(stream, .headers(.init(headers: TestClient.head(path))))
                if hoard != .streams { hoarder.send(stream, TestClient.framed(request.encoded), isLast: false) }
            }
            while hoarder.channel.isActive { try await Task.sleep(for: .milliseconds(5)) }
            #expect(try await hoarder.goAways.first == .enhanceYourCalm)
            // Answered calls no longer count.
            for stream in stride(from: 1, to: 60, by: 2) {
                #expect(try await client.call(stream, try RateLimitRequest(["other=1"]).bytes).code == 0)
            }
        }
    }

    @Test func anUnfinishedMessageDoesNotKeepEarlierOnes() throws {
        var reader = MessageReader()
        let message = Array(ByteBuffer(message: [UInt8](repeating: 1, count: 1_000)).readableBytesView)
        reader.append(ByteBuffer(bytes: message[..<1]))
        for _ in 0..<3 {
            reader.append(ByteBuffer(bytes: Array(message[1...]) + [0]))
            let next = try reader.next()
            reader.shrink()
            #expect(next?.readableBytes == 1_000 && reader.heldBytes == 1 && reader.storageBytes < 100)
        }
    }
}
