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

    /// Number 1 is a rate at an owner, and so is 9. The others are accounts with a quota of 10.
    private func bucket(_ number: UInt64) -> RequestedBucket {
        let id = BucketID(high: number, low: 30)
        return number % 8 == 1
            ? RequestedBucket(id: id, range: RangeID(0), limit: limit)
            : RequestedBucket(account: id, range: RangeID(0), limit: 10, maximumCost: 10)
    }

    private func permit(_ number: UInt64, _ cost: Int64) -> JointCall.Permit {
        JointCall.Permit(bucket: bucket(number), key: [UInt8(number)], cost: cost)
    }

    /// Lends the last tokens of a key.
    private func lend(_ tokens: Int64, of number: UInt64) {
        let bucket: RequestedBucket = bucket(number)
        guard bucket.isAccount else {
            let span = (AxisTime(ns: 1_000_000_000), AxisTime(ns: 1_000_000_000 + tokens * 100_000_000))
            path.withTable(for: bucket.id) {
                _ = $0.install(bucket.id, span: span, tat: span.1, base: 0, tag: 1, scaled: 0)
            }
            return
        }
        var answer = AccountAnswer()
        answer.windows = [
            .init(limit: 10, used: 10 - tokens, previousUsed: 0, end: 1 << 40, length: 1 << 40, unit: nil)
        ]
        (answer.lent, answer.life) = (tokens, AccountAnswer.maximumLife)
        let view = AccountView(of: bucket, rate: nil, tier: nil, answer: answer, heardAt: now)
        let allowance = AccountAllowances.Allowance(view: view, until: now + answer.life, tokens: tokens, spent: 0)
        path.withTable(for: bucket.id) { _ = $0.accounts.replace(allowance) }
    }

    private func held(_ number: UInt64) -> Int64 {
        let id: BucketID = bucket(number).id
        return path.withTable(for: id) { $0.accounts.byAccount[id]?.tokens ?? $0.held(id, scaled: 0) / 100_000_000 }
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
        for number in UInt64(1)...3 { lend(5, of: number) }
        #expect(answer(permit(2, 4), permit(1, 2), permit(3, 1))?.decision.isAllowed == true)
        #expect([held(1), held(2), held(3)] == [3, 1, 4])
    }

    @Test(
        "A call that goes to the runtime has taken nothing", arguments: [(1, 2), (2, 1), (2, 3)] as [(UInt64, UInt64)])
    func pending(lent: UInt64, other: UInt64) {
        lend(5, of: lent)
        #expect(answer(permit(lent, 2), permit(other, 4)) == nil && held(lent) == 5)
    }

    @Test("Two rates at owners go to the runtime, since neither could take its tokens back")
    func twoOwners() {
        for number in [1, 9] as [UInt64] { lend(5, of: number) }
        #expect(answer(permit(1, 2), permit(9, 2)) == nil && [held(1), held(9)] == [5, 5])
    }

    @Test("If a limit is known to be used up, nothing is taken from the others", arguments: [1, 3] as [UInt64])
    func refusedAtOnce(short: UInt64) throws {
        lend(5, of: 2)
        lend(1, of: short)
        #expect(answer(permit(2, 2), permit(short, 8), permit(4, 1)) == nil, "the third may have a longer wait")
        let refusal: Call.Answer = try #require(answer(permit(2, 2), permit(short, 8)))
        #expect(refusal.deciding == 1 && !refusal.decision.isAllowed && refusal.decision.retryAfter > 0)
        #expect(held(2) == 5)
    }

    @Test func aSureRefusalWinsOverAnUndecidedPermit() {
        let decisions: [Decision] = [
            .unavailable(.timeout, limit: 1), .refused(by: .rate, wait: .nanoseconds(5), limit: 1),
        ]
        #expect(JointAnswer(decisions, refusing: [0, 1]).deciding == 1)
    }
}
