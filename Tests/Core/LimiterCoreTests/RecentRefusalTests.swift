import MillraceBasics
import MillraceLimiterCore
import Testing

struct RecentRefusalTests {
    private func id(_ number: Int) -> BucketID { BucketID(high: 1, low: UInt64(number)) }

    private func refusal(_ cost: Int, minute: Int64 = 0) -> PastRefusal {
        PastRefusal(at: ClockTime(ns: minute * 60_000_000_000), cost: Int64(cost), cause: .rate)
    }

    @Test func aKeyKeepsItsLastTenUntilItIsErased() {
        var refusals = RecentRefusals(keys: 8)
        for cost in 1...25 {
            refusals.add(refusal(cost), of: id(0), isAccount: true)
            refusals.add(refusal(1), of: id(cost), isAccount: true)
        }
        #expect(refusals[id(0)]?.last.map(\.cost) == Array(16...25) && refusals[id(0)]?.count == 25)
        refusals.remove(id(0))
        #expect(refusals[id(0)] == nil && refusals[id(25)]?.count == 1)
    }

    @Test func aFloodAtARateTakesFixedRoomAndPushesOutNoCustomer() {
        var refusals = RecentRefusals(keys: 8)
        refusals.add(refusal(7), of: id(0), isAccount: true)
        for key in 1...1_000 { refusals.add(refusal(1), of: id(key), isAccount: false) }
        #expect(refusals[id(0)]?.last == [refusal(7)])
        #expect((1...1_000).filter { refusals[id($0)] != nil } == Array(997...1_000))
    }

    private func history(atMinutes minutes: [Int64]) throws -> RefusalHistory {
        var refusals = RecentRefusals(keys: 8)
        for minute in minutes { refusals.add(refusal(1, minute: minute), of: id(0), isAccount: false) }
        return try #require(refusals[id(0)])
    }

    @Test func theCountBeginsAgainAfterAnHourWithoutARefusal() throws {
        let history: RefusalHistory = try history(atMinutes: [0, 60, 119, 120])
        #expect(history.count == 3 && history.since == refusal(1, minute: 60).at && history.last.count == 4)
    }

    @Test func theCountsOfNodesAddUpUnlessAnHourLiesBetweenThem() throws {
        let parts: [RefusalHistory] = try [[0, 1], [200, 250], [100, 141], [240, 260]].map(history(atMinutes:))
        let all: RefusalHistory = try #require(RefusalHistory(merging: parts))
        #expect(all.count == 6 && all.since == refusal(1, minute: 100).at)
        #expect(all.last.count == 8 && all.latest == refusal(1, minute: 260).at)
    }
}
