import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct KeptWindowTests {
    /// Uses so many tokens on the 10th of each month, from January on.
    private func use(_ tokens: [Int64], in log: RateLog) {
        for (i, cost) in tokens.enumerated() {
            log.wait(until: date(10, i + 1))
            if cost > 0 { log.take(cost) }
        }
    }

    @Test func windowsThatEndInOneSecondAreShownApart() {
        let log = RateLog(rule(quota(100)))
        let start: Int64 = date(10, 1)
        for (cost, tenths): (Int64, Int64) in [(1, 2), (2, 7), (3, 15), (4, 95)] {
            log.take(cost)
            log.wait(until: start + tenths * second / 10)
            log.edit(.newWindow)
        }
        let rows: [WindowUsage] = log.rows()
        #expect(rows.map(\.used) == [1, 2, 3, 4])
        #expect(rows.map(\.shownEnd) == [nil, start + 2 * second, start + 3 * second, nil])
        #expect(rows.map(\.shownStart) == [nil, nil, start + 2 * second, start + 3 * second])
    }

    @Test func asManyMonthsAreKeptAsTheRuleSays() {
        let log = RateLog(rule(quota(100)).keeping(3))
        use([1, 2, 3, 4, 5], in: log)
        let rows: [WindowUsage] = log.rows()
        #expect(rows.map(\.used) == [2, 3, 4, 5] && rows.map(\.isFinal) == [true, true, true, false])
        #expect(rows.map(\.start) == (2...5).map { date(1, $0) } && rows.map(\.end) == (3...6).map { date(1, $0) })
        #expect(log.page(.since(date(1, 4))).keys[0].usage.map(\.used) == [4, 5])
    }

    @Test func anExportSaysWhenItWasAskedForMoreThanIsKept() {
        let log = RateLog(rule(quota(100)).keeping(3))
        use([1, 2, 3, 4, 5], in: log)
        #expect(log.page(.since(date(1, 3))).missingUntil == nil)
        #expect(log.page(.since(newYear)).missingUntil.map { $0 / second } == date(6, 2) / second)
    }

    @Test func aSilentKeyKeepsItsWindowsUntilTheyAreTooOld() {
        let log = RateLog(rule(quota(100), plans: shopPlans).keeping(6))
        log.edit(.plan("trial"), .credit(9))
        use([25, 2], in: log)
        log.edit(.plan(nil))
        log.wait(until: date(20, 7))
        log.sweep()
        let silent: [WindowUsage] = log.rows()
        #expect(silent.map { [$0.used, $0.fromCredits, $0.limit] } == [[25, 5, 20], [2, 0, 20]])
        #expect(silent.map(\.plan) == ["trial", "trial"] && log.page(.previous).keys.isEmpty)
        log.take(7)
        #expect(log.rows().prefix(2) == silent[...] && log.rows().count == 3)
        log.wait(until: date(20, 8))
        #expect(log.rows().map(\.used) == [2, 7])
    }

    @Test func allMemoryIsFreedInTheEnd() {
        let log = RateLog(rule(quota(100)).keeping(by: .day))
        use([1, 2, 3], in: log)
        log.wait(430 * day)
        log.sweep()
        let places: Int = log.ledger.table.used.places
        #expect(places == 0 && log.page().keys.isEmpty)
    }

    @Test func aShortPeriodKeepsOnlyItsLastWindowAndNeedsNoMemoryForThat() {
        let log = RateLog(rule(quota(100, .calendar(.hour))))
        for cost in 1...4 as ClosedRange<Int64> {
            log.wait(hour)
            log.take(cost)
        }
        let bytes: Int = log.ledger.table.books.store.kept.expectedBytes
        #expect(log.rows().map(\.used) == [3, 4] && bytes == 0)
    }

    @Test func daysAreKeptAsLongAsTheirMonths() throws {
        let zone = try TimeZoneRules(name: "UTC+09:00", offset: 9 * 3_600, changes: [])
        let log = RateLog(rule(quota(100, .calendar(.month, zone: zone))).keeping(by: .day))
        use([1, 2, 3], in: log)
        log.wait(day)
        log.take(4)
        let days: [WindowUsage] = log.rows(per: .day)
        #expect(days.map(\.used) == [1, 2, 3, 4] && days.allSatisfy { $0.limit == nil })
        #expect(days[0].start == date(10, 1) - 9 * hour && log.rows(per: .month).map(\.used) == [1, 2, 7])
    }

    @Test func anExportRefusesAPeriodThatTheRuleLacks() {
        var query = KeyQuery()
        (query.usage, query.per) = (.since(0), .calendar(.week))
        let reason: String = "rule 'api' has no quota with windows per week: name one of its periods: month"
        #expect(RateLog(rule(quota(100))).answer(to: query) == .refused(reason))
    }

    @Test func aResetLeavesTheEndedWindowsAlone() {
        let log = RateLog(rule(quota(100)))
        use([1, 2, 0, 0], in: log)
        log.edit(.reset)
        #expect(log.rows().map(\.used) == [1, 2])
    }

    @Test func aRefusedCallDoesNotKeepAWindowTwice() {
        let log = RateLog(rule(quota(100)), rule(quota(1), name: "other"))
        use([1, 2, 0], in: log)
        log.call([log.permit(5), log.permit(2, rule: "other")])
        log.take(3)
        #expect(log.rows().map(\.used) == [1, 2, 3])
    }

    // MARK: Changes of the rule

    @Test func aHigherNumberKeepsWhatIsStillThereAndAdmitsWhatIsGone() {
        let log = RateLog(rule(quota(100)).keeping(3))
        use([1, 2, 3, 4, 5], in: log)
        log.follow([rule(quota(100)).keeping(12)])
        log.wait(until: date(10, 12))
        log.sweep()
        #expect(log.rows().map(\.used) == [2, 3, 4, 5] && log.rows().allSatisfy { $0.limit == 100 })
        #expect(log.page(.since(newYear)).missingUntil.map { $0 / second } == date(6, 2) / second)
    }

    @Test func aPeriodThatComesBackKeepsItsOpenWindowsAsLongAsItSaysNow() {
        let log = RateLog(rule(quota(100, .calendar(.hour))))
        log.take(5)
        log.follow([rule(quota(100))])
        log.follow([rule(quota(100, .calendar(.hour))).keeping(12)])
        log.wait(5 * hour)
        log.sweep()
        #expect(log.rows().map(\.used) == [5])
    }

    @Test func aReviewOfManyKeysTakesSeveralBatches() {
        let log = RateLog(rule(quota(100)).keeping(3))
        log.snapshotInterval = 5
        for part in 0..<3 { log.apply((0..<3_000).map { .request(log.permit(1, key: "\(part) \($0)")) }) }
        log.follow([rule(quota(100)).keeping(12)])
        var isBusy: [Bool] = [log.ledger.table.hasWork(at: 0)]
        log.apply([])
        isBusy.append(log.ledger.table.hasWork(at: 0))
        log.wait(until: date(10, 12))
        log.sweep()
        let counters: Int = log.ledger.table.counts.counters
        #expect(isBusy == [true, false] && counters == 9_000)
    }

    @Test func daysFromBeforeUsageByAreSaidToBeMissing() {
        let log = RateLog(rule(quota(100)))
        use([1], in: log)
        log.follow([rule(quota(100)).keeping(by: .day)])
        #expect(log.page(.since(newYear), per: .day).missingUntil.map { $0 / second } == date(10, 1) / second)
        #expect(log.page(.since(newYear), per: .month).missingUntil == nil)
    }

    @Test func soAreTheWindowsFromBeforeARuleHadNoQuota() {
        let log = RateLog(rule(quota(100)).keeping(1))
        use([1], in: log)
        log.follow([rule(rate())])
        log.wait(until: date(10, 4))
        log.sweep()
        log.follow([rule(quota(100)).keeping(12)])
        #expect(log.rows() == [] && log.page(.since(newYear)).missingUntil != nil)
    }

    @Test func aReservationReturnsToAnEndedDayAlthoughTheMonthsUsageWasSet() {
        let log = RateLog(rule(quota(100)).keeping(by: .day))
        log.reserve()
        log.edit(.used(4, per: .calendar(.month)))
        log.edit(.newWindow)
        log.end(1, actual: 10)
        #expect(log.rows(per: .month).map(\.used) == [4] && log.rows(per: .day).map(\.used) == [10])
    }

    @Test func anUpgradeKeepsTheWindowsThatFormat12StillHas() {
        var ledger = Ledger(rule(quota(100)))
        ledger.use(format: 12)
        for month in 1...3 {
            ledger.wait(date(10, month) - ledger.wall)
            ledger.take(Int64(month))
        }
        ledger.use(format: 14)
        ledger.wait(date(20, 5) - ledger.wall)
        let page: KeyPage = ledger.page { $0.usage = .since(date(20, 2)) }
        #expect(page.keys[0].usage.map(\.used) == [2, 3] && page.missingUntil != nil)
    }

    // MARK: Memory

    @Test func anEarlierReleasesLeaderDropsTheOldestWindowsButNotTheLastOne() {
        let log = RateLog(rule(quota(100)).keeping(12), format: 13)
        log.ask(log.permit(9, key: "silent"))
        use([1, 2, 3, 4, 5, 6], in: log)
        let firsts: [Int64] = (2...7).map { month in
            log.apply([.forgetWindows(until: date(1, month))])
            return log.rows()[0].used
        }
        #expect(firsts == [2, 3, 4, 5, 5, 5])
        #expect(log.rows().map(\.used) == [5, 6] && log.page().names == ["k"])
        #expect(log.page(.since(date(1, 3))).missingUntil == date(1, 5))
    }

    @Test func aKeptWindowTakesAtMost32Bytes() throws {
        var random = SplitMix64(seed: 1)
        // Each has another plan and limit than the one before, credits, a gap, and up to 268 million tokens.
        let worst: [KeptWindow] = (0..<400 as Range<Int64>).map { i in
            let start: Int64 = newYear + i * 62 * day
            let billed = Bill.Window(
                start: start, end: start + 31 * day, limit: 1 << 27 + i, plan: PlanID(rawValue: random.next()),
                fromCredits: 1 << 27)
            return KeptWindow(counter: 5, used: 1 << 28 - 1, billed: billed)
        }
        let bytes: [UInt8] = KeptWindow.packed(worst)
        #expect(try bytes.count <= 32 * 400 && KeptWindow.unpacked(bytes) == worst)
    }

    @Test func aUsualCustomersThreeMonthsNeedOneSmallCell() {
        let log = RateLog(rule(quota(100), plans: [try! Plan(name: "pro", quotas: [quota(1_000_000)])]))
        log.edit(.plan("pro"))
        use([900_000, 900_000, 900_000, 1], in: log)
        let bytes: Int = log.ledger.table.books.store.kept.expectedBytes
        #expect(log.rows().count == 4 && bytes == 72 && MemoryLayout<(BucketID, KeptWindows)>.stride <= 3 * 32)
    }

    // MARK: New windows

    @Test func anUpgradeBeginsAWholeMonthAndKeepsTheOldRows() {
        let log = RateLog(rule(quota(100), plans: shopPlans))
        log.edit(.plan("trial"))
        use([7, 15], in: log)
        log.wait(until: date(20, 2) + hour)
        log.edit(.plan("pro"), .startDay(20), .newWindow)
        #expect(log.takeAll() == 1_000)
        log.wait(until: date(20, 3))
        #expect(log.takeAll() == 1_000)
        let rows: [WindowUsage] = log.rows()
        #expect(rows.map { [$0.used, $0.limit] } == [[7, 20], [15, 20], [1_000, 1_000], [1_000, 1_000]])
        #expect(
            rows.map(\.plan) == ["trial", "trial", "pro", "pro"] && rows[1].end / second == date(20, 2) / second + 3_600
        )
        #expect(rows.dropFirst().map(\.start) == rows.dropLast().map(\.end))
    }

    @Test func whatWasReservedOrLentGoesBackToItsOwnRow() {
        let log = RateLog(rule(quota(1_000)))
        let loan: AccountAnswer = log.take(5, want: 50)
        log.call([log.permit(30)], reserving: 1)
        for cost in [2, 3] as [Int64] {
            log.edit(.newWindow)
            log.take(cost)
        }
        log.endLoan(of: loan, unspent: 40)
        log.end(1, actual: 10)
        #expect(log.rows().map(\.used) == [25, 2, 3])
    }

    @Test func aWindowWithoutUsageDoesNotReplaceThePreviousOne() {
        let log = RateLog(rule(quota(100)))
        use([7, 0], in: log)
        log.edit(.newWindow)
        log.edit(.newWindow)
        #expect(log.page(.previous).keys.flatMap(\.usage).map { [$0.used, $0.end] } == [[7, date(1, 2)]])
    }

    // MARK: Random lives

    /// Whatever happens to a key, the rows of each period add up to what it has spent, and none overlap.
    @Test func everyTokenIsInExactlyOneRow() {
        for seed in FuzzRun("kept windows", usually: 20) {
            var random = SplitMix64(seed: UInt64(seed))
            let period: Period = random.pick([
                .calendar(.month), .calendar(.month), .duration(14 * day), .aligned(7 * day),
            ])
            let plans: [Plan] = [try! Plan(name: "pro", quotas: [quota(300, period)])]
            let log = RateLog(rule(quota(60, period), plans: plans).keeping(400, by: .day, notifyAt: [50, 100]))
            var (spent, credits): (Int64, Int64) = (0, 0)
            for step in 1...80 as ClosedRange<UInt64> {
                let cost = Int64(1 + random.below(30))
                switch random.below(12) {
                case 0, 1: log.wait(random.pick([second, hour, day, 11 * day, 40 * day, 75 * day]))
                case 2: log.edit(.plan(random.pick(["pro", nil])), .newWindow)
                case 3: log.edit(.until(random.pick([.windowEnd, .after(3 * day)]), then: random.pick(["pro", nil])))
                case 4: log.edit(.startDay(1 + random.below(31)), random.pick([.newWindow, .show]))
                case 5:
                    log.edit(.credit(cost))
                    credits += cost
                case 6 where log.call([log.permit(cost)], reserving: step)[0].admitted > 0:
                    for _ in 0..<random.below(3) {
                        log.edit(.newWindow)
                        spent += log.take(1).counted
                    }
                    log.end(step, actual: cost / 2)
                    spent += cost / 2
                case 7 where log.take(cost).admitted > 0:
                    #expect(log.edit(.refund(cost)) == .refunded(cost, isReplayed: false))
                default: spent += log.take(cost).counted
                }
            }
            let all: [WindowUsage] = log.rows()
            #expect(all.map(\.fromCredits).reduce(log.state?.terms.credits ?? 0, +) == credits, "seed \(seed)")
            for rows in [all.filter { $0.period.unit == .day }, all.filter { $0.period.unit != .day }] {
                #expect(rows.map(\.used).reduce(0, +) == spent, "seed \(seed)")
                #expect(zip(rows, rows.dropFirst()).allSatisfy { $0.end <= $1.start }, "seed \(seed)")
            }
        }
    }

    @Test(arguments: [0, 4] as [Int64]) func aResetLeavesTheEndedMonthOfALostPeriod(february: Int64) {
        let log = RateLog(rule(quota(100)))
        log.take(30)
        log.wait(until: date(2, 2))
        log.take(february)
        log.follow([rule(quota(100, .calendar(.day)))])
        log.edit(.reset)
        log.follow([rule(quota(100))])
        #expect(log.rows().map(\.used) == [30])
    }
}
