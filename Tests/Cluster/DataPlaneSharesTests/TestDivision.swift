import MillraceBasics
import MillraceDataPlaneShares
import MillraceLimiterCore

/// A division whose steps can stand in expectations.
final class TestDivision {
    private var division: QuotaDivision
    private let limit: Limit

    init(_ limit: Limit) {
        self.limit = limit
        division = QuotaDivision(
            of: RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(rawValue: 0), limit: limit))
    }

    var isEmpty: Bool { division.isEmpty }

    func report(_ usage: QuotaUsage, from plane: DataPlaneID, at now: ClockTime) -> Bool {
        division.report(usage, from: plane, at: now)
    }

    func leave(_ plane: DataPlaneID) { division.leave(plane) }
    func next(at now: ClockTime) -> QuotaDivision.Step { division.next(at: now) }

    func bought(remaining: Int64, at now: ClockTime) -> [QuotaDivision.Order] {
        division.bought(leaving: .bucket(fullAfter: resetAfter(remaining)), at: now)
    }

    /// Nil if nobody could answer for the bucket.
    func refused(remaining: Int64?, at now: ClockTime) {
        division.refused(by: remaining.map { .bucket(fullAfter: resetAfter($0)) }, at: now)
    }

    func hear(_ demand: Double, from node: NodeID, at now: ClockTime) { division.hear(demand, from: node, at: now) }

    /// When a bucket is full that has so many tokens now.
    private func resetAfter(_ remaining: Int64) -> Int64 {
        (Amount(limit.burst - min(max(0, remaining), limit.burst)) * limit.emissionInterval).value
    }
}
