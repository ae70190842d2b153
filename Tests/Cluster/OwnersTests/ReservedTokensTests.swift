import MillraceHolders
import MillraceLimiterCore
import Testing

@testable import MillraceOwners

struct ReservedTokensTests {
    private let hour: Int64 = JointCall.maximumLife
    private let axis = AxisTime(ns: 0)

    /// Every second reservation has drained after an hour, and the others have not.
    @Test(arguments: [(100, 50), (8_000, 4_000), (8_192, 4_096)])
    func undrainedOnesKeepTheirPlacesForOverAnHour(count: Int, left: Int) {
        var reserved = filled(with: count) { $0.isMultiple(of: 2) ? hour : 10 * hour }
        reserved.expire(at: axis + 2 * hour)
        #expect(reserved.all.count == left)
    }

    @Test func thoseOfOverAnHourMakeRoomForNewOnes() {
        var reserved = filled(with: ReservedTokens.maximumCount) { _ in 10 * hour }
        reserved.expire(at: axis + hour / 2)
        #expect(reserved.all.count == ReservedTokens.maximumCount)
        reserved.expire(at: axis + 2 * hour)
        #expect(reserved.all.isEmpty)
    }

    private func filled(with count: Int, usage: (UInt64) -> Int64) -> ReservedTokens {
        var reserved = ReservedTokens()
        for id in 1...UInt64(count) {
            reserved.add(id, time: 1, of: BucketID(high: 1, low: id), usage: usage(id), axis: axis)
        }
        return reserved
    }
}
