import MillraceLimiterCore
import Testing

@testable import MillraceSimulator

/// The checker of the first promise.
@Suite struct IdealBucketTests {
    private let second: Int64 = 1_000_000_000

    /// A bucket of ten tokens that regains one a second, and has admitted all ten at the time 0.
    private func emptied(rho: Int64 = 0, stretch: Int64 = 0) -> IdealBucket {
        var bucket = IdealBucket(interval: 1e9, burst: .tokens(10), rho: rho, stretch: stretch)
        bucket.admit(.tokens(10), from: 0, to: 0)
        return bucket
    }

    /// Three nanoseconds are the smallest step beyond the rounding of clocks.
    @Test(arguments: [(0, 1_000_000_000), (500_000, 999_500_250)] as [(Int64, Int64)], [0, 3] as [Int64])
    func aTokenComesBackAsFastAsClocksMayRun(refill: (rho: Int64, time: Int64), early: Int64) {
        var bucket: IdealBucket = emptied(rho: refill.rho)
        bucket.admit(.tokens(1), from: refill.time - early, to: refill.time - early)
        #expect(bucket.admissionsOverLimit() == (early > 0 ? [1] : []))
    }

    @Test(arguments: [0, 3] as [Int64]) func spansAreExactInTheLargestBucket(more: Int64) {
        var bucket = IdealBucket(interval: 1e17, burst: .span(Limit.maximumTolerance), rho: 0)
        bucket.admit(.span(Limit.maximumTolerance - 1), from: 0, to: 0)
        bucket.admit(.span(1 + more), from: 0, to: 0)
        #expect(bucket.admissionsOverLimit() == (more > 0 ? [1] : []))
    }

    @Test(arguments: [0, 3] as [Int64]) func aTurnMayBeEarlyByTheDriftOfItsWait(early: Int64) {
        var bucket: IdealBucket = emptied(rho: 500_000)
        let due: Int64 = 999_500_250 - 500_000 - early
        bucket.admit(.tokens(1), from: due, to: due, wait: second)
        #expect(bucket.admissionsOverLimit() == (early > 0 ? [1] : []))
    }

    @Test(arguments: [(0.1, true), (0.12, false)]) func worseClocksStretchTheBurst(tokens: Double, fits: Bool) {
        var bucket: IdealBucket = emptied(stretch: 10_000_000)
        bucket.admit(.tokens(tokens), from: 0, to: 0)
        #expect(bucket.admissionsOverLimit().isEmpty == fits)
    }

    @Test func anIdleBucketHoldsNoMoreThanItsBurst() {
        var bucket: IdealBucket = emptied()
        for _ in 0..<12 { bucket.admit(.tokens(1), from: 100 * second, to: 100 * second) }
        #expect(bucket.admissionsOverLimit() == [11, 12] && bucket.worstLevel()?.excess.rounded() == 2)
    }

    @Test func anAdmissionOverTheLimitIsNotHeldAgainstTheNext() {
        var bucket: IdealBucket = emptied()
        for time in [0, second] { bucket.admit(.tokens(1), from: time, to: time) }
        #expect(
            bucket.admissionsOverLimit() == [1] && bucket.levels().map(\.excess).map { $0 > 0 } == [false, true, true])
    }

    @Test func aDebtIsNoExcessButMustBePaid() {
        var bucket: IdealBucket = emptied()
        bucket.charge(.tokens(2), from: 0, to: 1)
        bucket.tryToAdmit(.tokens(1), at: 3 * second - 3)
        bucket.tryToAdmit(.tokens(1), at: second, wait: 2 * second)
        bucket.tryToAdmit(.tokens(1), at: 3 * second)
        #expect(bucket.admissionsOverLimit() == [1])
    }

    @Test func numbersFromARecordingCannotOverflow() {
        var bucket = IdealBucket(interval: 9e18, burst: .tokens(1), rho: 100_000_000)
        bucket.charge(.tokens(9e18), from: .min, to: .min)
        bucket.admit(.tokens(9e18), from: .min, to: .max, wait: .max)
        #expect(bucket.admissionsOverLimit() == [0])
    }

    @Test func theFullestIntervalIsThatOfASearchOfAll() throws {
        var draws = Draws(seed: 7)
        for round in 0..<100 {
            let uses: [TokenUse] = (0..<20).map { i in
                let (start, tokens) = (draws.within(0...60, .tests), draws.within(1...9, .tests))
                let kind: TokenUse.Kind = i % 7 == 6 ? .giveBack : .take(.normal)
                let doubt: Int64 = round % 2 == 0 ? 0 : draws.within(0...8, .tests)
                var use = TokenUse(kind: kind, tokens: tokens, earliest: start, latest: start + doubt)
                if i % 7 == 3 { use.rest = (tokens - 1, use.latest + draws.within(0...20, .tests)) }
                return use
            }
            func level(_ from: Int64, _ to: Int64) -> Int64 {
                uses.reduce(from - to) { sum, use in
                    if use.isGiveBack { return sum - (use.latest >= from && use.earliest <= to ? use.tokens : 0) }
                    guard use.earliest >= from, use.latest <= to else { return sum }
                    return sum + use.tokens - (use.rest.map { $0.since <= to ? $0.tokens : 0 } ?? 0)
                }
            }
            let taken: [TokenUse] = uses.filter { !$0.isGiveBack }
            let levels: [Int64] = taken.flatMap { first in
                taken.filter { $0.latest >= first.latest }.map { level(first.earliest, $0.latest) }
            }
            // The rounding of clocks is worth two tokens here.
            var bucket = IdealBucket(interval: 1, burst: .span(5), rho: 0)
            for use in uses { use.enter(into: &bucket) }
            #expect(bucket.worstLevel()?.excess == Double(try #require(levels.max()) - 5 - 2), "round \(round)")
        }
    }
}
