import FrontendTestSupport
import MillraceGRPCMessages
import MillraceLimiterCore
import NIOCore
import NIOHTTP2
import SwiftProtobuf
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceGRPCFrontend

/// Envoy lets a request pass if its call fails. So nothing that a visitor can cause is an error.
@Suite(.inRealTime, .timeLimit(.minutes(2))) struct VisitorTests {
    /// Sends a message in frames of the usual size.
    private func send(_ data: ByteBuffer, on stream: Int, of client: TestClient, isLast: Bool = true) {
        var data = data
        while let part = data.readSlice(length: min(16_000, data.readableBytes)), part.readableBytes > 0 {
            client.send(stream, part, isLast: isLast && data.readableBytes == 0)
        }
    }

    private func verdict(on stream: Int, of client: TestClient) async throws -> RateLimitResponse.Code {
        let answer = try await client.answer(stream)
        #expect(answer.code == 0, "\(answer.text)")
        return try RateLimitResponse(serializedBytes: #require(answer.messages.first)).overallCode
    }

    /// The verdicts on the same message, sent four times. The limit `user` admits three.
    private func verdicts(_ message: [UInt8], prepare: (TestServer) -> Void = { _ in }) async throws
        -> [RateLimitResponse.Code]
    {
        var codes: [RateLimitResponse.Code] = []
        try await TestServer.run { (server, client) async throws in
            prepare(server)
            for stream in [1, 3, 5, 7] {
                client.send(stream, .headers(.init(headers: TestClient.head(TestClient.shouldRateLimit))))
                send(TestClient.framed(message), on: stream, of: client)
                codes.append(try await verdict(on: stream, of: client))
            }
        }
        return codes
    }

    private let limited: [RateLimitResponse.Code] = [.ok, .ok, .ok, .overLimit]
    private let refused = [RateLimitResponse.Code](repeating: .overLimit, count: 4)

    private func request(ofLength length: Int) throws -> [UInt8] {
        func bytes(_ count: Int) throws -> [UInt8] {
            try RateLimitRequest(["user=1", "other=" + String(repeating: "x", count: count)]).bytes
        }
        let message = try bytes(2 * length - bytes(length).count)
        #expect(message.count == length)
        return message
    }

    @Test func longRequestsAreLimitedAndLongerOnesRefused() async throws {
        #expect(try await verdicts(request(ofLength: 66_000)) == limited)
        #expect(try await verdicts(request(ofLength: MessageReader.maximumReportBytes)) == limited)
        #expect(try await verdicts(request(ofLength: MessageReader.maximumReportBytes + 1)) == refused)
    }

    @Test func manyDescriptorsAreLimitedAndMoreRefused() async throws {
        let most = ["user=1"] + (1..<DescriptorCheck.maximumDescriptors).map { "path=/\($0)" }
        #expect(try await verdicts(RateLimitRequest(most).bytes) == limited)
        #expect(try await verdicts(RateLimitRequest(most + ["other=1"]).bytes) == refused)
    }

    @Test(arguments: [["user=caf#"], ["user=1", "other=#"], ["other#=1", "user=1"]])
    func textThatIsNotUTF8IsLimited(descriptors: [String]) async throws {
        let message = try RateLimitRequest(descriptors, hits: 1).bytes.map { $0 == UInt8(ascii: "#") ? 0xE9 : $0 }
        #expect((try? RateLimitRequest(serializedBytes: message)) == nil)
        #expect(try await verdicts(message) == limited)
    }

    @Test func aFullQueueRefuses() async throws {
        #expect(try await verdicts(RateLimitRequest(["user=1"]).bytes) { $0.handler.fail(.overloaded) } == refused)
    }

    @Test func aKeyWithoutRoomIsRefusedWithItsReason() async throws {
        try await TestServer.run { (server, client) async throws in
            server.handler.runOutOfRoom()
            for (stream, descriptors) in [(1, ["user=1"]), (3, ["user=1", "path=/a"])] {
                let response = try await client.ask(stream, RateLimitRequest(descriptors))
                #expect(response.overallCode == .overLimit && response.statuses[0].currentLimit.name == "noRoom")
                #expect(response.statuses[0].durationUntilReset.seconds == 10)
            }
        }
    }

    @Test func ownersGetTheKeyThatWasHashed() async throws {
        try await TestServer.run { (server, client) async throws in
            var request = RateLimitRequest(["user=" + String(repeating: "x", count: 5_000), "user=1"])
            request.descriptors += request.descriptors
            for i in 2...3 {
                (request.descriptors[i].limit.requestsPerUnit, request.descriptors[i].limit.unit) = (3, .second)
            }
            // The request moves its rule to the log, which gives the node another directory.
            let directory: RuleDirectory = try #require(server.path.directory)
            #expect(try await client.ask(1, request).overallCode == .ok)
            let limit = try Limit(tokens: 3, per: 1_000_000_000, burst: 3)
            #expect(server.handler.submitted.count == 4)
            #expect(server.handler.keysMatchBuckets(in: directory, adHocLimit: limit))
        }
    }

    @Test func aRefusalCountsWhileAnotherLimitCannotBeDecided() async throws {
        let message = try RateLimitRequest(["user=1", "blocked=1"]).bytes
        #expect(try await verdicts(message) { $0.handler.fail(.isolated) } == refused)
    }

    @Test(.long) func manyLongRequestsAtOnceDoNotEndTheConnection() async throws {
        let message = TestClient.framed(try request(ofLength: MessageReader.maximumReportBytes))
        try await TestServer.run { (_, client) async throws in
            // Together they exceed the memory of all front ends.
            let streams = stride(from: 1, to: 160, by: 2)
            for stream in streams {
                client.send(stream, .headers(.init(headers: TestClient.head(TestClient.shouldRateLimit))))
            }
            for stream in streams { send(message, on: stream, of: client) }
            var admitted = 0
            for stream in streams where try await verdict(on: stream, of: client) == .ok { admitted += 1 }
            #expect(admitted <= 3)
            #expect(try await client.goAways.isEmpty)
        }
    }
}
