import MillraceLimiterCore
import Testing

@testable import MillraceClusterState
@testable import MillraceOwners

/// Turns that a tenure has inherited, and the gaps below them. Times are in milliseconds.
struct InheritedTurnTests {
    private static let key = BucketID(high: 1, low: 7)

    private func axis(_ ms: Int64) -> AxisTime { AxisTime(ns: ms * 1_000_000) }

    private func turn(start: Int64, due: Int64, lag: Int64, token: Int64 = 1_000) -> Handover.Turn {
        var turn = Handover.Turn(key: Self.key, id: 1, start: axis(start), end: axis(start + token), due: axis(due))
        turn.lag = lag * 1_000_000
        return turn
    }

    /// Whether a request for one token gets a place in a gap that ends where the first turn begins.
    private func fits(from start: Int64, below turns: [Handover.Turn], burst: Int64 = 1) -> Bool {
        let time = turns[0].end - turns[0].start
        var tenure = Tenure(
            epoch: 1, isLegacy: false, parameters: ClusterParameters(), axis: axis(0), now: ClockTime(ns: 0))
        var bucket = OwnedBucket(
            id: Self.key, terms: BucketTerms(emissionInterval: time, tolerance: burst * time, unit: 1, isExact: false),
            record: BucketRecord(tat: turns.last!.end))
        for turn in turns { tenure.turns.add(turn) }
        for (free, turn) in zip([axis(start)] + turns.map(\.end), turns) where free < turn.start {
            tenure.returned.add(.init(start: free, free: free, end: turn.start), to: &bucket, at: axis(0))
        }
        return tenure.firstFreePlace(for: time, of: bucket, axis: axis(0))?.next == 0
    }

    @Test func aRequestLeavesRoomForTheTurnsBehindItToComeEarly() {
        #expect(fits(from: 2_000, below: [turn(start: 3_000, due: 3_000, lag: 0)]))
        #expect(!fits(from: 2_000, below: [turn(start: 3_000, due: 3_000, lag: 6)]))
        #expect(fits(from: 1_994, below: [turn(start: 3_000, due: 3_000, lag: 6)]))
    }

    @Test func turnsThatHaveMovedDownNeedNoRoom() {
        let moved = turn(start: 4_000, due: 4_000, lag: 6)
        #expect(fits(from: 3_000, below: [moved], burst: 2))
        #expect(fits(from: 3_000, below: [moved, turn(start: 5_000, due: 4_000, lag: 0)], burst: 2))
        #expect(!fits(from: 3_000, below: [moved, turn(start: 5_000, due: 4_000, lag: 6)], burst: 2))
    }

    @Test(arguments: [5_005, 5_006] as [Int64]) func aLaterGapIsRoomForTheTurnsBehindIt(start: Int64) {
        let turns = [turn(start: 4_000, due: 4_000, lag: 6), turn(start: start, due: start - 1_000, lag: 6)]
        #expect(fits(from: 3_000, below: turns, burst: 2) == (start == 5_006))
    }

    /// 500 ppm of 100 seconds are 50 ms.
    @Test(arguments: [50, 51] as [Int64]) func aShorterWaitLeavesRoomForItsDrift(lag: Int64) {
        let behind = turn(start: 200_000, due: 200_000, lag: lag, token: 100_000)
        #expect(fits(from: 100_000, below: [behind]) == (lag == 50))
    }

    @Test(arguments: [1_505, 1_506] as [Int64]) func aShortWaitMayBeBehindThemAtFirst(start: Int64) {
        let moved = turn(start: start + 1_000, due: start + 1_000, lag: 6)
        #expect(fits(from: start, below: [moved], burst: 2) == (start == 1_506))
    }

    @Test func aReleaseThatLacksATurnLeavesNoGapToUse() {
        var turns = Turns()
        func lags(limit: Int, at ms: Int64) -> Set<Int64> {
            Set(turns.handover(of: [Self.key], limit: limit, axis: axis(ms)).0.map(\.lag))
        }
        let most = Handover.maximumReservations
        for i in 0..<Int64(most) { turns.add(turn(start: i * 1_000, due: i * 1_000, lag: 0)) }
        #expect(lags(limit: most, at: 0) == [0] && lags(limit: most - 1, at: 0) == [AxisLag.longest])
        turns.add(turn(start: 9_000_000, due: 9_000_000, lag: 0))
        #expect(lags(limit: most, at: 8_999_999) == [AxisLag.longest] && lags(limit: most, at: 9_000_000) == [0])
    }
}
