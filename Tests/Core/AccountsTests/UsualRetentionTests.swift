import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// How long rows stay under a rule without `keepWindows`.
struct UsualRetentionTests {
    @Test(arguments: [(.month, 400), (.week, 400), (.day, 40)] as [(CalendarUnit, Int64)])
    func aCustomersRowsStayForTheirInvoices(unit: CalendarUnit, days: Int64) {
        let log = RateLog(rule(quota(100, .calendar(unit))))
        log.take(7)
        let end: Int64 = log.rows()[0].end
        log.wait(until: end + days * day - hour)
        #expect(log.rows().map(\.used) == [7] && log.page(.since(end - 1)).missingUntil == nil)
        log.wait(2 * hour)
        #expect(log.rows().isEmpty && log.page(.since(end - 1)).missingUntil != nil)
    }

    /// The second call of each kind follows a precedent.
    @Test func visitorsGoEarlyAndOnlyAddressesCountAsMissing() {
        let log = RateLog(rule(quota(100, .calendar(.day))))
        func call(_ keys: String...) { for key in keys { log.ask(log.permit(1, key: key)) } }
        call("ann", "address:10.0.0.9", "bob", "address:10.0.0.8")
        log.wait(3 * day)
        #expect(log.page(.since(0)).missingUntil == nil)
        call("10.0.0.1", "eve", "2001:db8::/64")
        log.wait(3 * day)
        log.sweep()
        #expect(log.page(.since(0)).names.sorted() == ["ann", "bob", "eve"] && log.ledger.table.nameCount == 3)
        #expect(log.page(.since(0)).missingUntil != nil && log.page(.since(0), key: "ann").missingUntil == nil)
    }

    @Test func soDoTheKeysOfEnvoysDomainsUnlessTheyHaveAJournal() {
        let domain: Rule = rule(quota(100, .calendar(.day)), name: "envoy.web.user")
        #expect(AccountPolicy(domain).spans == [day])
        #expect(AccountPolicy(domain.journaling(.calendar(.day))).spans == [40 * day])
    }

    @Test func theSwitchKeepsTheRowsThatAreStillThere() {
        let log = RateLog(rule(quota(100)), format: 14)
        log.take(7)
        log.wait(until: date(1, 4))
        log.apply([.readClock])
        log.use(format: 15)
        log.wait(until: date(1, 12))
        #expect(log.rows().map(\.used) == [7] && log.page(.since(newYear)).missingUntil == nil)
    }
}
