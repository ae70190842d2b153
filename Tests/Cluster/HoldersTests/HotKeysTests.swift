import MillraceLimiterCore
import Testing

@testable import MillraceHolders

@Suite struct HotKeysTests {
    @Test("Two busy keys with the same place are both known, and a third replaces the one that has been idle longer")
    func samePlace() throws {
        let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 5)
        let ids = [BucketID(high: 8, low: 1), BucketID(high: 16, low: 1), BucketID(high: 24, low: 1)]
        var keys = HotKeys(capacity: 8)
        func ask(_ i: Int, at time: Int64) -> [Bool] {
            let bucket = RequestedBucket(id: ids[i], range: RangeID(0), limit: limit)
            keys.ask(bucket, key: KeyBytes([]), asked: 1, now: ClockTime(ns: time))
            return ids.map { keys.bucket($0) != nil }
        }
        let known = [ask(0, at: 0), ask(1, at: 1), ask(2, at: 2), ask(2, at: 1_000_000_000), ask(0, at: 2_000_000_000)]
        #expect(known[2] == [true, true, false])
        #expect(known[3] == [false, true, true])
        #expect(known[4] == [true, false, true])
    }

    @Test("A refused key outlasts keys that come only once, but not for ever")
    func refusedKey() throws {
        let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 5)
        let refused = BucketID(high: 0, low: 1)
        var keys = HotKeys(capacity: 2)
        for step in 0...12 as ClosedRange<UInt64> {
            let bucket = RequestedBucket(id: BucketID(high: step, low: 1), range: RangeID(0), limit: limit)
            keys.ask(bucket, key: KeyBytes([]), asked: 1, now: ClockTime(ns: Int64(step) * 300_000_000))
            if step == 0 { keys.update(refused) { $0.traffic.count(admitted: 0, refused: 1) } }
            #expect(keys.bucket(bucket.id) != nil)
            #expect((keys.bucket(refused) != nil) == (step < 10), "step \(step)")
        }
    }
}
