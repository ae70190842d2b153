import MillraceLimiterCore
import MillraceTables
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct ExportTests {
    private let api = rule(quota(100), plans: [try! Plan(name: "pro", quotas: [quota(1_000)])])

    @Test func pagesHaveEachLastingKeyOnceWhileOthersComeAndGo() throws {
        var ledger = Ledger(api)
        func plans(_ numbers: Range<Int>, _ plan: String?) -> AccountOperation {
            .change(
                KeyRequest(rule: "api", items: numbers.map { .init(key: Array("\($0)".utf8), action: .plan(plan)) }),
                by: .unknown)
        }
        _ = ledger.apply(plans(0..<600, "pro"))
        var (seen, cursor, pages): ([String], String?, Int) = ([], nil, 0)
        repeat {
            let page = ledger.page { ($0.top, $0.after) = (250, cursor.flatMap(KeyQuery.Cursor.init)) }
            (seen, cursor, pages) = (seen + page.names, page.next?.description, pages + 1)
            // So many that the table's pages are split and merged.
            if pages < 3 {
                _ = ledger.apply(plans(600..<5_000, pages == 1 ? "pro" : nil))
            } else {
                try ledger.restart()
            }
        } while cursor != nil
        #expect(seen.map { Int($0)! }.filter { $0 < 600 }.sorted() == Array(0..<600))
        let (count, text) = (
            ledger.table.keyCount(onPlan: "pro", ofRule: "api"), ledger.page { $0.top = 1 }.next!.description
        )
        #expect(count == 600 && KeyQuery.Cursor("f" + text.dropFirst()) == nil && KeyQuery.Cursor(text + "0") == nil)
    }

    @Test func aRefusedCallLeavesNoTraceOfItsOtherKeys() {
        var ledger = Ledger(api)
        ledger.take(100, key: "org")
        ledger.take(5, key: "known")
        var requests = ["new", "known", "org"].map { ledger.named(1, key: $0) }
        requests[1].limits = ledger.limits(plan: "pro")
        _ = ledger.apply(.call(LoggedCall(requests)))
        let page = ledger.page()
        #expect(page.names.sorted() == ["known", "org"])
        #expect(page.keys.map(\.state.plan) == [nil, nil])
    }

    @Test func aWindowKeepsItsPlanAndLimitUntilTheNextOneEnds() throws {
        var ledger = Ledger(api)
        ledger.change(.credit(50))
        ledger.take(120)
        ledger.wait(33 * day)
        var january = WindowUsage(period: .calendar(.month), start: newYear, end: newYear + 31 * day, used: 120)
        (january.fromCredits, january.limit, january.isFinal) = (20, 100, true)
        var found = ledger.usage(.previous)
        for action: KeyRequest.Action in [.plan("pro"), .used(7, per: nil), .used(0, per: nil), .grant(1)] {
            ledger.change(action)
            try ledger.restart()
            found += ledger.usage(.previous)
        }
        let (current, forgotten) = (ledger.usage(.current), ledger.table.pastChanges[1].forgotten)
        #expect(found == Array(repeating: january, count: 5) && forgotten == [quota(7)])
        ledger.take(1)
        ledger.change(.plan("pro"), .used(0, per: nil))
        #expect(ledger.table.pastChanges.prefix(2).flatMap(\.forgotten) == [quota(1)])
        #expect(current.map(\.plan) == ["pro"] && current[0].limit == 1_001 && !current[0].isFinal)
        ledger.wait(27 * day)
        found = ledger.usage(.previous)
        #expect(found == [])
    }

    @Test func keysShareABillOnlyIfItIsTheSame() throws {
        var ledger = Ledger(api)
        ledger.change(.plan("pro"), key: "down")
        for key in ["a", "b", "down"] { ledger.take(5, key: key) }
        ledger.wait(32 * day)
        for key in ["new", "a", "b"] { ledger.take(1, key: key) }
        ledger.change(.plan(nil), key: "down")
        ledger.take(1, key: "down")
        ledger.follow([rule(quota(7))])
        try ledger.restart()
        let page = ledger.page { $0.usage = .previous }
        let limits = Dictionary(uniqueKeysWithValues: zip(page.names, page.keys.map { $0.usage[0].limit }))
        let bills = ledger.table.books.store.details.bills.count
        #expect(limits == ["a": 100, "b": 100, "down": 1_000] && bills == 4)
    }

    @Test func aPastWindowIsFoundByThePlanThatItHad() throws {
        var ledger = Ledger(api)
        ledger.change(.plan("pro"), .used(500, per: nil), key: "down")
        ledger.take(5, key: "up")
        ledger.wait(32 * day)
        ledger.change(.plan(nil), key: "down")
        ledger.change(.plan("pro"), key: "up")
        let names = ledger.page { ($0.usage, $0.plan) = (.previous, "pro") }.names
        ledger.follow([rule(quota(100))])
        try ledger.restart()
        let plans = ledger.usage(.previous).compactMap(\.plan)
        #expect(names == ["down"] && plans == ["pro"])
    }

    @Test func anotherBillingDayLeavesNoGapBetweenBills() {
        var ledger = Ledger(api)
        ledger.take(5)
        ledger.change(.startDay(2))
        ledger.wait(40 * day)
        let lines = ledger.usage(.previous) + ledger.usage(.current)
        #expect(
            lines.map { [($0.start - newYear) / day, ($0.end - newYear) / day, $0.used] } == [
                [0, 31, 5], [31, 60, 0],
            ])
    }

    @Test(arguments: [(5, false, 35), (20, true, 31)] as [(Int, Bool, Int64)])
    func aLateChangeOfTheBillingDayNeitherLosesNorOverlapsTheLastBill(startDay: Int, resets: Bool, start: Int64) {
        var ledger = Ledger(api)
        ledger.take(50)
        ledger.wait(36 * day)
        ledger.change(.startDay(startDay))
        if resets { ledger.change(.reset) }
        ledger.take(1)
        let lines = ledger.usage(.previous) + ledger.usage(.current)
        #expect(lines.map { [($0.start - newYear) / day, $0.used] } == [[0, 50], [start, 1]])
    }

    @Test func aFinalFigureNeverChanges() {
        var ledger = Ledger(api)
        ledger.wait(31 * day - second)
        let answer = ledger.take(30)
        ledger.wait(hour)
        var part = Reserved.Part(account: ledger.account("k"), rule: 0, cost: 10)
        (part.limits, part.time) = (ledger.limits(), answer.time)
        _ = ledger.apply(
            .call(LoggedCall([], reserving: Reserved(id: 1, life: hour, caller: 0, cost: 10, parts: [part]))))
        ledger.wait(62 * second)
        var lines = ledger.usage(.previous)
        _ = ledger.apply(.end(reservation: 1, actual: .all(4)))
        ledger.putBack(20, of: answer)
        lines += ledger.usage(.previous)
        #expect(lines.map(\.used) == [30, 24] && lines.map(\.isFinal) == [false, true])
    }

    @Test(arguments: [(14, 24, false), (16, 30, true)] as [(Int64, Int64, Bool)])
    func aBillWaitsHalfAPeriodForAReservation(days: Int64, billed: Int64, wasFinal: Bool) throws {
        var ledger = Ledger(api)
        ledger.wait(31 * day - second)
        var part = Reserved.Part(account: ledger.account("k"), rule: 0, cost: 10)
        (part.limits, part.time) = (ledger.limits(), ledger.take(30).time)
        let reserved = Reserved(id: 1, life: JointCall.maximumClientLife, caller: 0, cost: 10, parts: [part])
        _ = ledger.apply(.call(LoggedCall([], reserving: reserved)))
        ledger.wait(days * day)
        try ledger.restart()
        _ = ledger.apply(.readClock)
        var lines = ledger.usage(.previous)
        _ = ledger.apply(.end(reservation: 1, actual: .all(4)))
        lines += ledger.usage(.previous)
        #expect(lines.map(\.used) == [30, billed] && lines.map(\.isFinal) == [wasFinal, true])
    }

    @Test func noWindowBecomesFinalInAnOutageAndNoneOpensAgain() throws {
        var ledger = Ledger(api)
        ledger.wait(31 * day - second)
        let answer = ledger.take(30)
        var lines: [WindowUsage] = []
        for running in [0, hour, 62 * second, 0] {
            if running == 0 { ledger.wall += 3 * hour } else { ledger.wait(running) }
            _ = ledger.apply(.readClock)
            try ledger.restart()
            ledger.putBack(1, of: answer)
            lines += ledger.usage(.previous)
        }
        #expect(lines.map(\.used) == [29, 28, 28, 28] && lines.map(\.isFinal) == [false, false, true, true])
    }

    @Test(arguments: [(earlier: 0, later: 0), (7, 0), (0, 2), (7, 2), (0, 9)] as [(Int64, Int64)])
    func returnedTokensLeaveTheBillOfACallThatNeverHappened(earlier: Int64, later: Int64) {
        func bill(withCall: Bool) -> [Int64] {
            var ledger = Ledger(api)
            func charge(_ cost: Int64) {
                var request = ledger.named(cost)
                request.purpose = .charge
                _ = ledger.apply(.request(request))
            }
            charge(100 + earlier)
            ledger.change(.credit(5))
            let answer = ledger.take(withCall ? 5 : 0)
            charge(later)
            let returned = AccountReturn(answer.counted, of: ledger.account("k"), ledger.limits(), countedBy: answer)
            _ = ledger.apply(.putBack(returned))
            let credits = ledger.take(0).particulars?[0].credits ?? 0
            return ledger.usage(.current).flatMap { [$0.used, $0.fromCredits, credits] }
        }
        let expected = [100 + earlier + later, min(5, later), 5 - min(5, later)]
        #expect(bill(withCall: true) == expected)
        #expect(bill(withCall: false) == expected)
    }

    @Test func aReturnRepaysNoCreditsFromBeforeAGrant() {
        var ledger = Ledger(api)
        ledger.change(.credit(5))
        ledger.take(105)
        ledger.change(.grant(20))
        let answer = ledger.take(8)
        _ = ledger.apply(.putBack(AccountReturn(8, of: ledger.account("k"), ledger.limits(), countedBy: answer)))
        #expect(ledger.usage(.current).map { [$0.used, $0.fromCredits] } == [[105, 5]])
        #expect(ledger.take(0).particulars?[0].credits == 0)
    }

    @Test func olderAccountsGetTheirNamesEvenFromARefusal() {
        var ledger = Ledger(api)
        ledger.use(format: 11)
        ledger.ask(100)
        ledger.change(.plan("pro"), key: "silent")
        ledger.use(format: 14)
        var pages = [ledger.page()]
        ledger.take(1)
        pages.append(ledger.page())
        ledger.change(.plan("pro"), key: "silent")
        pages.append(ledger.page())
        #expect(
            pages.map { $0.names.sorted() } == [[], ["k"], ["k", "silent"]]
                && pages.map(\.isIncomplete) == [true, true, false])
    }

    @Test func namesTakeMemoryUntilTheirUsageIsOver() {
        var ledger = Ledger(api.keeping(1))
        ledger.take(1, key: String(repeating: "x", count: 4_000))
        var forged = ledger.named(1)
        forged.key = KeyBytes([1])
        _ = ledger.apply(.request(forged))
        let (names, places) = (ledger.page().keys.count, ledger.table.used.places)
        ledger.wait(80 * day)
        let later = (ledger.page().keys.count, ledger.table.used.places)
        #expect((names, places) == (1, 46) && later == (0, 0))
    }

    @Test func namesOfAnyLengthLastThroughARestartAndThenFreeTheirMemory() throws {
        var ledger = Ledger(api.keeping(1))
        let keys = [1, 39, 40, 1_000].map { String(repeating: "k", count: $0) }
        for key in keys { ledger.take(1, key: key) }
        ledger.wait(33 * day)
        for key in keys.suffix(3) { ledger.take(1, key: key) }
        try ledger.restart()
        var found = [ledger.page().names.sorted()]
        for _ in 0..<2 {
            ledger.wait(40 * day)
            found.append(ledger.page().names.sorted())
        }
        for _ in 0..<200 { _ = ledger.apply(.readClock) }
        let places = ledger.table.used.places
        #expect(found == [keys, Array(keys.suffix(3)), []] && places == 0)
    }

    @Test func aWrongItemChangesNothing() {
        var ledger = Ledger(api)
        let answer = ledger.change(.plan("pro"), .credit(5), .used(1, per: .calendar(.day)))
        let names = ledger.page().names
        #expect("\(answer)".contains("has no quota with windows per day, it counts by month") && names == [])
    }
}
