import MillraceConnections
import MillraceGRPCMessages
import NIOCore
import NIOHPACK
import NIOHTTP2
import SwiftProtobuf
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceGRPCFrontend

/// Everything that a caller makes the node hold counts against the budget. Health checks need no token.
@Suite(.inRealTime, .timeLimit(.minutes(10))) struct MemoryTests {
    enum Hoard: CaseIterable { case streams, serviceName, domain }

    @Test(arguments: Hoard.allCases) func aHoarderIsToldToLeave(hoard: Hoard) async throws {
        let budget = BufferBudget(maximumBytes: 10_000)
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

    @Test func cancelledCallsStillCount() async throws {
        let budget = BufferBudget()
        try await TestServer.run(.init(port: 0, budget: budget)) { (_, client) async throws in
            let streams = stride(from: 1, to: 180, by: 2)
            for stream in streams {
                client.send(stream, .headers(.init(headers: TestClient.head(Method.watchHealth.path))))
            }
            #expect(try await client.ask(181, RateLimitRequest(["other=1"])).overallCode == .ok)
            for stream in streams { client.send(stream, .rstStream(.cancel)) }
            // The budget hears of a read only after its answers have left.
            for stream in [183, 185] { _ = try await client.ask(stream, RateLimitRequest(["other=1"])) }
            #expect(budget.heldBytes >= 90 * BufferGrowth.streamBytes - BufferBudget.freeBytes)
        }
    }

    @Test func idleConnectionsAreClosedSoonIfTheyHaveGrown() async throws {
        var options = GRPCServer.Options(port: 0)
        options.grownIdleTime = .milliseconds(20)
        try await TestServer.run(options) { (server, modest) async throws in
            _ = try await modest.ask(1, RateLimitRequest(["other=1"]))
            let long = [("x", String(repeating: "x", count: 2_000))]
            let grown = try await TestClient(server.address)
            grown.send(1, .headers(.init(headers: TestClient.head(TestClient.shouldRateLimit, long))))
            // This one sends settings and a long frame, and answers no ping.
            let deaf = try await RawConnection.open(server.address)
            var bytes = ByteBuffer(string: "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\u{4}\0\0\0\0\0")
            bytes.writeBytes([0, 8, 0, 0x77] + [UInt8](repeating: 0, count: 5 + 2_048))
            try await deaf.writeAndFlush(bytes)
            while deaf.isActive { try await Task.sleep(for: .milliseconds(5)) }
            #expect(try await grown.goAways.isEmpty, "it has a call")
            grown.send(1, .rstStream(.cancel))
            while grown.channel.isActive { try await Task.sleep(for: .milliseconds(5)) }
            #expect(try await grown.goAways.first == .noError)
            #expect(try await modest.ask(3, RateLimitRequest(["other=1"])).overallCode == .ok)
        }
    }

    @Test func errorMessagesStayOutOfTheHeaderTable() throws {
        var (encoder, bytes) = (HPACKEncoder(allocator: ByteBufferAllocator()), ByteBuffer())
        var sizes: Set<Int> = []
        for text in ["a", "b"] {
            let end = HTTP2Frame.FramePayload.end(CallFailure(.unimplemented, text), hasHead: false)
            guard case .headers(let head) = end else { continue }
            try encoder.encode(headers: head.headers, to: &bytes)
            sizes.insert(encoder.dynamicTableSize)
        }
        #expect(sizes.count == 1)
    }

    @Test func aLongRunOfMarksIsNoName() throws {
        let marks = String(repeating: "\u{301}\u{316}", count: 15)
        #expect(try CallHead(TestClient.head(marks)).path == marks)
        #expect(try CallHead(TestClient.head(marks + "\u{301}")).path == "")
    }

    @Test func halfAFrameCounts() async throws {
        let budget = BufferBudget()
        try await TestServer.run(.init(port: 0, budget: budget)) { (server, _) async throws in
            let channel = try await RawConnection.open(server.address)
            var bytes = ByteBuffer(string: "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            bytes.writeBytes([0, 0x40, 0, 0x77] + [UInt8](repeating: 0, count: 16_000))
            try await channel.writeAndFlush(bytes)
            while budget.heldBytes < 7_000 { try await Task.sleep(for: .milliseconds(1)) }
            try await channel.close()
        }
    }

    /// Some clients send a ping with every call, to measure the link.
    @Test func manyPingsAreNoFlood() async throws {
        try await TestServer.run(.init(port: 0)) { (_, client) async throws in
            // Acknowledgements count like pings, and need no answers, which this client would take for a flood.
            for _ in 0..<300 { client.send(0, .ping(HTTP2PingData(), ack: true)) }
            #expect(try await client.call(1, try RateLimitRequest(["other=1"]).bytes).code == 0)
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
