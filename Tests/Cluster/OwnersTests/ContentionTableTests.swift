@testable import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import Testing

/// Several holders want one bucket.
struct ContentionTableTests {
    /// A hundred tokens, one a millisecond.
    private static let bucket = BucketTerms(
        emissionInterval: 1_000_000, tolerance: 100_000_000, unit: 1, isExact: false)
    /// A bucket of sixty tokens, which are too few to keep some of them closed for long.
    private static let narrow = BucketTerms(emissionInterval: 1_000_000, tolerance: 60_000_000, unit: 1, isExact: false)
    private static let millisecond: Int64 = 1_000_000

    /// The share of a holder of weight 1: the number of holders, and the part that is closed to it.
    private func terms(
        _ table: inout ContentionTable, _ place: Int32, holder: UInt64, of terms: BucketTerms = Self.bucket,
        at now: ClockTime
    ) -> (holders: Int64, closed: Int64) {
        let share = table.share(place, holder: holder, weight: 1, of: terms, at: now)
        return (share.total, share.closed)
    }

    private func at(_ milliseconds: Int64) -> ClockTime { ClockTime(ns: milliseconds * Self.millisecond) }

    @Test("A single holder has the bucket to itself")
    func alone() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        table.note(place, holder: 1, granted: 50_000_000, isUnsatisfied: true, of: Self.bucket, at: at(0))
        #expect(terms(&table, place, holder: 1, at: at(5)) == (1, 0))
        #expect(table.holders(place, at: at(5)) == 1)
    }

    @Test("While a holder with less is unsatisfied, a part is closed to the one that has had more")
    func closedToWhoIsAhead() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        table.note(place, holder: 2, granted: 0, isUnsatisfied: true, of: Self.narrow, at: at(0))
        table.note(place, holder: 1, granted: 50_000_000, isUnsatisfied: true, of: Self.narrow, at: at(0))
        #expect(terms(&table, place, holder: 1, of: Self.narrow, at: at(5)) == (2, 20_000_000))
        #expect(terms(&table, place, holder: 2, of: Self.narrow, at: at(5)) == (2, 0))
        // A shortfall lasts 60 ms, or until the holder gets what it wants.
        #expect(terms(&table, place, holder: 1, of: Self.narrow, at: at(59)).closed == 20_000_000)
        #expect(terms(&table, place, holder: 1, of: Self.narrow, at: at(60)).closed == 0)
        table.note(place, holder: 2, granted: 1_000_000, isUnsatisfied: true, of: Self.narrow, at: at(61))
        #expect(terms(&table, place, holder: 1, of: Self.narrow, at: at(62)).closed == 20_000_000)
        table.note(place, holder: 2, granted: 1_000_000, isUnsatisfied: false, of: Self.narrow, at: at(63))
        #expect(terms(&table, place, holder: 1, of: Self.narrow, at: at(64)).closed == 0)
    }

    @Test("In a bucket with many tokens, a shortfall lasts a second, even if it was satisfied in the meantime")
    func longShortfall() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        table.note(place, holder: 2, granted: 0, isUnsatisfied: true, of: Self.bucket, at: at(0))
        table.note(place, holder: 1, granted: 50_000_000, isUnsatisfied: true, of: Self.bucket, at: at(0))
        table.note(place, holder: 2, granted: 1_000_000, isUnsatisfied: false, of: Self.bucket, at: at(5))
        #expect(terms(&table, place, holder: 1, at: at(999)).closed == 20_000_000)
        #expect(terms(&table, place, holder: 1, at: at(1_000)).closed == 0)
    }

    @Test("A lead of one request does not count")
    func quantum() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        table.note(place, holder: 2, granted: 0, isUnsatisfied: true, of: Self.bucket, at: at(0))
        table.note(place, holder: 1, granted: 1_500_000, isUnsatisfied: true, of: Self.bucket, at: at(0))
        #expect(terms(&table, place, holder: 1, at: at(1)).closed == 0)
        table.note(place, holder: 1, granted: 200_000, isUnsatisfied: true, of: Self.bucket, at: at(1))
        #expect(terms(&table, place, holder: 1, at: at(2)).closed == 20_000_000)
    }

    @Test("The closed part is at least a token, at most half of the bucket, and never its only token")
    func reserveBounds() {
        func reserve(_ bucket: BucketTerms) -> Int64 {
            var table = ContentionTable()
            let place = table.addPlace(at: at(0))
            table.note(place, holder: 2, granted: 0, isUnsatisfied: true, of: Self.bucket, at: at(0))
            table.note(place, holder: 1, granted: 1 << 50, isUnsatisfied: true, of: Self.bucket, at: at(0))
            return terms(&table, place, holder: 1, of: bucket, at: at(1)).closed
        }
        #expect(
            reserve(BucketTerms(emissionInterval: 30_000_000, tolerance: 300_000_000, unit: 1, isExact: false))
                == 30_000_000)
        #expect(
            reserve(BucketTerms(emissionInterval: 1_000_000, tolerance: 4_000_000, unit: 1, isExact: false))
                == 2_000_000)
        #expect(reserve(BucketTerms(emissionInterval: 1_000_000, tolerance: 1_000_000, unit: 1, isExact: false)) == 0)
    }

    @Test("A new holder starts level with the lowest, and cannot claim what it missed")
    func newcomer() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        table.note(place, holder: 1, granted: 50_000_000, isUnsatisfied: true, of: Self.bucket, at: at(0))
        table.note(place, holder: 2, granted: 0, isUnsatisfied: true, of: Self.bucket, at: at(1))
        #expect(terms(&table, place, holder: 1, at: at(2)).closed == 0)
    }

    @Test("A holder that was silent for a second is not counted, and its grants fade")
    func forgetting() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        table.note(place, holder: 1, granted: 0, isUnsatisfied: false, of: Self.bucket, at: at(0))
        table.note(place, holder: 2, granted: 50_000_000, isUnsatisfied: false, of: Self.bucket, at: at(500))
        #expect(table.holders(place, at: at(1_000)) == 2)
        #expect(table.holders(place, at: at(1_001)) == 1)
        #expect(terms(&table, place, holder: 2, at: at(1_200)).holders == 1)
        // The asking holder counts, however long it was away.
        #expect(terms(&table, place, holder: 1, at: at(1_400)).holders == 2)
        // After many seconds the lead has gone.
        for second in 2...9 {
            table.note(
                place, holder: 2, granted: 0, isUnsatisfied: false, of: Self.bucket, at: at(Int64(second) * 1_000))
        }
        for second in 2...9 { _ = terms(&table, place, holder: 2, at: at(Int64(second) * 1_000)) }
        table.note(place, holder: 1, granted: 0, isUnsatisfied: true, of: Self.bucket, at: at(9_000))
        #expect(terms(&table, place, holder: 2, at: at(9_001)).closed == 0)
    }

    @Test("The maximum number of holders, and one more, which is counted together with the last one")
    func maximumHolders() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        for holder in 1...UInt64(ContentionTable.maximumHolders) {
            table.note(place, holder: holder, granted: 0, isUnsatisfied: false, of: Self.bucket, at: at(0))
        }
        #expect(table.holders(place, at: at(0)) == ContentionTable.maximumHolders)
        table.note(place, holder: 1_000, granted: 5_000_000, isUnsatisfied: false, of: Self.bucket, at: at(0))
        #expect(table.holders(place, at: at(0)) == ContentionTable.maximumHolders)
        table.note(place, holder: 1, granted: 0, isUnsatisfied: true, of: Self.bucket, at: at(0))
        #expect(terms(&table, place, holder: 1_000, at: at(1)).closed == 20_000_000)
        #expect(terms(&table, place, holder: 64, at: at(1)).closed == 20_000_000)
    }

    @Test("The lead and the share are counted by weight, also for a new holder")
    func weights() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        func share(_ holder: UInt64, _ weight: Int64) -> ContentionTable.Share {
            table.share(place, holder: holder, weight: weight, of: Self.bucket, at: at(5))
        }
        #expect(share(1, 1) == ContentionTable.Share(weight: 1, total: 1, closed: 0))
        #expect(share(2, 5) == ContentionTable.Share(weight: 5, total: 6, closed: 0))
        table.note(place, holder: 1, granted: 10_000_000, isUnsatisfied: true, of: Self.bucket, at: at(5))
        table.note(place, holder: 2, granted: 50_000_000, isUnsatisfied: true, of: Self.bucket, at: at(5))
        #expect(share(1, 1).closed == 0 && share(2, 5).closed == 0)
        table.note(place, holder: 2, granted: 10_000_000, isUnsatisfied: true, of: Self.bucket, at: at(5))
        #expect(share(1, 1).closed == 0 && share(2, 5).closed == 20_000_000)
        // Its grants were counted with the weight that it had then.
        #expect(share(2, 100).closed == 20_000_000)
        #expect(share(3, 2) == ContentionTable.Share(weight: 2, total: 103, closed: 0))
        table.note(place, holder: 3, granted: 0, isUnsatisfied: true, of: Self.bucket, at: at(5))
        #expect(share(1, 1).closed == 0)
    }

    @Test("The weight of those that were refused something is remembered for a second")
    func refusedWeight() {
        var table = ContentionTable()
        let place = table.addPlace(at: at(0))
        for holder in 1...3 as ClosedRange<UInt64> {
            _ = table.share(place, holder: holder, weight: 10 * Int64(holder), of: Self.bucket, at: at(0))
        }
        #expect(table.refusedWeight(place, at: at(0)) == 0)
        table.charge(place, holder: 1, isRefused: true, at: at(0))
        table.charge(place, holder: 3, isRefused: true, at: at(500))
        table.charge(place, holder: 2, granted: 5, isRefused: false, at: at(500))
        table.charge(place, holder: 9, isRefused: true, at: at(500))
        #expect(table.refusedWeight(place, at: at(999)) == 40)
        #expect(table.refusedWeight(place, at: at(1_000)) == 30)
        #expect(table.refusedWeight(0, at: at(0)) == 0 && table.refusedWeight(place + 1, at: at(0)) == 0)
    }
}
