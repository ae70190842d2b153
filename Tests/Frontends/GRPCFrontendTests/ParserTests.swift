import MillraceBasics
import MillraceDescriptors
import MillraceGRPCMessages
import MillraceLimiterCore
import NIOCore
import SwiftProtobuf
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceGRPCFrontend

@Suite struct ParserTests {
    @Test func timeoutsHaveEightDigitsAndAUnit() throws {
        #expect(try CallTimeout.parse("20m") == .milliseconds(20))
        #expect(try CallTimeout.parse("99999999n") == .nanoseconds(99_999_999))
        #expect(try CallTimeout.parse("59M") == .minutes(59))
        #expect(try CallTimeout.parse("99999999H") == CallTimeout.maximum)
        for text in ["", "m", "20", "20x", "-1m", "1.5S", "100000000n", "２m", " 1m"] {
            #expect(throws: CallFailure.self, "\(text)") { try CallTimeout.parse(text) }
        }
    }

    @Test func errorMessagesArePercentEncoded() {
        #expect(CallFailure(.notFound, "50 % of 'é'\n").encodedMessage == "50 %25 of '%C3%A9'%0A")
    }

    @Test func messagesArriveInAnyPieces() throws {
        let messages: [[UInt8]] = [[1, 2, 3], [], [4]]
        let bytes = messages.flatMap { Array(ByteBuffer(message: $0).readableBytesView) }
        for size in 1...bytes.count {
            var reader = MessageReader()
            var found: [[UInt8]] = []
            for start in stride(from: 0, to: bytes.count, by: size) {
                reader.append(ByteBuffer(bytes: bytes[start..<min(bytes.count, start + size)]))
                while let message = try reader.next() { found.append(Array(message.readableBytesView)) }
            }
            #expect(found == messages && reader.heldBytes == 0)
        }
    }

    @Test func longReportsAreSplitBetweenTheirFields() throws {
        let fields: [[UInt8]] = [[0x0A, 2, 7, 7], [0x12, 3, 7, 7, 7], [0x12, 0]]
        let bytes = [fields.flatMap { $0 }, [9]].flatMap { Array(ByteBuffer(message: $0).readableBytesView) }
        func parts(_ bytes: [UInt8], size: Int, maximum: Int = 5) throws -> [[UInt8]] {
            var reader = MessageReader(maximumBytes: maximum, overlong: .splits)
            var found: [[UInt8]] = []
            for start in stride(from: 0, to: bytes.count, by: size) {
                reader.append(ByteBuffer(bytes: bytes[start..<min(bytes.count, start + size)]))
                while let part = try reader.next() { found.append(Array(part.readableBytesView)) }
                #expect(reader.heldBytes < MessageReader.prefixBytes + maximum)
            }
            return found
        }
        for size in 1...bytes.count { #expect(try parts(bytes, size: size) == fields + [[9]]) }
        #expect(throws: CallFailure.self) { try parts(bytes, size: 1, maximum: 4) }
        var random = SplitMix64(seed: 1)
        for _ in FuzzRun("long quota reports", usually: 500) {
            var changed = bytes
            random.change(&changed)
            let found = (try? parts(changed, size: 1 + random.below(8))) ?? []
            #expect(found.allSatisfy { $0.count <= 5 })
        }
    }

    /// A rule may have been changed to a period that Envoy has no unit for.
    @Test(arguments: [
        (10, 60, 10, "minute"), (100, 10, 10, "second"), (1, 10, 6, "minute"), (1, 7200, 12, "day"),
        (5, 604_800, 5, "week"),
    ])
    func everyRateCanBeSaidInEnvoysUnits(tokens: Int64, seconds: Int64, requests: UInt32, unit: String) throws {
        let limit = CurrentLimit(tokens: tokens, per: seconds * 1_000_000_000)
        #expect(limit.requests == requests && limit.unit.name == unit)
    }

    @Test func changedRequestsNeverTrap() throws {
        let path = SharedAllowances(capacity: 100, shards: 1) { ClockTime(ns: 1_000_000_000_000) }
        try TestServer.apply(TestServer.domain, to: path)
        var service = RateLimitService(path: path)
        var request = RateLimitRequest(["user=1,path=/a", "quota=1", "watched=1", "blocked=1"], hits: 2)
        request.descriptors[0].limit.requestsPerUnit = 5
        request.descriptors[0].limit.unit = .minute
        request.descriptors[1].hitsAddend = Google_Protobuf_UInt64Value(7)
        var generator = SplitMix64(seed: 1)
        var valid = 0
        let original = try request.bytes
        for _ in FuzzRun("rate limit requests of gRPC", usually: 20_000) {
            var bytes = original
            generator.change(&bytes)
            guard case .undecided(var check, let requests)? = try? service.start(bytes) else { continue }
            valid += 1
            for request in requests {
                check.take(Call.Answer(.unavailable(.timeout, limit: request.bucket.burst)), to: request.number)
            }
            // Only another limit that refuses can decide it.
            if let answer = try? RateLimitResponse(serializedBytes: check.reply()) {
                #expect(answer.overallCode == .overLimit, "\(bytes)")
            }
        }
        #expect(valid > FuzzRun.share(of: 300))
    }

    @Test func changedTimeoutsAndPrefixesNeverTrap() {
        var timeouts = Mutator(corpus: ["20m", "99999999H", "1n"], words: ["S", "M", "u", "\u{301}"], seed: 1)
        var generator = SplitMix64(seed: 1)
        let original: [UInt8] = [0, 0, 0, 0, 3, 1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 4]
        var (valid, messages) = (0, 0)
        for _ in FuzzRun("timeouts and message prefixes of gRPC", usually: 2_000) {
            if (try? CallTimeout.parse(String(decoding: timeouts.next(), as: UTF8.self))) != nil { valid += 1 }
            var (bytes, reader) = (original, MessageReader())
            generator.change(&bytes)
            let cut = generator.below(bytes.count + 1)
            for piece in [bytes[..<cut], bytes[cut...]] {
                reader.append(ByteBuffer(bytes: piece))
                while (try? reader.next()) != nil { messages += 1 }
            }
        }
        #expect(valid > FuzzRun.share(of: 100) && messages > FuzzRun.share(of: 100))
    }

    @Test func changedReflectionRequestsNeverTrap() {
        var request = ServerReflectionRequest()
        request.messageRequest = .fileContainingSymbol("grpc.health.v1.HealthCheckRequest.service")
        let original = request.encoded
        var (generator, valid) = (SplitMix64(seed: 1), 0)
        for _ in FuzzRun("reflection requests", usually: 2_000) {
            var bytes = original
            generator.change(&bytes)
            guard let changed = try? ServerReflectionRequest(serializedBytes: bytes) else { continue }
            _ = Reflection.answer(changed)
            valid += 1
        }
        #expect(valid > FuzzRun.share(of: 100))
    }
}

/// Whatever one connection sends, others are served.
@Suite(.inRealTime) struct HostileConnectionTests {
    @Test func changedFramesHarmNobodyElse() async throws {
        try await TestServer.run { (server, client) async throws in
            let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
            // A head in HPACK's literal form, and a message.
            let head = TestClient.head(TestClient.shouldRateLimit).flatMap { name, value, _ -> [UInt8] in
                [0, UInt8(name.utf8.count)] + Array(name.utf8) + [UInt8(value.utf8.count)] + Array(value.utf8)
            }
            let data = Array(TestClient.framed(try RateLimitRequest(["user=1"]).bytes).readableBytesView)
            func frame(_ type: UInt8, _ flags: UInt8, _ stream: UInt8, _ payload: [UInt8]) -> [UInt8] {
                [0, UInt8(payload.count >> 8), UInt8(payload.count & 255), type, flags, 0, 0, 0, stream] + payload
            }
            let valid =
                frame(4, 0, 0, []) + frame(1, 4, 1, head) + frame(0, 1, 1, data)
                + frame(6, 0, 0, Array(repeating: 0, count: 8))
                + frame(8, 0, 0, [0, 0, 1, 0]) + frame(1, 4, 3, head) + frame(3, 0, 3, [0, 0, 0, 8])
            var generator = SplitMix64(seed: 1)
            for _ in FuzzRun("HTTP/2 connections", usually: 200) {
                var bytes = valid
                generator.change(&bytes)
                let socket = try await RawConnection.open(server.address)
                try? await socket.writeAndFlush(ByteBuffer(bytes: preface + bytes)).get()
                try? await socket.close().get()
            }
            #expect(try await client.call(1, try RateLimitRequest(["other=1"]).bytes).code == 0)
        }
    }
}
