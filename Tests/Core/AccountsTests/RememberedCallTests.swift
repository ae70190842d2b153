import MillraceLimiterCore
import MillraceTables
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct RememberedCallTests {
    @Test(arguments: [(14, 1), (15, 24)] as [(Int, Int64)])
    func anIdOutlivesItsWindowAndASnapshotButNotItsHours(format: Int, hours: Int64) throws {
        var ledger = Ledger(rule(quota(5, .calendar(.minute))))
        ledger.use(format: format)
        ledger.take(5, id: "a")
        ledger.wait(hours * hour - second)
        try ledger.restart()
        var answers = [ledger.take(5, id: #""a""#), ledger.take(4, id: "a"), ledger.take(5, key: "other", id: "a")]
        ledger.wait(3 * second)
        answers.append(ledger.take(5, id: "a"))
        #expect(
            answers.map(\.result) == [.replayed, .conflict, .admitted, .admitted]
                && answers.map(\.counted) == [0, 0, 5, 5])
    }

    @Test func theOldestGoEarlyButNoneWithinFiveMinutesAndNoGrant() throws {
        var ledger = Ledger(rule(quota(1_000)))
        var grant = KeyRequest(rule: "api", key: Array("k".utf8), action: .credit(5))
        grant.idempotencyKey = IdempotencyKey("paid")
        _ = ledger.apply(.change(grant, by: .unknown))
        for i in 0..<64 {
            ledger.take(1, id: "\(i)")
            ledger.wait(4 * second)
        }
        let room = AccountBudget.Amounts(ids: 63)
        let early = (ledger.table.budget(of: room).hasID(besides: 64), ledger.table.makingRoom(in: room))
        #expect(early == (false, []))
        #expect([63, 150].map { ledger.table.budget(of: .init(ids: $0)).isShortOfIDs } == [true, false])
        ledger.wait(80 * second)
        _ = ledger.apply(.readClock)
        let operation = ledger.table.makingRoom(in: room).first
        _ = ledger.apply(try #require(operation))
        try ledger.restart()
        let later = (ledger.table.budget(of: room).hasID(besides: 64), ledger.table.shortenedLifeOfIDs)
        let (answers, repeated) = (
            [8, 9].map { ledger.take(1, id: "\($0)").result }, ledger.apply(.change(grant, by: .unknown))
        )
        #expect(
            later == (true, 300 * second) && answers == [.admitted, .replayed] && repeated == .changed(.replayed(nil)))
    }

    @Test func withoutMemoryARepeatStillPassesAndANewCallCountsNothing() {
        var ledger = Ledger(rule(quota(5)))
        ledger.take(1, id: "a")
        let refusals = ["a", "b"].map { id in
            var request = ledger.named(1, id: id)
            request.id!.use = .refuse
            return ledger.apply(.request(request)).answer.result
        }
        let used = ledger.look()[0].used
        #expect(refusals == [.replayed, .undecided(.idsFull)] && used == 1)
    }

    /// Counts 3 tokens under the id "a", with a turn in a minute. Returns what its first caller and a repeat give up.
    private func wait(in ledger: inout Ledger) -> (first: GivenUpTurn, repeated: GivenUpTurn) {
        var request = ledger.named(3, id: "a")
        request.wait = 60 * second
        guard case .answer(let answer) = ledger.apply(.request(request)) else { preconditionFailure("no answer") }
        let repeated = GivenUpTurn(IdempotencyKey("a"), of: request.account, due: answer.firstResult)
        var first = repeated
        first.tokens = GivenUpTurn.Tokens(
            rate: Reserved(id: 7, life: 0, caller: 0, cost: 3, parts: []),
            quotas: AccountReturn(3, of: request.account, request.limits, countedBy: answer))
        return (first, repeated)
    }

    @Test func aSnapshotKeepsWhoWaitsForATurnAndWhatItHasTaken() throws {
        var ledger = Ledger(rule(quota(5)))
        let (first, repeated) = wait(in: &ledger)
        for _ in 0..<2 { ledger.take(3, id: "a") }
        var outcomes: [AccountOutcome] = []
        for turn in [first, repeated, repeated] {
            try ledger.restart()
            outcomes.append(ledger.apply(.giveUp(turn)))
        }
        let (used, again) = (ledger.look()[0].used, ledger.take(3, id: "a"))
        #expect(outcomes == [.ended(nil), .ended(nil), .ended(.init(turn: first.tokens!.rate))])
        #expect(used == 0 && again.counted == 3)
    }

    /// Times are in seconds, and the turn comes at 60.
    @Test(arguments: [(nil, 600, 0), (30, 600, 3), (90, 600, 3), (nil, 86_500, 3)] as [(Int64?, Int64, Int64)])
    func aPastTurnIsGivenUpOnlyIfNoRepeatCanHaveHadIt(repeatedAt: Int64?, givenUpAt: Int64, used: Int64) throws {
        var ledger = Ledger(rule(quota(5)))
        let first = wait(in: &ledger).first
        if let repeatedAt {
            ledger.wait(repeatedAt * second)
            let ruling = ledger.table.ruling(on: ledger.named(3, id: "a"), at: ledger.table.clock, drift: .standard)
            #expect(!ruling.isReadOnly)
            ledger.take(3, id: "a")
        }
        ledger.wait((givenUpAt - (repeatedAt ?? 0)) * second)
        _ = ledger.apply(.readClock)
        try ledger.restart()
        _ = ledger.apply(.giveUp(first))
        let found = ledger.look()[0].used
        #expect(found == used)
    }

    @Test func aRepeatThatCountsNowhereHasNothingToReturn() {
        var ledger = Ledger(rule(quota(5, .calendar(.minute))))
        let first = wait(in: &ledger).first
        ledger.wait(95 * second)
        _ = ledger.apply(.giveUp(first))
        let (again, other) = (ledger.take(3, id: "a"), ledger.take(5))
        #expect(again.admitted == 1 && again.counted == 0 && other.admitted == 1)
    }

    @Test func anIdTakesLessThan64Bytes() {
        var table = PagedTable<RememberedCalls.Entry>()
        var ledger = Ledger(rule(quota(5)))
        ledger.take(1, id: "a")
        ledger.table.calls.ids.entries.forEach { _, entry in
            for i: UInt64 in 1...2_000 { table.set(BucketID(high: i &* 0x9e37_79b9_7f4a_7c15, low: i), to: entry) }
        }
        let bytes = table.capacity * MemoryLayout<(BucketID, RememberedCalls.Entry)>.stride / 2_000
        #expect((40...56).contains(bytes))
    }

    @Test func neitherAnExactRuleNorAKeyWithCreditsLends() {
        var exact = rule(quota(1_000))
        exact.exact = true
        var ledger = Ledger(exact)
        var lent = [ledger.ask(want: 10).lent]
        ledger.follow([rule(quota(1_000))])
        ledger.change(.credit(1))
        lent += [ledger.ask(want: 10).lent, ledger.ask(key: "other", want: 10).lent]
        #expect(lent == [0, 0, 10])
    }
}
