import MillraceHolders
import MillraceLimiterCore
import Testing

@testable import MillraceOwners

struct FairShareTests {
    private let terms = BucketTerms(emissionInterval: 1_000_000, tolerance: 100_000_000, unit: 1, isExact: false)

    private func id(_ number: Int) -> BucketID { BucketID(high: UInt64(number + 1), low: 30) }
    private func at(_ milliseconds: Int) -> ClockTime { ClockTime(ns: Int64(milliseconds) * 1_000_000) }

    private func turn(_ shares: inout FairShare, _ number: Int, want: Int64, request: Int64 = 0, at time: Int)
        -> FairShare.Turn
    {
        let waiting = request > 0 ? [WaitingGroup(firstTicket: 1, count: 1, time: request, maximumWait: 0)] : []
        let item = ReportItem(range: RangeID(0), id: id(number), terms: terms, want: want, waiting: waiting)
        return shares.begin(item, of: item.id, for: 1, now: at(time))
    }

    @Test func aBucketIsSharedForTenSecondsAfterAnAllowanceWasWanted() {
        var shares = FairShare()
        let wants: [(want: Int64, time: Int)] = [(0, 0), (5, 1), (0, 10_000), (0, 10_001)]
        #expect(wants.map { turn(&shares, 0, want: $0.want, at: $0.time).isShared } == [false, true, true, false])
    }

    @Test(arguments: ["in the turn", "in the report", "after the turn"])
    func aPartIsClosedOnlyForASecondAfterARefusal(where place: String) {
        var shares = FairShare()
        /// Holder 1 gets much, and holder 2 too little.
        func closed(at time: Int, refuses: Bool = false) -> Int64 {
            var item = ReportItem(range: RangeID(0), id: id(0), terms: terms, want: 5)
            let greedy = shares.begin(item, of: item.id, for: 1, now: at(time))
            shares.end(greedy, granted: 50_000_000, of: terms, now: at(time))
            item.refused = refuses && place == "in the report" ? 1 : 0
            var short = shares.begin(item, of: item.id, for: 2, now: at(time))
            short.isUnsatisfied = true
            if place == "in the turn" { short.isRefused = refuses }
            shares.end(short, granted: 0, of: terms, now: at(time))
            shares.charge(item.id, to: 2, granted: 0, isRefused: refuses && place == "after the turn", now: at(time))
            return greedy.share.closed
        }
        #expect([0, 1, 2].map { closed(at: $0, refuses: $0 == 2) } == [0, 0, 0])
        #expect([3, 1_001, 1_002].map { closed(at: $0) } == [20_000_000, 20_000_000, 0])
    }

    @Test func aNewBucketTakesThePlaceOfTheLongestUnusedOne() {
        var shares = FairShare()
        for i in 0..<ContentionTable.maximumBuckets { _ = turn(&shares, i, want: 5, request: 800, at: i) }
        #expect(turn(&shares, 0, want: 5, at: 300).request == 800)
        #expect(turn(&shares, 1_000, want: 5, at: 301).request == 0)
        #expect([0, 1, 2, 1_000].map { shares.isContended(id($0), now: at(302)) } == [true, false, true, true])
    }
}
