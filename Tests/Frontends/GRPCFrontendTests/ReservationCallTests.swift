import FrontendTestSupport
import MillraceBasics
import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceGRPCFrontend

/// `millrace.v1.Reservations`.
@Suite(.inRealTime) struct ReservationCallTests {
    private static func request(_ descriptors: [String], _ amount: UInt64, seconds: Int64 = 1, onExpiry: String = "")
        -> [UInt8]
    {
        var request = ReserveRequest()
        (request.domain, request.descriptors) = ("web", RateLimitRequest(descriptors).descriptors)
        (request.amount, request.onExpiry) = (amount, onExpiry)
        request.ttl.seconds = seconds
        return request.encoded
    }

    private static func reserve(_ stream: Int, _ request: [UInt8], at client: TestClient) async throws
        -> ReserveResponse
    {
        let answer = try await client.call(stream, request, to: Method.reserve.path)
        return try ReserveResponse(serializedBytes: answer.messages.first ?? [])
    }

    private static func commit(_ stream: Int, _ made: ReserveResponse, _ actual: UInt64, at client: TestClient)
        async throws -> TestClient.Answer
    {
        var request = CommitRequest()
        (request.reservationID, request.actualAmount) = (made.reservationID, actual)
        return try await client.call(stream, request.encoded, to: Method.commit.path)
    }

    @Test(arguments: [["user=1"], ["user=1", "user=2", "other=1"]])
    func whatWasNotUsedComesBackOnce(descriptors: [String]) async throws {
        try await TestServer.run { (_, client) async throws in
            let made = try await Self.reserve(1, Self.request(descriptors, 3), at: client)
            #expect(made.code == .ok && made.statuses.count == descriptors.count)
            let refused = try await Self.reserve(3, Self.request(descriptors + ["user=3"], 1), at: client)
            #expect(refused.code == .overLimit && refused.reservationID.isEmpty)
            let answer = try await Self.commit(5, made, 1, at: client)
            let committed = try CommitResponse(serializedBytes: answer.messages.first ?? [])
            #expect(committed.returned == 2)
            #expect(try await Self.commit(7, made, 1, at: client).code == 5)
            #expect(try await client.ask(9, RateLimitRequest(descriptors, hits: 2)).overallCode == .ok)
            #expect(try await client.ask(11, RateLimitRequest(descriptors)).overallCode == .overLimit)
        }
    }

    @Test func callsThatWouldMoveARuleOfTheOwnersAreErrors() async throws {
        try await TestServer.run { (server, client) async throws in
            let rules: [Rule] = try #require(server.path.directory).rules.map { $0.rule.counted(by: .owners) }
            try server.handler.put(rules)
            var own = RateLimitRequest(["user=1"])
            (own.descriptors[0].limit.requestsPerUnit, own.descriptors[0].limit.unit) = (5, .day)
            let answers: [TestClient.Answer] = [
                try await client.call(1, Self.request(["user=1"], 1), to: Method.reserve.path),
                try await client.call(3, RateLimitRequest(["user=1", "path=/"]).encoded),
                try await client.call(5, own.encoded),
            ]
            #expect(answers.allSatisfy { $0.code == 3 && $0.text.contains("countedBy: owners") }, "\(answers)")
            #expect(try await client.ask(7, RateLimitRequest(["user=1", "user=admin"], hits: 3)).overallCode == .ok)
        }
    }

    @Test(arguments: [(["user=1"], 0), (["user=1", "day=1"], 2)] as [([String], UInt64)])
    func aCommitSaysThatAFinalBillKeepsItsTokens(descriptors: [String], returned: UInt64) async throws {
        try await TestServer.run { (server, client) async throws in
            let domain = """
                domain: web
                counting: windows
                descriptors:
                  - {key: user, rate_limit: {unit: second, requests_per_unit: 3}}
                  - {key: day, rate_limit: {unit: day, requests_per_unit: 3}}
                """
            try TestServer.apply(domain, to: server.handler)
            let made = try await Self.reserve(1, Self.request(descriptors, 3, seconds: 60), at: client)
            server.clock.advance(seconds: 2)
            let answer = try await Self.commit(3, made, 1, at: client)
            let committed = try CommitResponse(serializedBytes: answer.messages.first ?? [])
            #expect(committed.afterFinalBill && committed.returned == returned)
        }
    }

    @Test(arguments: [("", 4), ("progress", 4), ("all", 0)] as [(String, UInt32)])
    func aLateCommitBillsItsNumber(onExpiry: String, left: UInt32) async throws {
        try await TestServer.run { (server, client) async throws in
            let domain: String =
                "{domain: web, descriptors: [{key: a, rate_limit: {unit: year, requests_per_unit: 5}}]}"
            try TestServer.apply(domain, to: server.handler)
            let made = try await Self.reserve(1, Self.request(["a=1"], 4, onExpiry: onExpiry), at: client)
            server.clock.advance(seconds: 10)
            #expect(try await client.ask(3, RateLimitRequest(["a=1"])).statuses[0].limitRemaining == left)
            #expect(try await Self.commit(5, made, 2, at: client).code == 0)
            #expect(try await client.ask(7, RateLimitRequest(["a=1"])).statuses[0].limitRemaining == 1)
        }
    }

    @Test func wrongCallsGetErrors() async throws {
        try await TestServer.run { (_, client) async throws in
            let small = try await Self.reserve(1, Self.request(["user=1"], 1), at: client)
            #expect(try await Self.commit(3, small, .max, at: client).code == 3)
            #expect(try await Self.reserve(11, Self.request(["user=2"], .max), at: client).code == .overLimit)
            let times: [Int64] = [0, 3_601, .max, .min]
            let requests =
                [Self.request([], 1), Self.request(["user=2"], 0), Self.request(["user=2"], 1, onExpiry: "none")]
                + times.map { Self.request(["a"], 1, seconds: $0) }
            for (i, request) in requests.enumerated() {
                #expect(try await client.call(13 + 2 * i, request, to: Method.reserve.path).code == 3)
            }
        }
    }

    @Test func aReservationThatMatchesNoLimitCanBeCommitted() async throws {
        try await TestServer.run { (_, client) async throws in
            let made = try await Self.reserve(1, Self.request(["other=1"], 3), at: client)
            #expect(made.code == .ok && !made.reservationID.isEmpty)
            #expect(try await Self.commit(3, made, 1, at: client).code == 0)
        }
    }

    @Test func aCommitThatFailsCanBeRepeated() async throws {
        try await TestServer.run { (server, client) async throws in
            let made = try await Self.reserve(1, Self.request(["user=1"], 3), at: client)
            server.handler.fail(.overloaded)
            #expect(try await Self.commit(3, made, 1, at: client).code == 14)
            #expect(try await client.call(5, Self.request(["user=2"], 1), to: Method.reserve.path).code == 8)
            server.handler.fail(nil)
            #expect(try await Self.commit(7, made, 1, at: client).code == 0)
        }
    }

    @Test(.timeLimit(.minutes(1))) func aReservationThatNobodyWaitsForIsCancelled() async throws {
        try await TestServer.run { (server, client) async throws in
            server.handler.hold()
            let request: [UInt8] = Self.request(["user=1"], 3)
            #expect(
                try await client.call(1, request, to: Method.reserve.path, with: [("grpc-timeout", "5m")]).code == 4)
            while server.handler.heldCount == 0 { try await Task.sleep(for: .milliseconds(1)) }
            server.handler.release()
            while server.handler.sinks.count < 2 { try await Task.sleep(for: .milliseconds(1)) }
            #expect(try await Self.reserve(3, request, at: client).code == .ok)
        }
    }

    @Test func changedReservationsNeverTrap() throws {
        let path = SharedAllowances(capacity: 100, shards: 1) { ClockTime(ns: 1_000_000_000_000) }
        try TestServer.apply(TestServer.domain, to: path)
        var (limiter, generator, valid) = (RateLimitService(path: path), SplitMix64(seed: 1), 0)
        let original: [UInt8] = Self.request(["user=1", "watched=1"], 2)
        for _ in FuzzRun("reservations of gRPC", usually: 2_000) {
            var bytes = original
            generator.change(&bytes)
            if (try? limiter.reserve(bytes, from: "")) != nil { valid += 1 }
            if case .answered? = try? limiter.commit(bytes) { Issue.record("committed: \(bytes)") }
        }
        #expect(valid > FuzzRun.share(of: 10))
    }
}
