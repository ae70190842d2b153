import FrontendTestSupport
import MillraceBasics
import MillraceDataPlaneShares
import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceGRPCFrontend

/// Which data planes get what when rules and streams change, and how many there can be.
@Suite struct SubscriptionTableTests {
    private static func bucket(_ number: UInt64, tokens: Int64 = 60) throws -> RequestedBucket {
        RequestedBucket(
            id: BucketID(high: number, low: number), range: RangeID(rawValue: 0),
            limit: try Limit(tokens: tokens, per: 60_000_000_000, burst: tokens))
    }

    private static func report(_ user: String, _ target: DescriptorCheck.Target) -> QuotaReport {
        QuotaReport(name: ["user": user], usage: QuotaUsage(denied: 1, isFirst: true), target: target)
    }

    private let stream = QuotaStreamID(rawValue: 1)
    private let now = ClockTime(ns: 1_000_000_000_000)

    private func allow(_ requests: [PendingRequest], in table: inout SubscriptionTable) -> [QuotaOrder] {
        for request in requests {
            table.decided(request.number, Decision.admitted(limit: 60, remaining: 30), at: now)
        }
        return table.takeSteps().messages.map(\.order)
    }

    @Test func aChangedRuleHasAnotherBucket() throws {
        var table = SubscriptionTable()
        table.report(Self.report("a", .bucket(try Self.bucket(1), key: [])), from: stream, at: now)
        let old = table.takeSteps().calls.map(\.request)
        #expect(old.map(\.cost) == [30])
        table.report(Self.report("a", .bucket(try Self.bucket(2, tokens: 6), key: [])), from: stream, at: now)
        let new = table.takeSteps().calls.map(\.request)
        #expect(new.map(\.cost) == [3])
        // The old bucket's answer comes too late.
        #expect(allow(old, in: &table).isEmpty)
        #expect(allow(new, in: &table) == [.assign(QuotaAssignment(tokens: 3, seconds: 60, isFirst: true))])
        table.report(Self.report("a", .free), from: stream, at: now)
        #expect(table.takeSteps().messages.map(\.order) == [.allowAll] && table.isEmpty)
    }

    @Test func aWindowIsAskedForWhatItHasLeftAndFollowsItsRule() throws {
        let clock = ManualClock()
        let path = SharedAllowances(capacity: 8, shards: 1) { clock.now }
        var (table, usage) = (SubscriptionTable(), RateLimitQuotaUsageReports.BucketQuotaUsage())
        (usage.bucketID.bucket, usage.numRequestsDenied) = (["user": "a"], 1)
        func report(limit: Int, version: UInt64) throws -> PendingRequest {
            let limit: String = "{key: user, rate_limit: {unit: day, requests_per_unit: \(limit)}}"
            try TestServer.apply("{domain: web, descriptors: [\(limit)]}", version: version, to: path)
            table.report(QuotaReport(usage, domain: "web", in: try #require(path.directory)), from: stream, at: now)
            return try #require(table.takeSteps().calls.map(\.request).first)
        }
        let first: PendingRequest = try report(limit: 60, version: 1)
        #expect(first.cost == 30 && !first.isDemand)
        // Other nodes have used most of it.
        let day: Int64 = 86_400_000_000_000
        var refusal = Decision.refused(by: .rate, wait: .forever, limit: 60, remaining: 10, resetAfter: day)
        refusal.account = AccountDetails(limits: [
            .init(kind: .quota, limit: 60, used: 50, resetAfter: day, window: day)
        ])
        table.decided(first.number, refusal, at: now)
        #expect(table.takeSteps().calls.map(\.request).map(\.cost) == [5])
        #expect(try report(limit: 8, version: 2).cost == 4)
    }

    @Test func aKeyWithoutRoomAsksAgainOnlyAfterAPause() throws {
        var table = SubscriptionTable()
        table.report(Self.report("a", .bucket(try Self.bucket(1), key: [])), from: stream, at: now)
        let refusal = Decision.refused(by: .room, wait: .nanoseconds(10_000_000_000), limit: 60)
        table.decided(try #require(table.takeSteps().calls.map(\.request).first).number, refusal, at: now)
        #expect(table.takeSteps().calls.map(\.request).isEmpty)
    }

    @Test func aStreamThatEndsTakesItsSubscriptionsAlong() throws {
        var table = SubscriptionTable()
        for user in ["a", "b"] {
            table.report(Self.report(user, .bucket(try Self.bucket(1), key: [])), from: stream, at: now)
        }
        let requests = table.takeSteps().calls.map(\.request)
        #expect(requests.count == 1)
        table.end(stream)
        #expect(table.isEmpty && allow(requests, in: &table).isEmpty)
        // It comes back, and the old answer does not count for it.
        table.report(Self.report("a", .bucket(try Self.bucket(1), key: [])), from: stream, at: now)
        let next = table.takeSteps().calls.map(\.request)
        #expect(allow(requests, in: &table).isEmpty)
        #expect(allow(next, in: &table).count == 1)
    }

    @Test func otherNodesHearOfTheDemand() throws {
        var (table, other) = (SubscriptionTable(), SubscriptionTable())
        let bucket = try Self.bucket(1)
        for _ in 0..<2 { table.report(Self.report("a", .bucket(bucket, key: [])), from: stream, at: now) }
        let taken = table.takeNotice()
        let notice = try #require(taken)
        // Nothing is known of a new data plane. So it counts as one that uses the limit: a request in a second.
        #expect(notice == DemandNotice([.init(bucket: bucket.id, demand: 1)]))
        #expect(table.takeNotice() == nil)
        // A node without data planes for the bucket forgets this, and one with some asks for less.
        let request = Self.report("b", .bucket(bucket, key: []))
        other.hear(notice, from: NodeID(1), at: now)
        other.report(request, from: stream, at: now)
        let first = other.takeSteps().calls.map(\.request)
        #expect(first.map(\.cost) == [30])
        other.hear(DemandNotice([.init(bucket: bucket.id, demand: 9)]), from: NodeID(1), at: now)
        other.decided(
            first[0].number, Decision.refused(by: .rate, wait: .forever, limit: 60, resetAfter: 31_000_000_000), at: now
        )
        // It has a tenth of the demand: 1 of the 15 that are half of what is left, and one for the beginning.
        #expect(other.takeSteps().calls.map(\.request).map(\.cost) == [2])

        table.end(stream)
        #expect(table.takeNotice() == DemandNotice([.init(bucket: bucket.id, demand: 0)]))
    }

    @Test func figuresSayWhatDataPlanesGot() throws {
        var table = SubscriptionTable()
        table.report(Self.report("a", .bucket(try Self.bucket(1), key: [])), from: stream, at: now)
        _ = allow(table.takeSteps().calls.map(\.request), in: &table)
        let report = QuotaReport(
            name: ["user": "a"], usage: QuotaUsage(allowed: 20, denied: 4), target: .bucket(try Self.bucket(1), key: [])
        )
        table.report(report, from: stream, at: now + 5_000_000_000)
        var expected = QuotaFigures()
        (expected.subscriptions, expected.assignments, expected.tokens) = (1, 1, 30)
        (expected.allowed, expected.denied) = (20, 5)
        #expect(table.figures == expected)
        table.end(stream)
        #expect(table.figures.subscriptions == 0)
    }

    @Test func bucketsAreLookedAtFromTimeToTime() throws {
        var table = SubscriptionTable()
        let slow = RequestedBucket(
            id: BucketID(high: 9, low: 9), range: RangeID(rawValue: 0),
            limit: try Limit(tokens: 24, per: 86_400_000_000_000, burst: 24))
        table.report(Self.report("a", .bucket(try Self.bucket(1), key: [])), from: stream, at: now)
        table.report(Self.report("b", .bucket(slow, key: [])), from: stream, at: now)
        for request in table.takeSteps().calls.map(\.request) {
            table.decided(request.number, .unavailable(.isolated, limit: 60), at: now)
        }
        #expect(table.takeSteps().messages.count == 2)
        // After some ticks, each is asked for again.
        var costs: [Int64] = []
        for tick in 1...40 {
            table.proceed(at: now + Int64(tick) * SubscriptionTable.tickTime)
            costs += table.takeSteps().calls.map(\.request).map(\.cost)
        }
        #expect(costs == [30, 12])
    }

    @Test(.long) func theNumberOfSubscriptionsIsLimited() throws {
        var table = SubscriptionTable()
        for i in 0..<SubscriptionTable.maximumSubscriptions {
            table.report(Self.report("\(i)", .bucket(try Self.bucket(UInt64(i + 1)), key: [])), from: stream, at: now)
        }
        #expect(table.takeSteps().calls.map(\.request).count == SubscriptionTable.maximumSubscriptions)
        let next = Self.report("next", .bucket(try Self.bucket(1), key: []))
        table.report(next, from: stream, at: now)
        #expect(table.takeSteps().messages.map(\.order) == [.abandon])
        table.report(Self.report("0", .free), from: stream, at: now)
        _ = table.takeSteps()
        table.report(next, from: stream, at: now)
        #expect(table.takeSteps().messages.isEmpty)
    }

    /// Reports with changed bytes, and any answers of the buckets, at any times.
    @Test func changedReportsNeverTrap() throws {
        let path = SharedAllowances(capacity: 100, shards: 1) { [now] in now }
        try TestServer.apply(TestServer.domain, to: path)
        let directory = try #require(path.directory)
        var message = RateLimitQuotaUsageReports()
        message.bucketQuotaUsages = [["user": "1"], ["path": "/a"], ["blocked": "1"], ["user": "2"]].map { name in
            var usage = RateLimitQuotaUsageReports.BucketQuotaUsage()
            usage.bucketID.bucket = name
            (usage.timeElapsed.seconds, usage.numRequestsAllowed, usage.numRequestsDenied) = (5, 1000, 3)
            return usage
        }
        let valid = try message.serializedBytes() as [UInt8]
        var (random, table, time, assignments) = (SplitMix64(seed: 1), SubscriptionTable(), now, 0)
        for _ in FuzzRun("quota reports", usually: 2_000) {
            var bytes = valid
            random.change(&bytes)
            time = time + random.within(0...10_000_000_000)
            let stream = QuotaStreamID(rawValue: UInt64(random.below(3)))
            for usage in (try? RateLimitQuotaUsageReports(readablePartOf: bytes))?.bucketQuotaUsages ?? [] {
                table.report(QuotaReport(usage, domain: "web", in: directory), from: stream, at: time)
            }
            if random.chance(oneIn: 20) { table.end(stream) }
            table.proceed(at: time)
            let steps = table.takeSteps()
            assignments += RateLimitQuotaResponse(steps.messages).bucketAction.count
            for request in steps.calls.map(\.request) {
                let result: CallResult = [.admitted, .refused(by: .rate), .undecided(.timeout)][random.below(3)]
                let decision = Decision.admitted(limit: random.number(), resetAfter: random.number()).showing(result)
                table.decided(request.number, decision, at: time)
            }
        }
        #expect(assignments > FuzzRun.share(of: 100))
    }
}
