import Testing

@testable import MillraceLimiterCore

/// Several permits, by allowances alone. The clock and the axis start together and do not drift.
@Suite struct JointCallTests {
    /// Ten tokens a second, at most ten; a token is 100 ms of virtual time.
    private let limit: Limit
    private let drift = DriftBound(partsPerBillion: 0)
    private let path = SharedAllowances(capacity: 64, clock: { ClockTime(ns: 0) })
    private let now = ClockTime(ns: 0)

    init() throws { limit = try Limit(tokens: 10, per: 1_000_000_000, burst: 10) }

    private func bucket(_ number: UInt64) -> RequestedBucket {
        RequestedBucket(id: BucketID(high: number, low: 30), range: RangeID(0), limit: limit)
    }

    private func permit(_ number: UInt64, _ cost: Int64) -> JointCall.Permit {
        JointCall.Permit(bucket: bucket(number), key: [UInt8(number)], cost: cost)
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

    private func answer(_ permits: JointCall.Permit...) -> Call.Answer? {
        if case .answered(let answer) = path.submit(Call(taking: permits), drift: drift, now: now) {
            answer
        } else {
            nil
        }
    }

    @Test("All permits are spent if all are there")
    func spent() {
        lend(5, of: 1)
        lend(5, of: 2)
        #expect(answer(permit(1, 2), permit(2, 4))?.decision.isAllowed == true)
        #expect(held(1) == 3 && held(2) == 1)
    }

    @Test("A call that goes to the runtime has taken nothing")
    func pending() {
        lend(5, of: 1)
        #expect(answer(permit(1, 2), permit(2, 4)) == nil && held(1) == 5)
    }

    @Test("If a bucket is known to be empty, nothing is taken from the others")
    func refusedAtOnce() throws {
        lend(5, of: 1)
        lend(1, of: 2)
        #expect(answer(permit(1, 2), permit(2, 8), permit(3, 1)) == nil, "the third may have a longer wait")
        let refusal: Call.Answer = try #require(answer(permit(1, 2), permit(2, 8)))
        #expect(refusal.deciding == 1 && !refusal.decision.isAllowed && refusal.decision.retryAfter > 0)
        #expect(held(1) == 5)
    }

    @Test func aSureRefusalWinsOverAnUndecidedPermit() {
        let decisions: [Decision] = [
            .unavailable(.timeout, limit: 1), .init(outcome: .limited, limit: 1, retryAfter: 5),
        ]
        #expect(JointAnswer(decisions, refusing: [0, 1]).deciding == 1)
    }
}
