import MillraceBasics
import TestSupport
import Testing

@testable import MillraceObservations

@Suite struct DurationHistogramTests {
    @Test("Each duration falls into the bucket that ends after it")
    func buckets() throws {
        var random = SplitMix64(seed: 1)
        for _ in 0..<10_000 {
            let duration = Int64(1) << Int64(random.below(34)) + Int64(random.below(1 << 20))
            let bucket = DurationHistogram.bucket(of: duration)
            if let end = DurationHistogram.end(ofBucket: bucket) { #expect(duration < end) }
            if bucket > 0 { #expect(try duration >= #require(DurationHistogram.end(ofBucket: bucket - 1))) }
        }
        #expect(DurationHistogram.bucket(of: -5) == 0 && DurationHistogram.bucket(of: 999) == 0)
        #expect(DurationHistogram.bucket(of: 1_000) == 1)
        #expect(DurationHistogram.bucket(of: .max) == DurationHistogram.bucketCount - 1)
        #expect(DurationHistogram.end(ofBucket: DurationHistogram.bucketCount - 1) == nil)
    }

    @Test("A quantile is at most an eighth above that of the sorted durations")
    func quantiles() throws {
        var random = SplitMix64(seed: 2)
        for _ in 0..<50 {
            var histogram = DurationHistogram()
            let durations = (0..<1 + random.below(300)).map { _ in 1_000 + random.within(0...100_000_000) }.sorted()
            for duration in durations { histogram.add(duration) }
            for part in [0.1, 0.5, 0.99, 1] {
                let exact = durations[Int((part * Double(durations.count)).rounded(.up)) - 1]
                let found = try #require(histogram.quantile(part))
                #expect(found > exact && Double(found) <= Double(exact) * 1.126)
            }
            #expect(histogram.count == UInt64(durations.count))
        }
    }

    @Test("Decisions in place count as nothing, and an empty histogram has no quantile")
    func shorter() {
        var histogram = DurationHistogram()
        #expect(histogram.quantile(0.5) == nil)
        #expect(histogram.quantile(0.5, shorter: 3) == 0)
        histogram.add(2_000_000, count: 2)
        #expect(histogram.quantile(0.5, shorter: 98) == 0)
        #expect(histogram.quantile(0.99, shorter: 98).map { $0 > 2_000_000 } == true)
        let earlier = histogram
        histogram.add(5_000)
        #expect(histogram.since(earlier).count == 1)
    }
}
