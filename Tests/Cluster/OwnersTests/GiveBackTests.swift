import MillraceHolders
import MillraceLimiterCore
import Testing

@testable import MillraceOwners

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

    /// Borrows an allowance, and returns its tokens.
    private func borrow(at owner: TestOwner) throws -> Int64 {
        let lent = try #require(owner.report(holder: 8, want: 6 * owner.token).allowance).length / owner.token
        try #require(lent > 2)
        return lent
    }

    @Test("Tokens on both sides of an allowance come back, again and again, and never those of the allowance")
    func aroundAnAllowance() throws {
        let owner = try TestOwner(tokens: 1, burst: 100)
        #expect(owner.ask(holder: 1, count: 50) == 50)
        let lent = try borrow(at: owner)
        #expect(owner.ask(holder: 1, count: 100) == 50 - lent)
        for (given, free): (Int64, Int64) in [(60, 60), (100, 100 - lent), (100, 100 - lent)] {
            giveBack(given, to: owner)
            #expect(owner.ask(holder: 1, count: 100) == free)
        }
    }

    @Test("A request that waits gets no returned time, which would have expired when it is due")
    func waiting() throws {
        let owner = try TestOwner(tokens: 1, burst: 100)
        #expect(owner.ask(holder: 1, count: 50) == 50)
        let lent = try borrow(at: owner)
        giveBack(50, to: owner)
        let group = WaitingGroup(firstTicket: 1, count: 2, time: 49 * owner.token, maximumWait: 20 * owner.token)
        let verdicts = owner.report(holder: 2, [group]).verdicts
        // The first passes at once. The second waits for 49 new tokens, although an old one is left.
        #expect(verdicts.map(\.admitted) == [1, 1] && verdicts.map(\.firstTicket) == [1, 2])
        #expect(verdicts.map { ($0.tat - $0.axis) / owner.token - lent } == [49, 99])
    }

    @Test("1,024 callers that give back wait for a holder's report, and not for long")
    func waitingForReports() throws {
        let owner = try TestOwner(tokens: 1, burst: 100)
        owner.reportsSpent = true
        let allowance = try #require(owner.report(holder: 1, want: 6 * owner.token).allowance)
        for _ in 0...Owner.maximumPostponed { giveBack(1, to: owner) }
        #expect(owner.servePostponed() == Owner.maximumPostponed)
        owner.now = owner.now + Owner.longestPostponement
        #expect(owner.servePostponed() == 0)
        #expect(owner.ask(holder: 2, count: 200) == 100 - allowance.length / owner.token)
    }
}
