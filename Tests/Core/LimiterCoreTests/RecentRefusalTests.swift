import MillraceBasics
import MillraceLimiterCore
import Testing

struct RecentRefusalTests {
    private func id(_ number: Int) -> BucketID { BucketID(high: 1, low: UInt64(number)) }

    private func refusal(_ cost: Int) -> PastRefusal {
        PastRefusal(at: ClockTime(ns: 0), cost: Int64(cost), cause: .rate)
    }

    @Test func aKeyKeepsItsLastTenUntilItIsErased() {
        var refusals = RecentRefusals(keys: 8)
        for cost in 1...25 {
            refusals.add(refusal(cost), of: id(0), isAccount: true)
            refusals.add(refusal(1), of: id(cost), isAccount: true)
        }
        #expect(refusals[id(0)].map(\.cost) == Array(16...25))
        refusals.remove(id(0))
        #expect(refusals[id(0)].isEmpty && refusals[id(25)].count == 1)
    }

    @Test func aFloodAtARateTakesFixedRoomAndPushesOutNoCustomer() {
        var refusals = RecentRefusals(keys: 8)
        refusals.add(refusal(7), of: id(0), isAccount: true)
        for key in 1...1_000 { refusals.add(refusal(1), of: id(key), isAccount: false) }
        #expect(refusals[id(0)] == [refusal(7)])
        #expect((1...1_000).filter { !refusals[id($0)].isEmpty } == Array(997...1_000))
    }
}
