import FrontendTestSupport
import MillraceGRPCMessages
import MillraceLimiterCore
import MillraceRuleFiles
import SwiftProtobuf
import TestSupport
import Testing

/// What Envoy is told about a domain that counts in windows.
@Suite(.inRealTime) struct WindowTests {
    private static let second: Int64 = 1_000_000_000
    private static let domain: String = """
        domain: web
        descriptors:
          - {key: user, rate_limit: {unit: minute, requests_per_unit: 3}}
          - {key: budget, rate_limit: {unit: hour, requests_per_unit: 1000}}
          - {key: team, rate_limit: {unit: month, requests_per_unit: 5000}}
        """

    /// Runs `body` when 45 seconds of a minute are left.
    private func run(_ more: String = "", _ body: (TestServer, TestClient) async throws -> Void) async throws {
        try await TestServer.run { (server, client) async throws in
            try TestServer.apply(Self.domain + more, to: server.handler)
            server.clock.advance(75 * Self.second - server.clock.now.ns % (60 * Self.second))
            try await body(server, client)
        }
    }

    /// A request whose descriptors name their hits, as Envoy's do if a route has `hits_addend`.
    private func report(_ hits: UInt64, _ descriptors: String...) -> RateLimitRequest {
        var request = RateLimitRequest(descriptors)
        for i in descriptors.indices { request.descriptors[i].hitsAddend = Google_Protobuf_UInt64Value(hits) }
        return request
    }

    @Test func theWholeLimitComesBackWithTheNextMinute() async throws {
        try await run { server, client in
            let request = RateLimitRequest(["user=1"])
            for (stream, left) in [(1, 2), (3, 1), (5, 0), (7, 0)] as [(Int, UInt32)] {
                let status = try await client.ask(stream, request).statuses[0]
                #expect(status.code == (stream < 7 ? .ok : .overLimit) && status.limitRemaining == left)
                #expect(status.currentLimit.requestsPerUnit == 3 && status.currentLimit.unit == .minute)
                #expect(status.durationUntilReset.seconds == 45)
            }
            server.clock.advance(45 * Self.second - 1_000)
            #expect(try await client.ask(9, request).overallCode == .overLimit)
            server.clock.advance(1_000)
            #expect(try await client.ask(11, request).statuses[0].limitRemaining == 2)
        }
    }

    @Test(arguments: [600, 1_001, UInt64.max]) func aBudgetStopsItsCallerWithoutAMarker(cost: UInt64) async throws {
        try await run { _, client in
            var passed: Int = 0
            for i in 0..<4 where try await client.ask(4 * i + 1, report(0, "budget=a")).overallCode == .ok {
                passed += 1
                _ = try await client.ask(4 * i + 3, report(cost, "budget=a"))
            }
            #expect(passed == (cost == 600 ? 2 : 1))
        }
    }

    @Test func aCheckWithoutHitsNamesTheEndOfABlock() async throws {
        try await run { server, client in
            guard case .domain(_, let rules) = try RuleFile.contents(Self.domain, file: "test") else {
                Issue.record("The file has no domain.")
                return
            }
            try server.handler.put(rules.map { try $0.with(quotas: $0.quotas, blockFor: 3_600 * Self.second) })
            #expect(try await client.ask(1, RateLimitRequest(["user=1"], hits: 3)).overallCode == .ok)
            #expect(try await client.ask(3, RateLimitRequest(["user=1"])).overallCode == .overLimit)
            let status = try await client.ask(5, report(0, "user=1")).statuses[0]
            #expect(status.code == .overLimit && status.durationUntilReset.seconds == 3_600)
        }
    }

    @Test func theLimitIncludesTheKeysCredits() async throws {
        try await run { (server, client) async throws in
            #expect(try await client.ask(1, RateLimitRequest(["user=1"])).statuses[0].limitRemaining == 2)
            let asked: PendingRequest = try #require(server.handler.submitted.last)
            let rule: String = try #require(server.path.directory?.ruleName(of: asked.bucket))
            try server.handler.apply(.credit(300), to: String(decoding: asked.key, as: UTF8.self), of: rule)
            server.clock.advance(2 * Self.second)
            let status = try await client.ask(3, RateLimitRequest(["user=1"])).statuses[0]
            #expect(status.limitRemaining == 301 && status.currentLimit.requestsPerUnit == 303)
        }
    }

    @Test(arguments: [(50, 53, 48), (Overage.unlimited, 0, .max)] as [(Int64, UInt32, UInt32)])
    func unlimitedOverageIsNoLimit(overage: Int64, limit: UInt32, left: UInt32) async throws {
        try await run { (server, client) async throws in
            let quota = try Quota(tokens: 3, per: .calendar(.minute))
            let rules: [Rule] = try #require(server.path.directory).rules.map(\.rule)
            try server.handler.put(rules.map { try $0.with(quotas: [quota], overage: overage) })
            let status = try await client.ask(1, RateLimitRequest(["user=1"], hits: 5)).statuses[0]
            #expect(status.code == .ok && status.limitRemaining == left)
            #expect(status.hasCurrentLimit == (limit > 0) && status.currentLimit.requestsPerUnit == limit)
        }
    }

    @Test func aReportedCostCountsInEveryBudget() async throws {
        try await run { _, client in
            for (stream, left) in [(1, 3_800), (3, 2_600)] as [(Int, UInt32)] {
                let response = try await client.ask(stream, report(1_200, "budget=a", "team=t"))
                #expect(response.overallCode == .overLimit && response.statuses.map(\.code) == [.overLimit, .ok])
                #expect(response.statuses.map(\.limitRemaining) == [0, left])
            }
        }
    }

    @Test func aPlainLimitGetsItsTokenBackIfABudgetRefuses() async throws {
        try await run { server, client in
            var request: RateLimitRequest = report(1_001, "budget=a", "user=1")
            request.descriptors[1].clearHitsAddend()
            let response = try await client.ask(1, request)
            #expect(response.overallCode == .overLimit && response.statuses.map(\.limitRemaining) == [0, 3])
            #expect(try await client.ask(3, RateLimitRequest(["user=1"], hits: 3)).overallCode == .ok)
        }
    }

    @Test func aLimitInTheRequestIsAWindowForEachUnit() async throws {
        try await run { _, client in
            func request(_ limit: UInt32, _ unit: RateLimitUnit) -> RateLimitRequest {
                var request = RateLimitRequest(["any=1"], hits: 2)
                (request.descriptors[0].limit.requestsPerUnit, request.descriptors[0].limit.unit) = (limit, unit)
                return request
            }
            let first = try await client.ask(1, request(3, .minute)).statuses[0]
            #expect(first.limitRemaining == 1 && first.durationUntilReset.seconds == 45)
            #expect(try await client.ask(3, request(3, .minute)).overallCode == .overLimit)
            // The refused hits have counted.
            #expect(try await client.ask(5, request(10, .minute)).statuses[0].limitRemaining == 4)
            #expect(try await client.ask(7, request(10, .hour)).statuses[0].limitRemaining == 8)
        }
    }

    /// The clock is in January 1970, which has 31 days.
    @Test(arguments: [("windows", 30), ("calendar_months", 31)]) func months(counting: String, days: Int64) async throws
    {
        try await run("\ncounting: \(counting)") { server, client in
            var request = RateLimitRequest(["team=t", "any=1"])
            (request.descriptors[1].limit.requestsPerUnit, request.descriptors[1].limit.unit) = (9, .month)
            let left: Int64 = days * 86_400 - server.clock.now.ns / Self.second
            let statuses = try await client.ask(1, request).statuses
            #expect(statuses.map(\.durationUntilReset.seconds) == [left, left])
            #expect(statuses.map(\.currentLimit.unit) == [.month, .month])
        }
    }

    @Test func aRefusedReservationLeavesTheWindowAlone() async throws {
        try await run { _, client in
            var call = ReserveRequest()
            (call.domain, call.descriptors, call.amount) = ("web", RateLimitRequest(["budget=a"]).descriptors, 600)
            var answers: [ReserveResponse] = []
            for stream in [1, 3] {
                let answer = try await client.call(
                    stream, try call.serializedBytes(), to: "/millrace.v1.Reservations/Reserve")
                answers.append(try ReserveResponse(serializedBytes: try #require(answer.messages.first)))
            }
            #expect(answers.map(\.code) == [.ok, .overLimit] && answers[1].statuses[0].limitRemaining == 400)
            var commit = CommitRequest()
            (commit.reservationID, commit.actualAmount) = (answers[0].reservationID, 100)
            let answer = try await client.call(5, try commit.serializedBytes(), to: "/millrace.v1.Reservations/Commit")
            #expect(try CommitResponse(serializedBytes: try #require(answer.messages.first)).returned == 500)
        }
    }
}
