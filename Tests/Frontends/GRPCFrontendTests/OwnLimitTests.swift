import FrontendTestSupport
import MillraceDescriptors
import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf
import TestSupport
import Testing

/// Which key a descriptor has if it brings its own limit.
@Suite(.inRealTime) struct OwnLimitTests {
    private static let descriptors: String = """
        descriptors:
          - {key: user, rate_limit: {unit: day, requests_per_unit: 20}}
          - {key: user, value: vip, shadow_mode: true, rate_limit: {unit: day, requests_per_unit: 50}}
          - {key: file, value: 'a*', share_threshold: true, rate_limit: {unit: day, requests_per_unit: 20}}
        """

    private func request(_ entry: String, _ limit: UInt32, per unit: RateLimitUnit = .day) -> RateLimitRequest {
        var request = RateLimitRequest([entry])
        (request.descriptors[0].limit.requestsPerUnit, request.descriptors[0].limit.unit) = (limit, unit)
        return request
    }

    private func run(_ counting: Counting, _ body: (TestServer, TestClient) async throws -> Void) async throws {
        try await TestServer.run { (server, client) async throws in
            try TestServer.apply("domain: web\ncounting: \(counting.name)\n\(Self.descriptors)", to: server.handler)
            try await body(server, client)
        }
    }

    @Test(arguments: Counting.allCases, ["user=ann", "user=vip", "file=ab"])
    func itIsTheKeyOfTheFilesLimit(counting: Counting, entry: String) async throws {
        try await run(counting) { server, client in
            _ = try await client.ask(1, RateLimitRequest([entry]))
            _ = try await client.ask(3, request(entry, 30))
            let directory = try #require(server.path.directory)
            let asked = server.handler.submitted
            let keys = asked.map { directory.identity(of: $0.bucket, key: $0.keyBytes).id }
            try #require(keys.count == 2)
            let isOneKey = counting != .separateBuckets && entry != "file=ab"
            #expect((keys[0] == keys[1] && asked[0].bucket.range == asked[1].bucket.range) == isOneKey)
            #expect(asked[1].bucket.burst == 30 && !asked[1].bucket.isShadow && !directory.isShadow(asked[1].bucket))
            let rule = isOneKey ? directory.ruleName(of: asked[0].bucket) : RuleDirectory.adHocName
            #expect(directory.ruleName(of: asked[1].bucket) == rule)
        }
    }

    /// Earlier releases stored the usage under this key, and the log has taken it over.
    @Test func separateBucketsAreThoseOfEarlierReleases() async throws {
        try await run(.separateBuckets) { server, client in
            _ = try await client.ask(1, request("user=ann", 30))
            let (limit, key) = (try Limit(tokens: 30, per: 86_400_000_000_000, burst: 30), Array("web/user/ann".utf8))
            let directory: RuleDirectory = try #require(server.path.directory)
            let stored: RequestedBucket = directory.bucket(limit: limit, key: key.span.bytes)
            #expect(server.handler.submitted.map(\.bucket.id) == [directory.ownLimit(stored, key: key).id])
        }
    }

    @Test(arguments: Counting.allCases) func everyUnitCanBeBrought(counting: Counting) async throws {
        try await run(counting) { _, client in
            for (i, unit) in ([.second, .minute, .hour, .day, .month, .year] as [RateLimitUnit]).enumerated() {
                let status = try await client.ask(2 * i + 1, request("user=\(i)", 30, per: unit)).statuses[0]
                #expect(status.limitRemaining == 29 && status.currentLimit.requestsPerUnit == 30)
                #expect(status.currentLimit.unit.rawValue == unit.rawValue)
            }
        }
    }
}
