import FrontendTestSupport
import MillraceAccessTokens
import MillraceGRPCFrontend
import MillraceGRPCMessages
import SwiftProtobuf
import Synchronization
import TestSupport
import Testing

/// `pb.gubernator.V1`. The tests of the HTTP port check how its requests count.
@Suite(.inRealTime) struct GubernatorServiceTests {
    private static let limits: String = "/pb.gubernator.V1/GetRateLimits"
    private static let health: String = "/pb.gubernator.V1/HealthCheck"

    private static func message(_ requests: [String]) throws -> [UInt8] {
        try GubernatorGetRateLimitsReq(jsonString: #"{"requests":[\#(requests.joined(separator: ","))]}"#)
            .serializedBytes()
    }

    private static func request(_ more: String) -> String { #"{"name":"n","uniqueKey":"k","limit":5,\#(more)}"# }

    @Test func eachFieldArrivesAndEachRequestIsAnswered() async throws {
        try await TestServer.run { (_, client) async throws in
            let requests: [String] = [
                #""hits":2,"duration":1000"#, #""hits":4,"duration":1000,"behavior":34"#,
                #""hits":1,"duration":1000,"algorithm":1,"burst":9"#, #""hits":1,"duration":1000,"algorithm":7"#,
            ].map(Self.request)
            let answer = try await client.call(1, try Self.message(requests), to: Self.limits)
            let items = try GubernatorGetRateLimitsResp(serializedBytes: try #require(answer.messages.first)).responses
            #expect(items.map(\.status) == [.underLimit, .overLimit, .underLimit, .overLimit])
            #expect(items.map(\.remaining) == [3, 0, 8, 0] && items.map(\.limit) == [5, 5, 5, 0])
            #expect(items[0].resetTime > 0 && items[0].resetTime == items[1].resetTime)
            #expect(items.map(\.error) == ["", "", "", "Invalid rate limit algorithm '7'"])
        }
    }

    @Test func callsThatFail() async throws {
        try await TestServer.run { (server, client) async throws in
            for (stream, count, code) in [(1, 0, 0), (3, 1_000, 0), (5, 1_001, 11)] {
                let empty: [UInt8] = (0..<count).flatMap { _ in [0x0A, 0] }
                #expect(try await client.call(stream, empty, to: Self.limits).code == code)
            }
            #expect(try await client.call(7, [0x0A, 9], to: Self.limits).code == 3)
            server.handler.hold()
            let message: [UInt8] = try Self.message([Self.request(#""hits":1,"duration":1000"#)])
            #expect(try await client.call(9, message, to: Self.limits, with: [("grpc-timeout", "1m")]).code == 4)
            server.handler.release()
            #expect(try await client.call(11, message, to: Self.limits).code == 0)
        }
        try await TestServer.run(isFormed: false) { (_, client) async throws in
            #expect(try await client.call(1, [], to: Self.limits).code == 14)
        }
    }

    @Test func onlyDecisionsNeedAToken() async throws {
        let token = AccessToken(name: "app", secret: "x", scopes: [.decide])
        let access = PortAccess(tokens: ValidTokens(try TokenList(TokenList.line(of: token))))
        let isReady: Mutex<Bool> = Mutex(false)
        var options = GRPCServer.Options(port: 0, access: access, isReady: { isReady.withLock { $0 } })
        options.memberCount = { 3 }
        try await TestServer.run(options) { (_, client) async throws in
            #expect(try await client.call(1, [], to: Self.limits).code == 16)
            #expect(try await client.call(3, [], to: Self.limits, with: [("authorization", "Bearer x")]).code == 0)
            #expect(try await client.call(5, [], to: "/pb.gubernator.V1/LiveCheck").messages == [[]])
            #expect(try await client.call(7, [], to: Self.health).code == 14)
            isReady.withLock { $0 = true }
            let answer = try await client.call(9, [], to: Self.health)
            let health = try GubernatorHealthCheckResp(serializedBytes: try #require(answer.messages.first))
            #expect(health.status == "healthy" && health.peerCount == 3)
        }
    }
}
