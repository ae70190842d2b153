import MillraceLimiterCore
import Testing

@testable import MillraceGubernator

struct GubernatorCallTests {
    @Test(arguments: [(0, 100), (50, 100), (60, 200)] as [(Int64, Int64)])
    func aDifferentRequestToABucketWaitsForTheEarlierOnes(hits: Int64, limit: Int64) {
        var first = GubernatorRequest()
        (first.name, first.uniqueKey, first.algorithm) = ([110], [107], .leakyBucket)
        (first.hits, first.limit, first.duration) = (60, 100, 86_400_000)
        var last = first
        (last.hits, last.limit) = (hits, limit)
        let now = ClockTime(ns: 1)
        var call = GubernatorCall(
            [first, first, last], in: RuleDirectory(rules: [], hash: KeyedHash(secret: (1, 2)), drift: .standard),
            on: SharedAllowances(capacity: 16, shards: 4, clock: { now }), now: now, wallTime: 0)
        let allowed = Decision.admitted(limit: 100)
        let steps: [[PendingRequest]] = [
            call.start(maximum: 9), call.decided(0, allowed, wallTime: 0), call.decided(1, allowed, wallTime: 0),
        ]
        let numbers: [[UInt64]] = steps.map { $0.map(\.number) }
        #expect(numbers == [[0, 1], [], [2]])
    }
}
