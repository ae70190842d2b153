import Testing

@testable import LimiterCore

/// Several permits, and reservations, by allowances alone. The clock and the axis start together and do not drift.
@Suite struct GatheringTests {
    /// Ten tokens a second, at most ten; a token is 100 ms of virtual time.
    private let limit: Limit
    private let drift = DriftBound(partsPerBillion: 0)
    private let path = DecisionPath(capacity: 64, clock: { ClockTime(ns: 0) })
    private let now = ClockTime(ns: 0)

    init() throws { limit = try Limit(tokens: 10, per: 1_000_000_000, burst: 10) }

    private func bucket(_ number: UInt64) -> RequestedBucket {
        RequestedBucket(id: BucketID(high: number, low: 30), range: RangeID(0), limit: limit)
    }

    private func permit(_ number: UInt64, _ cost: Int64) -> Gathering.Permit {
        Gathering.Permit(bucket: bucket(number), key: [UInt8(number)], cost: cost)
    }

    private func lend(_ tokens: Int64, of number: UInt64) {
        let span = (AxisTime(ns: 1_000_000_000), AxisTime(ns: 1_000_000_000 + tokens * 100_000_000))
        path.withTable(for: bucket(number).id) {
            _ = $0.install(bucket(number).id, span: span, tat: span.1, base: 0, tag: 1, scaled: 0)
        }
    }

    private func held(_ number: UInt64) -> Int64 {
        path.withTable(for: bucket(number).id) { $0.held(bucket(number).id, scaled: 0) } / 100_000_000
    }

    /// The tokens of a bucket that go back to its owner with the next report.
    private func settled(_ number: UInt64) -> [Int64] {
        path.withTable(for: bucket(number).id) { $0.takeSettled() }.map { $0.rest.time / 100_000_000 }
    }

    @Test("All permits are spent if all are there")
    func spent() {
        lend(5, of: 1)
        lend(5, of: 2)
        let gathering = Gathering([permit(1, 2), permit(2, 4)], from: path, drift: drift, now: now)
        #expect(gathering.isComplete)
        let isAllowed = gathering.finish(on: path, now: now).decision.isAllowed
        #expect(isAllowed)
        #expect(held(1) == 3 && held(2) == 1)
    }

    @Test("A refusal by one owner gives back the tokens of the others, each where it came from")
    func refused() {
        lend(5, of: 1)
        var gathering = Gathering([permit(1, 2), permit(2, 4), permit(3, 1)], from: path, drift: drift, now: now)
        #expect(gathering.missing == [1, 2] && held(1) == 3)
        #expect(gathering.request(for: 1, number: 7).gathers)
        let span = HeldSpan(
            start: AxisTime(ns: 2_000_000_000), end: AxisTime(ns: 2_400_000_000), base: 0, tag: 1, generation: 0)
        gathering.answer(1, Decision(outcome: .allowed, limit: 10), span)
        gathering.answer(2, Decision(outcome: .limited, limit: 10, retryAfter: 5), nil)
        let (index, decision) = gathering.finish(on: path, now: now)
        #expect(index == 2 && decision.retryAfter == 5)
        #expect(held(1) == 5 && held(2) == 4)
        #expect(settled(2) == [4])
    }

    @Test("If a bucket is known to be empty, nothing is taken from the others")
    func refusedAtOnce() {
        lend(5, of: 1)
        lend(1, of: 2)
        let gathering = Gathering([permit(1, 2), permit(2, 8), permit(3, 1)], from: path, drift: drift, now: now)
        #expect(gathering.isComplete && gathering.spans.isEmpty && held(1) == 5)
        let (index, decision) = gathering.finish(on: path, now: now)
        #expect(index == 1 && !decision.isAllowed && decision.retryAfter > 0)
    }

    @Test("A reservation returns what was not used, once and in time")
    func reserved() throws {
        func reserve(_ number: UInt64) throws -> Reservation {
            lend(10, of: number)
            let gathering = Gathering([permit(number, 4)], from: path, drift: drift, now: now)
            let reservation = gathering.reserve(until: ClockTime(ns: 100), on: path, now: now).reservation
            #expect(held(number) == 6)
            return try #require(reservation)
        }
        let inTime = try reserve(1).end(actual: 1, on: path, now: ClockTime(ns: 100))
        #expect(inTime == .returned(3) && settled(1) == [3])
        let tooMuch = try reserve(2).end(actual: 5, on: path, now: now)
        #expect(tooMuch == .exceeded && settled(2) == [])
        let late = try reserve(3).end(actual: 0, on: path, now: ClockTime(ns: 101))
        #expect(late == .expired && settled(3) == [])
    }
}
