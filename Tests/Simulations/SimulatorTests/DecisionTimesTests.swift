import LimiterCore
import Testing

@testable import Simulator

/// The trace has the time of an owner's decision, although the caller hears of it later.
@Suite struct DecisionTimesTests {
    private let bucket = BucketID(high: 1, low: 1)

    @Test func equalRequestsAreToldApartByWhatTheirBucketSays() {
        var times = DecisionTimes()
        times.decided(bucket, span: 10, resetAfter: 10, at: 100)
        times.decided(bucket, span: 10, resetAfter: 20, at: 105)
        #expect(times.heard(bucket, span: 10, resetAfter: 20) == 105)
        #expect(times.heard(bucket, span: 10, resetAfter: 20) == nil, "each admission is heard of once")
        #expect(times.heard(bucket, span: 10, resetAfter: 10) == 100)
    }

    /// Callers that have died never hear of their decisions, so the oldest ones are dropped.
    @Test func theOldestIsForgottenWhenTooManyWait() {
        var times = DecisionTimes()
        for number in 0..<Int64(DecisionTimes.maximumWaiting) {
            times.decided(bucket, span: 1, resetAfter: number, at: number)
        }
        var full = times
        #expect(full.heard(bucket, span: 1, resetAfter: 0) == 0)
        times.decided(bucket, span: 1, resetAfter: -1, at: 7)
        #expect(times.heard(bucket, span: 1, resetAfter: 0) == nil)
        #expect(times.heard(bucket, span: 1, resetAfter: 1) == 1)
    }
}
