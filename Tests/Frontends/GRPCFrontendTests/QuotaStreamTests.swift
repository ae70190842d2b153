import FrontendTestSupport
import MillraceAccessTokens
import MillraceConnections
import MillraceGRPCMessages
import MillraceLimiterCore
import NIOCore
import NIOHTTP2
import SwiftProtobuf
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceGRPCFrontend

/// The stream between a data plane and the quota service.
@Suite(.inRealTime) struct QuotaStreamTests {
    private typealias Action = RateLimitQuotaResponse.BucketAction

    private static func report(_ names: [SubscriptionTable.Name], domain: String = "web", seconds: Int64 = 0) throws
        -> [UInt8]
    {
        var message = RateLimitQuotaUsageReports()
        message.domain = domain
        message.bucketQuotaUsages = names.map { name in
            var usage = RateLimitQuotaUsageReports.BucketQuotaUsage()
            usage.bucketID.bucket = name
            usage.timeElapsed.seconds = seconds
            usage.numRequestsDenied = 1
            return usage
        }
        return try message.serializedBytes()
    }

    /// Begins a stream.
    private static func open(_ stream: Int, of client: TestClient, with fields: [(String, String)] = []) {
        client.send(stream, .headers(.init(headers: TestClient.head(Method.streamQuotas.path, fields))))
    }

    /// Sends a message on an open stream, and returns the first `count` actions in the answers.
    private static func actions(
        _ message: [UInt8], count: Int, on stream: Int, of client: TestClient
    ) async throws -> [Action] {
        client.send(stream, TestClient.framed(message), isLast: false)
        let answer = try await client.answer(stream) { $0.actions.count >= count || $0.isEnded }
        return answer.actions
    }

    private static func tokens(_ action: Action) -> UInt32 {
        action.quotaAssignmentAction.rateLimitStrategy.tokenBucket.maxTokens
    }

    @Test(.timeLimit(.minutes(10))) func subscriptionsCountAgainstTheMemoryBudget() async throws {
        let budget = BufferBudget(maximumBytes: 40_000)
        try await TestServer.run(.init(port: 0, budget: budget)) { (_, client) async throws in
            // Each takes a little more than 3,000 bytes, and together they may take 30,000.
            let names = (0..<10).map { ["user": String(repeating: "\($0)", count: 1_000)] }
            for stream in [1, 3] {
                Self.open(stream, of: client)
                var actions: [Action] = []
                for (i, name) in names.enumerated() {
                    actions = try await Self.actions(try Self.report([name]), count: i + 1, on: stream, of: client)
                }
                #expect(actions.count { $0.bucketAction == .abandonAction(.init()) } == 1)
                while budget.heldBytes < 20_000 { try await Task.sleep(for: .milliseconds(5)) }
                client.send(stream, .rstStream(.cancel))
                while budget.heldBytes > 0 { try await Task.sleep(for: .milliseconds(5)) }
            }
        }
    }

    @Test func anAssignmentIsBoughtBeforeItIsSent() async throws {
        try await TestServer.run { (server, client) async throws in
            Self.open(1, of: client)
            let name = ["path": "/a"]
            let first = try await Self.actions(try Self.report([name]), count: 1, on: 1, of: client)
            // Half of the ten tokens that come back in a second.
            #expect(first.map(\.bucketID.bucket) == [name] && first.map(Self.tokens) == [5])
            #expect(first[0].quotaAssignmentAction.assignmentTimeToLive.seconds == 10)
            #expect(first[0].quotaAssignmentAction.rateLimitStrategy.tokenBucket.fillInterval.seconds == 31_536_000)
            #expect(server.handler.submitted.map(\.cost) == [5])
            // The other service uses the same bucket.
            #expect(try await client.ask(3, RateLimitRequest(["path=/a"], hits: 6)).overallCode == .overLimit)
            #expect(try await client.ask(5, RateLimitRequest(["path=/a"], hits: 5)).overallCode == .ok)

            // The next assignment follows a rule that allows nothing. So its bucket is full.
            server.clock.advance(1_000_000_000)
            let next = try await client.answer(1) { $0.actions.count >= 3 }.actions[1...2]
            #expect(next.map(\.quotaAssignmentAction.rateLimitStrategy.strategy).first == .blanketRule(.denyAll))
            #expect(next.map(Self.tokens) == [0, 5])
        }
    }

    @Test func bucketsWithoutTokensHaveSimpleRules() async throws {
        let long = String(repeating: "x", count: 4096)
        let entries = Dictionary(uniqueKeysWithValues: (0...DescriptorCheck.maximumEntries).map { ("\($0)", "") })
        let cases: [(SubscriptionTable.Name, RateLimitStrategy.BlanketRule)] = [
            (["unknown": "1"], .allowAll), (["user": "admin"], .allowAll), (["watched": "1"], .allowAll),
            (["user": "1", "path": "1"], .allowAll), (["blocked": "1"], .denyAll),
            // Users may send such names. They must not end the stream.
            (["user": long], .denyAll), (entries, .denyAll),
        ]
        try await TestServer.run { (_, client) async throws in
            Self.open(1, of: client)
            let actions = try await Self.actions(
                try Self.report(cases.map(\.0)), count: cases.count, on: 1, of: client)
            #expect(actions.map(\.bucketID.bucket) == cases.map(\.0))
            #expect(
                actions.map(\.quotaAssignmentAction.rateLimitStrategy.strategy) == cases.map { .blanketRule($0.1) })
        }
    }

    @Test func idleBucketsOfLongReportsAreAbandoned() async throws {
        try await TestServer.run { (_, client) async throws in
            var message = try RateLimitQuotaUsageReports(
                message: try Self.report([["watched": "1"], ["watched": "2"]]))
            message.bucketQuotaUsages[0].numRequestsDenied = 0
            var padding = RateLimitQuotaUsageReports()
            padding.domain = String(repeating: "x", count: MessageReader.maximumReportBytes / 2)
            for (stream, before) in [(1, []), (3, padding.encoded + padding.encoded)] {
                Self.open(stream, of: client)
                let actions = try await Self.actions(before + message.encoded, count: 2, on: stream, of: client)
                #expect(actions.map { $0.bucketAction == .abandonAction(.init()) } == [stream == 3, false])
            }
        }
    }

    @Test func aNameThatIsNoTextHarmsNoOtherBucket() async throws {
        try await TestServer.run { (_, client) async throws in
            Self.open(1, of: client)
            let report = try Self.report([["user": "~"], ["path": "/a"]]).map { $0 == UInt8(ascii: "~") ? 0xFF : $0 }
            let actions = try await Self.actions(report, count: 1, on: 1, of: client)
            #expect(actions.map(\.bucketID.bucket) == [["path": "/a"]])
        }
    }

    @Test func wrongMessagesEndTheStream() async throws {
        try await TestServer.run { (_, client) async throws in
            func code(_ stream: Int, _ data: ByteBuffer) async throws -> Int? {
                Self.open(stream, of: client)
                client.send(stream, data)
                return try await client.answer(stream).code
            }
            #expect(try await code(1, TestClient.framed(try Self.report([["path": "/a"]], domain: ""))) == 3)
            #expect(try await code(3, TestClient.framed([0xFF])) == 3)
            #expect(try await code(5, TestClient.framed([], flag: 1)) == 12)
            // Reports may be longer than other messages.
            let empty = try Self.report([[:]]).count
            let longest = try Self.report([["": String(repeating: "x", count: MessageReader.maximumReportBytes)]])
            let name = ["": String(repeating: "x", count: 2 * MessageReader.maximumReportBytes - longest.count)]
            #expect(try Self.report([name]).count == MessageReader.maximumReportBytes && empty > 0)
            #expect(try await code(7, TestClient.framed(try Self.report([name]))) == 0)
            var prefix = ByteBuffer(bytes: [0])
            prefix.writeInteger(UInt32(MessageReader.maximumReportBytes + 1))
            // One bucket of that length, so the report cannot be read in parts.
            prefix.writeBytes([0x12, 0xFD, 0xFF, 0x3F])
            #expect(try await code(9, prefix) == 8)
            // The domain of the first message counts for the others.
            Self.open(11, of: client)
            _ = try await Self.actions(try Self.report([["unknown": "1"]]), count: 1, on: 11, of: client)
            let second = try Self.report([["blocked": "1"]], domain: "")
            #expect(try await Self.actions(second, count: 2, on: 11, of: client).count == 2)
        }
    }

    @Test func aTokenIsNeeded() async throws {
        let list = try TokenList(TokenList.line(of: AccessToken(name: "web", secret: "one", scopes: [.decide])))
        try await TestServer.run(.init(port: 0, access: PortAccess(tokens: ValidTokens(list)))) {
            (_, client) async throws in
            Self.open(1, of: client)
            #expect(try await client.answer(1).code == 16)
            Self.open(3, of: client, with: [("authorization", "Bearer one")])
            #expect(try await Self.actions(try Self.report([["user": "1"]]), count: 1, on: 3, of: client).count == 1)
        }
    }

    @Test func aStoppingServerEndsItsStreams() async throws {
        try await TestServer.run(.init(port: 0, shutdownTime: .minutes(1))) { (server, client) async throws in
            Self.open(1, of: client)
            _ = try await Self.actions(try Self.report([["user": "1"]]), count: 1, on: 1, of: client)
            async let stopped: Void = server.stop()
            #expect(try await client.answer(1).code == 14)
            await stopped
        }
    }

    /// The test's client never lets the server send more than the first 64 KiB.
    @Test func aClientThatDoesNotReadLosesItsStream() async throws {
        try await TestServer.run { (_, client) async throws in
            Self.open(1, of: client)
            let names = (0..<200).map { ["unknown": String(repeating: "x", count: 3000) + "\($0)"] }
            client.send(1, TestClient.framed(try Self.report(names)), isLast: false)
            _ = try await client.answer(1) { $0.data.readableBytes > 60_000 }
            // Each answer has more than half a megabyte.
            for _ in 0..<8 { client.send(1, TestClient.framed(try Self.report(names)), isLast: false) }
            #expect(try await client.answer(1).code == nil)
            // The connection can still be used, for answers without a message.
            #expect(try await client.call(3, [], to: "/none").code == 12)
        }
    }
}

extension TestClient.Answer {
    /// What a data plane was told about its buckets.
    fileprivate var actions: [RateLimitQuotaResponse.BucketAction] {
        messages.flatMap { (try? RateLimitQuotaResponse(serializedBytes: $0))?.bucketAction ?? [] }
    }
}
