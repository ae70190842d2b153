import Holders
import LimiterCore
import Testing

@testable import Owners

/// Tokens that a caller gives back without a reservation.
@Suite struct GiveBackTests {
    private func giveBack(_ tokens: Int64, to owner: TestOwner) {
        _ = owner.report(
            holder: 9,
            [WaitingGroup(firstTicket: 1, count: 1, purpose: .giveBack, time: tokens * owner.token, maximumWait: 0)])
    }

    @Test("Only what the owner has admitted itself comes back, and not what somebody holds")
    func notWhatIsLent() throws {
        // One token comes back every second, so hardly any does during the test.
        let owner = try TestOwner(tokens: 1, burst: 100)
        let allowance = try #require(owner.report(holder: 1, want: 6 * owner.token).allowance)
        let lent = (allowance.end - allowance.start) / owner.token
        #expect(lent > 0)
        #expect(owner.ask(holder: 2, count: 10) == 10)
        giveBack(100, to: owner)
        #expect(owner.ask(holder: 2, count: 200) == 100 - lent)
    }

    @Test("A bucket lends again when nobody gives back any more")
    func lendingPauses() throws {
        let owner = try TestOwner(tokens: 1, burst: 100)
        giveBack(1, to: owner)
        for _ in 0..<Tenure.lendingPause { #expect(owner.report(holder: 1, want: 6 * owner.token).allowance == nil) }
        #expect(owner.report(holder: 1, want: 6 * owner.token).allowance != nil)
    }

    @Test("What the axis has passed does not come back, since the bucket has refilled")
    func notWhatHasRefilled() throws {
        let owner = try TestOwner(tokens: 1, burst: 10)
        #expect(owner.ask(holder: 1, count: 10) == 10)
        owner.now = owner.now + 6_000_000_000
        #expect(owner.ask(holder: 1, count: 10) == 6)
        giveBack(10, to: owner)
        #expect(owner.ask(holder: 1, count: 20) == 10)
    }

    @Test("A bucket in debt refuses until it is paid, although tokens have come back")
    func debts() throws {
        let owner = try TestOwner(tokens: 1, burst: 10)
        #expect(owner.ask(holder: 1, count: 10) == 10)
        let debt = WaitingGroup(
            firstTicket: 1, count: 1, purpose: .charge, time: 5 * owner.token, maximumWait: owner.terms.maximumDebt,
            priority: .critical)
        #expect(owner.report(holder: 1, [debt]).verdicts.first?.admitted == 1)
        giveBack(4, to: owner)
        #expect(owner.ask(holder: 1, count: 1) == 0)
        owner.now = owner.now + 2_000_000_000
        #expect(owner.ask(holder: 1, count: 10) == 1)
    }
}
