import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The log says why a reservation is not open.
struct PastReservationTests {
    /// A second replica gives the same answers from snapshots.
    @Test func itKnowsHowTheLastOnesHaveEnded() {
        let log = RateLog(rule(rate(), quota(1_000)))
        for id in [1, 2] as [UInt64] { log.call([log.permit(1)], reserving: id) }
        log.end(1, actual: 1)
        log.wait(2 * hour)
        let outcomes: [AccountOutcome] = log.apply((1...3).map { .end(reservation: $0, actual: .all(0)) })
        #expect(outcomes == [.notEnded(.notOpen(.settled)), .notEnded(.notOpen(.expired)), .notEnded(.notOpen(nil))])
    }

    @Test func itForgetsTheOldestOfEachKindAlsoAfterASnapshot() throws {
        let last = UInt64(PastReservations.capacity)
        var past = PastReservations()
        past.add(.max, .expired)
        for id in 1...last { past.add(id, .settled) }
        #expect(past[1] == .settled)
        past.add(last + 1, .settled)
        var (writer, copy) = (ByteWriter(), PastReservations())
        past.encode(into: &writer)
        var reader = ByteReader(slice: writer.bytes[...])
        try copy.read(from: &reader)
        for var replica in [past, copy] {
            replica.add(last + 2, .settled)
            #expect([1, 2, 3, last + 2, .max].map { replica[$0] } == [nil, nil, .settled, .settled, .expired])
        }
    }
}
