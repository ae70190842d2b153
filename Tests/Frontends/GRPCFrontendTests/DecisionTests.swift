import FrontendTestSupport
import MillraceGRPCMessages
import MillraceLimiterCore
import NIOHTTP2
import SwiftProtobuf
import TestSupport
import Testing

/// What Envoy is told, as its own rate limit service would tell it.
@Suite(.inRealTime) struct DecisionTests {
    typealias Status = RateLimitResponse.DescriptorStatus

    /// Envoy reports hits when a response has ended. Nobody can refuse them any more.
    @Test func whatWasUsedAlreadyIsCharged() async throws {
        try await TestServer.run { (server, client) async throws in
            func charge(_ stream: Int, _ hits: UInt32, _ descriptors: [String]) async throws -> RateLimitResponse {
                let request = RateLimitRequest(descriptors, hits: hits)
                let answer = try await client.call(stream, try request.bytes, with: [("millrace-purpose", "charge")])
                return try RateLimitResponse(serializedBytes: answer.messages.first ?? [])
            }
            // Three tokens come back in a minute. Each bucket pays for itself.
            let response = try await charge(1, 6, ["user=1", "path=/a", "unknown=1"])
            #expect(response.overallCode == .ok && response.statuses.map(\.limitRemaining) == [0, 4, 0])
            #expect(server.handler.submitted.count { $0.purpose == .charge } == 2)
            #expect(try await client.ask(3, RateLimitRequest(["user=1"])).overallCode == .overLimit)
            server.clock.advance(60_000_000_000)
            #expect(try await client.ask(5, RateLimitRequest(["user=1"])).overallCode == .overLimit)
            server.clock.advance(20_000_000_000)
            #expect(try await client.ask(7, RateLimitRequest(["user=1"])).overallCode == .ok)
            // The debt has a limit: what comes back in an hour.
            #expect(try await charge(9, .max, ["user=2"]).overallCode == .ok)
            #expect(try await charge(11, .max, ["user=2"]).overallCode == .overLimit)
            server.handler.fail(.isolated)
            let failed = try await client.call(
                13, try RateLimitRequest(["user=3"]).bytes, with: [("millrace-purpose", "charge")])
            #expect(failed.code == 14)
        }
    }

    @Test func aChargeBeyondTheLargestDebtCountsAsFarAsItFits() async throws {
        try await TestServer.run { (_, client) async throws in
            #expect(try await client.ask(1, RateLimitRequest(["user=1"])).overallCode == .ok)
            let charge = try RateLimitRequest(["user=1"], hits: 1_000).bytes
            #expect(try await client.call(3, charge, with: [("millrace-purpose", "charge")]).code == 0)
            let refused = try await client.ask(5, RateLimitRequest(["user=1"]))
            #expect(refused.overallCode == .overLimit && refused.statuses[0].durationUntilReset.seconds == 3_620)
        }
    }

    @Test func negativeHitsAreGivenBack() async throws {
        try await TestServer.run { (_, client) async throws in
            _ = try await client.ask(1, RateLimitRequest(["user=1"], hits: 3))
            var request = RateLimitRequest(["user=1", "blocked=1", "path=/a"], hits: 2)
            for i in 0...1 { request.descriptors[i].isNegativeHits = true }
            let response = try await client.ask(3, request)
            #expect(response.overallCode == .ok && response.statuses.map(\.limitRemaining) == [2, 0, 8])
            // The same beside a charge, with the largest number there is.
            request.descriptors[0].hitsAddend = Google_Protobuf_UInt64Value(.max)
            let answer = try await client.call(5, try request.bytes, with: [("millrace-purpose", "charge")])
            let charged = try RateLimitResponse(serializedBytes: answer.messages.first ?? [])
            #expect(charged.statuses.map(\.limitRemaining) == [3, 0, 6])
        }
    }

    /// The node has seen the bucket empty, and its owner has got tokens back since.
    @Test func aRequestThatTookNoTokensIsNeverAdmitted() async throws {
        try await TestServer.run { (server, client) async throws in
            _ = try await client.ask(1, RateLimitRequest(["user=1"]))
            let bucket = try #require(server.handler.submitted.last).bucket
            let now = server.clock.now.ns
            let scaled = DriftBound(partsPerBillion: 0).longest(now)
            _ = server.path.withTable(for: bucket.id) {
                $0.install(
                    bucket.id, span: nil, tat: AxisTime(ns: now + bucket.room), base: now - scaled, tag: 0,
                    scaled: scaled)
            }
            let response = try await client.ask(3, RateLimitRequest(["user=1", "path=/a"], hits: 2))
            #expect(response.overallCode == .ok && response.statuses.map(\.limitRemaining) == [0, 8])
            #expect(try await client.ask(5, RateLimitRequest(["path=/a"])).statuses[0].limitRemaining == 7)
        }
    }

    @Test func longValuesHaveBucketsOfTheirOwn() async throws {
        try await TestServer.run { (server, client) async throws in
            let longest = String(repeating: "x", count: Rule.maximumKeyBytes)
            for (i, end) in ["", "a", "b"].enumerated() {
                let request = RateLimitRequest(["user=\(longest)\(end)"], hits: 3)
                #expect(try await client.ask(4 * i + 1, request).overallCode == .ok)
                #expect(try await client.ask(4 * i + 3, request).overallCode == .overLimit)
            }
            #expect(server.handler.submitted.allSatisfy { $0.key.count == Rule.maximumKeyBytes })
        }
    }

    @Test func theFourthRequestIsOverTheLimit() async throws {
        try await TestServer.run { (server, client) async throws in
            for (stream, left) in [(1, 2), (3, 1), (5, 0)] {
                let response = try await client.ask(stream, RateLimitRequest(["user=1"]))
                #expect(response.overallCode == .ok)
                #expect(response.statuses.map(\.limitRemaining) == [UInt32(left)])
            }
            let refused = try await client.ask(7, RateLimitRequest(["user=1"]))
            #expect(refused.overallCode == .overLimit)
            let status = refused.statuses[0]
            #expect(status.code == .overLimit && status.limitRemaining == 0)
            #expect(status.currentLimit.requestsPerUnit == 3 && status.currentLimit.unit == .minute)
            // One token comes back every 20 seconds.
            #expect(status.durationUntilReset.seconds == 20)
            #expect(try await client.ask(9, RateLimitRequest(["user=2"])).overallCode == .ok)
            server.clock.advance(20_000_000_000)
            #expect(try await client.ask(11, RateLimitRequest(["user=1"])).overallCode == .ok)
        }
    }

    @Test func whereThereIsNoLimitTheStatusHasNone() async throws {
        try await TestServer.run { (_, client) async throws in
            let requests = [RateLimitRequest(["other=1"]), RateLimitRequest(["user=1"], domain: "unknown")]
            for (i, request) in requests.enumerated() {
                let response = try await client.ask(2 * i + 1, request)
                #expect(response.overallCode == .ok && response.statuses.count == 1)
                #expect(response.statuses[0].code == .ok && !response.statuses[0].hasCurrentLimit)
            }
            let unlimited = try await client.ask(5, RateLimitRequest(["user=admin"]))
            #expect(unlimited.statuses[0].limitRemaining == .max && !unlimited.statuses[0].hasCurrentLimit)
        }
    }

    @Test func nothingIsAllowedWhereALimitIsZero() async throws {
        try await TestServer.run { (_, client) async throws in
            let response = try await client.ask(1, RateLimitRequest(["blocked=1"]))
            #expect(response.overallCode == .overLimit)
            #expect(
                response.statuses[0].currentLimit.unit == .week
                    && response.statuses[0].currentLimit.requestsPerUnit == 0)
        }
    }

    @Test func hitsCanBeGivenForTheRequestAndForADescriptor() async throws {
        try await TestServer.run { (_, client) async throws in
            #expect(try await client.ask(1, RateLimitRequest(["user=1"], hits: 2)).statuses[0].limitRemaining == 1)
            var request = RateLimitRequest(["user=2"], hits: 2)
            request.descriptors[0].hitsAddend = Google_Protobuf_UInt64Value(3)
            #expect(try await client.ask(3, request).statuses[0].limitRemaining == 0)
            // More than the bucket can ever hold, up to the largest number there is.
            for (stream, hits) in [(5, 4), (7, UInt64.max)] {
                request = RateLimitRequest(["user=3"])
                request.descriptors[0].hitsAddend = Google_Protobuf_UInt64Value(hits)
                #expect(try await client.ask(stream, request).overallCode == .overLimit)
            }
            #expect(try await client.ask(9, RateLimitRequest(["user=3"])).statuses[0].limitRemaining == 2)
        }
    }

    @Test func zeroHitsOnlyAskWhetherAnythingIsLeft() async throws {
        try await TestServer.run { (_, client) async throws in
            var question = RateLimitRequest(["user=1"])
            question.descriptors[0].hitsAddend = Google_Protobuf_UInt64Value(0)
            for stream in [1, 3] {
                let answer = try await client.ask(stream, question)
                #expect(answer.overallCode == .ok && answer.statuses[0].limitRemaining == 3)
            }
            _ = try await client.ask(5, RateLimitRequest(["user=1"], hits: 3))
            #expect(try await client.ask(7, question).overallCode == .overLimit)
        }
    }

    @Test func aRefusedRequestUsesNothing() async throws {
        try await TestServer.run { (_, client) async throws in
            _ = try await client.ask(1, RateLimitRequest(["user=1"], hits: 3))
            for stream in [3, 5, 7] {
                let refused = try await client.ask(stream, RateLimitRequest(["path=/a", "user=1", "user=2"]))
                #expect(refused.overallCode == .overLimit)
                #expect(refused.statuses.map(\.code) == [.ok, .overLimit, .ok])
                #expect(refused.statuses[0].limitRemaining == 10)
            }
            // All ten are left.
            for i in 0..<11 {
                let response = try await client.ask(9 + 2 * i, RateLimitRequest(["path=/a"]))
                #expect(response.overallCode == (i < 10 ? .ok : .overLimit))
            }
        }
    }

    /// A request that looks takes what was put back to the owner: see `SettlementTests.lookingAfterAReturn`.
    @Test func aRefusalWaitsUntilItsTokensAreBack() async throws {
        try await TestServer.run { (server, client) async throws in
            _ = try await client.ask(1, RateLimitRequest(["user=1"], hits: 3))
            #expect(try await client.ask(3, RateLimitRequest(["path=/a", "user=1"])).overallCode == .overLimit)
            #expect(try await client.ask(5, RateLimitRequest(["path=/a"], hits: 10)).overallCode == .ok)
        }
    }

    @Test func aRequestThatCannotPassOnlyLooks() async throws {
        try await TestServer.run { (_, client) async throws in
            for stream in [1, 3] {
                let refused = try await client.ask(stream, RateLimitRequest(["path=/a", "blocked=1", "user=1"]))
                #expect(refused.statuses.map(\.code) == [.ok, .overLimit, .ok])
                #expect(refused.statuses.map(\.limitRemaining) == [10, 0, 3])
            }
        }
    }

    @Test func aShadowLimitCountsAndNeverRefuses() async throws {
        try await TestServer.run { (_, client) async throws in
            for (stream, left) in [(1, 0), (3, 0), (5, 0)] {
                let response = try await client.ask(stream, RateLimitRequest(["watched=1"]))
                #expect(response.overallCode == .ok && response.statuses[0].code == .ok)
                #expect(response.statuses[0].limitRemaining == UInt32(left))
                #expect(response.statuses[0].currentLimit.unit == .day)
            }
        }
    }

    /// A request is refused once all of its quotas are used up.
    @Test func oneQuotaThatIsLeftIsEnough() async throws {
        try await TestServer.run { (_, client) async throws in
            let request = RateLimitRequest(["quota=1", "other_quota=1"])
            #expect(try await client.ask(1, request).statuses.map(\.code) == [.ok, .ok])
            let second = try await client.ask(3, request)
            #expect(second.overallCode == .ok && second.statuses.map(\.code) == [.overLimit, .ok])
            let third = try await client.ask(5, request)
            #expect(third.overallCode == .overLimit && third.statuses.map(\.code) == [.overLimit, .overLimit])
        }
    }

    @Test func anUnlimitedQuotaDoesNotLiftTheOthers() async throws {
        try await TestServer.run { (server, client) async throws in
            let unlimited = "\n  - {key: free_quota, quota_mode: true, rate_limit: {unlimited: true}}"
            try TestServer.apply(TestServer.domain + unlimited, to: server.handler)
            let request = RateLimitRequest(["quota=1", "free_quota=1"])
            #expect(try await client.ask(1, request).overallCode == .ok)
            let second = try await client.ask(3, request)
            #expect(second.overallCode == .overLimit && second.statuses[1].limitRemaining == .max)
        }
    }

    @Test func aReplacedLimitDoesNotCount() async throws {
        try await TestServer.run { (_, client) async throws in
            let response = try await client.ask(1, RateLimitRequest(["path=/a", "special=1"]))
            #expect(response.statuses.map(\.hasCurrentLimit) == [false, true])
            #expect(try await client.ask(3, RateLimitRequest(["path=/a"])).statuses[0].limitRemaining == 9)
        }
    }

    @Test func aRequestCanBringItsOwnLimit() async throws {
        try await TestServer.run { (_, client) async throws in
            func request(_ limit: UInt32, _ unit: RateLimitUnit, domain: String = "web") -> RateLimitRequest {
                var request = RateLimitRequest(["user=admin"], domain: domain)
                request.descriptors[0].limit.requestsPerUnit = limit
                request.descriptors[0].limit.unit = unit
                return request
            }
            #expect(try await client.ask(1, request(1, .year)).overallCode == .ok)
            let refused = try await client.ask(3, request(1, .year))
            #expect(refused.overallCode == .overLimit && refused.statuses[0].currentLimit.unit == .year)
            #expect(try await client.ask(5, request(.max, .second)).overallCode == .ok)
            #expect(try await client.ask(7, request(0, .second)).overallCode == .overLimit)
            // The domain must exist.
            #expect(try await client.ask(9, request(0, .second, domain: "unknown")).overallCode == .ok)
            #expect(try await client.call(11, try request(1, .unknown).bytes).code == 3)
        }
    }

    @Test func manyCallsCanWaitAtTheSameTime() async throws {
        try await TestServer.run { (server, client) async throws in
            server.handler.hold()
            let streams = (0..<100).map { 2 * $0 + 1 }
            for stream in streams {
                client.send(stream, .headers(.init(headers: TestClient.head(TestClient.shouldRateLimit))))
                client.send(stream, TestClient.framed(try RateLimitRequest(["path=/a"]).bytes))
            }
            while server.handler.submitted.count < streams.count { try await Task.sleep(for: .milliseconds(1)) }
            server.handler.release()
            var admitted = 0
            for stream in streams {
                let message = try #require(try await client.answer(stream).messages.first)
                if try RateLimitResponse(serializedBytes: message).overallCode == .ok { admitted += 1 }
            }
            #expect(admitted == 10)
        }
    }
}
