import FrontendTestSupport
import MillraceAccessTokens
import MillraceConnections
import MillraceGRPCMessages
import MillraceLimiterCore
import NIOCore
import NIOHPACK
import NIOHTTP2
import SwiftProtobuf
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceGRPCFrontend

/// Everything that can go wrong has an error that Envoy takes as one. It never gets the code UNKNOWN.
@Suite(.inRealTime) struct FailureTests {
    @Test(arguments: [
        (Decision.Cause.isolated, "cannot reach the owner"), (.timeout, "did not answer in time"),
        (.starting, "does not know the rules yet"),
    ])
    func whatCannotBeDecidedIsUnavailable(cause: Decision.Cause, text: String) async throws {
        try await TestServer.run { (server, client) async throws in
            server.handler.fail(cause)
            for (stream, descriptors) in [(1, ["user=1"]), (3, ["user=1", "path=/a"])] {
                let answer = try await client.call(stream, try RateLimitRequest(descriptors).bytes)
                #expect(answer.code == 14 && answer.text.contains(text))
                #expect(answer.messages.isEmpty)
            }
        }
    }

    @Test func aNodeWithoutRulesIsUnavailable() async throws {
        try await TestServer.run(isFormed: false) { (_, client) async throws in
            #expect(try await client.call(1, try RateLimitRequest(["user=1"]).bytes).code == 14)
        }
    }

    @Test func wrongRequestsAreRefused() async throws {
        try await TestServer.run { (_, client) async throws in
            let cases = [(RateLimitRequest(["user=1"], domain: ""), 3), (RateLimitRequest([]), 3)]
            for (i, (request, code)) in cases.enumerated() {
                #expect(try await client.call(2 * i + 1, try request.bytes).code == code, "case \(i)")
            }
        }
    }

    @Test func wrongMessagesAreRefused() async throws {
        try await TestServer.run { (_, client) async throws in
            func answer(_ stream: Int, _ data: ByteBuffer) async throws -> TestClient.Answer {
                client.send(stream, .headers(.init(headers: TestClient.head(TestClient.shouldRateLimit))))
                client.send(stream, data)
                return try await client.answer(stream)
            }
            #expect(try await answer(1, ByteBuffer()).code == 3)
            #expect(try await answer(3, TestClient.framed([0xFF, 0xFF])).code == 3)
            #expect(try await answer(5, TestClient.framed([], flag: 1)).code == 12)
            #expect(try await answer(7, ByteBuffer(bytes: [0, 0, 0, 0, 9, 1, 2])).code == 3)
            // Other calls than Envoy's questions are refused by their prefix alone.
            var prefix = ByteBuffer(bytes: [0])
            prefix.writeInteger(UInt32(MessageReader.maximumMessageBytes + 1))
            client.send(11, .headers(.init(headers: TestClient.head("/grpc.health.v1.Health/Check"))))
            client.send(11, prefix)
            #expect(try await client.answer(11).code == 8)
            #expect(try await answer(13, TestClient.framed(try RateLimitRequest(["user=1"]).bytes)).code == 0)
        }
    }

    @Test func wrongHeadsAreRefused() async throws {
        try await TestServer.run { (_, client) async throws in
            let message = try RateLimitRequest(["user=1"]).bytes
            #expect(
                try await client.call(1, message, to: "/envoy.service.ratelimit.v2.RateLimitService/ShouldRateLimit")
                    .code
                    == 12)
            #expect(try await client.call(3, message, with: [("grpc-timeout", "soon")]).code == 3)
            var fields = TestClient.head("/")
            fields.replaceOrAdd(name: "content-type", value: "application/json")
            client.send(5, .headers(.init(headers: fields, endStream: true)))
            #expect(try await client.answer(5).status == "415")
            fields = HPACKHeaders(TestClient.head("/").map { ($0.name, $0.name == ":method" ? "GET" : $0.value) })
            client.send(7, .headers(.init(headers: fields, endStream: true)))
            #expect(try await client.answer(7).status == "405")
        }
    }

    /// Envoy gives up after 20 ms.
    @Test func aCallEndsWithItsDeadline() async throws {
        try await TestServer.run { (server, client) async throws in
            server.handler.hold()
            let both = try RateLimitRequest(["user=1", "path=/a"], hits: 3).bytes
            #expect(try await client.call(1, both, with: [("grpc-timeout", "5m")]).code == 4)
            client.send(3, .headers(.init(headers: TestClient.head(TestClient.shouldRateLimit))))
            client.send(3, TestClient.framed(both))
            while server.handler.submitted.count < 4 { try await Task.sleep(for: .milliseconds(1)) }
            client.send(3, .rstStream(.cancel))
            server.handler.release()
            #expect(try await client.call(5, try RateLimitRequest(["other=1"]).bytes).code == 0)
        }
    }

    @Test func callersNeedATokenThatMayDecide() async throws {
        let tokens = [
            AccessToken(name: "web", secret: "one", scopes: [.decide]),
            AccessToken(name: "ops", secret: "two", scopes: [.read]),
        ]
        let list = try TokenList(tokens.map { TokenList.line(of: $0) }.joined(separator: "\n"))
        try await TestServer.run(.init(port: 0, access: PortAccess(tokens: ValidTokens(list)))) {
            (_, client) async throws in
            let message = try RateLimitRequest(["other=1"]).bytes
            let cases: [(String?, Int)] = [
                (nil, 16), ("Bearer three", 16), ("one", 16), ("Bearer two", 7), ("Bearer one", 0), ("bearer one", 0),
                ("Bearer three", 16),
            ]
            for (i, (value, code)) in cases.enumerated() {
                let fields = value.map { [("authorization", $0)] } ?? []
                let answer = try await client.call(2 * i + 1, message, with: fields)
                #expect(answer.code == code, "case \(i)")
            }
            // A load balancer has no token.
            #expect(try await client.call(99, [], to: "/grpc.health.v1.Health/Check").code == 0)
        }
    }

    @Test func thereAreAtMostSoManyConnections() async throws {
        let budget = BufferBudget(maximumConnections: 1)
        try await TestServer.run(.init(port: 0, budget: budget)) { (server, client) async throws in
            #expect(try await client.call(1, try RateLimitRequest(["other=1"]).bytes).code == 0)
            let second = try await TestClient(server.address)
            try? await second.channel.closeFuture.get()
            #expect(try await second.goAways == [.enhanceYourCalm])
            #expect(try await client.call(3, try RateLimitRequest(["other=1"]).bytes).code == 0)
        }
    }

    @Test func aStoppingServerAnswersItsCalls() async throws {
        try await TestServer.run(.init(port: 0, shutdownTime: .minutes(1))) { (server, client) async throws in
            server.handler.hold()
            client.send(1, .headers(.init(headers: TestClient.head(TestClient.shouldRateLimit))))
            client.send(1, TestClient.framed(try RateLimitRequest(["user=1"]).bytes))
            while server.handler.submitted.isEmpty { try await Task.sleep(for: .milliseconds(1)) }
            async let stopped: Void = server.stop()
            while try await client.goAways.isEmpty { try await Task.sleep(for: .milliseconds(1)) }
            server.handler.release()
            #expect(try await client.answer(1).code == 0)
            await stopped
            try await client.channel.closeFuture.get()
        }
    }
}
