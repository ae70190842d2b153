import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Work on more keys than one batch may take. A replica restarts from a snapshot in between.
struct ManyKeyTests {
    private let log = RateLog(rule(quota(100), plans: shopPlans), rule(quota(100), name: "web"))
    private let keys: [String] = (0..<Chores.changedAtOnce + 100).map { "key \($0)" }

    private func call(_ keys: [String], under rule: String = "api") {
        for first in stride(from: 0, to: keys.count, by: 1_100) {
            log.apply(keys[first...].prefix(1_100).map { .request(log.permit(1, rule: rule, key: $0)) })
        }
    }

    private func hasWork() -> Bool { log.ledger.table.hasWork(at: log.ledger.table.clock.time) }

    @Test func reservationsExpireInParts() {
        let part = Reserved.Part(account: log.ledger.account("k"), rule: 0, cost: 0)
        let last = UInt64(Holds.expiredAtOnce + 100)
        for ids in [1..<last / 2, last / 2..<last + 1] {
            log.apply(
                ids.map {
                    .call(LoggedCall([], reserving: Reserved(id: $0, life: second, caller: 9, cost: 0, parts: [part])))
                })
        }
        log.wait(5 * second)
        log.apply([])
        #expect(log.ledger.table.holds.count == 100 && hasWork())
        log.apply([])
        #expect(log.ledger.table.holds.count == 0 && !hasWork())
    }

    @Test(arguments: [false, true])
    func plansAreForgottenInPartsUnlessTheirRuleComesBack(comesBack: Bool) throws {
        var ledger = Ledger(rule(quota(100), plans: shopPlans))
        for part in [keys.prefix(1_100), keys.dropFirst(1_100)] {
            let items = part.map { KeyRequest.Item(key: Array($0.utf8), action: .plan("pro")) }
            _ = ledger.apply(.change(KeyRequest(rule: "api", items: items), by: .unknown))
        }
        ledger.follow([])
        ledger.table.forgetPlans(ofRules: ["api"])
        let left: Int = ledger.table.counts.plans
        try ledger.restart()
        if comesBack { ledger.follow([rule(quota(100), plans: shopPlans)]) }
        _ = ledger.apply(.readClock)
        let (plans, isDone): (Int, Bool) = (ledger.table.counts.plans, ledger.table.chores.isEmpty)
        #expect(left == 100 && plans == (comesBack ? 100 : 0) && isDone)
    }

    @Test(.slow) func allKeysGetTheirMonthBackAfterAWrongYear() {
        log.snapshotInterval = 3
        call(keys)
        log.leap(by: 365 * day)
        call(keys)
        log.leap(by: -365 * day)
        log.apply([.setClock])
        #expect(hasWork())
        log.apply([])
        #expect(!hasWork() && keys.allSatisfy { log.rows(key: $0).map(\.used) == [2] })
    }

    /// The second replica starts from a snapshot at times, and then has no steps left to follow.
    @Test func rowsFollowMoreStepsOfTheClockThanATableCounts() {
        log.snapshotInterval = 97
        log.take(7)
        log.change(.plan("pro"))
        log.take(5)
        for i in 0..<300 {
            log.leap(by: i % 2 == 0 ? 60 * second : -50 * second)
            log.apply([])
            log.apply([.setClock])
        }
        log.snapshotInterval = 1
        log.apply([])
        #expect(log.rows().map(\.used) == [7, 5])
    }

    @Test func onlyALargeRulesExportMeetsTheKeysOfOthers() {
        var cells = CustomerCells()
        func name(_ numbers: Range<UInt64>, under rule: UInt64, isKept: Bool = true) {
            for i in numbers {
                let name = AccountName(key: KeyBytes([1]), rule: rule, plan: .none)
                cells.setName(of: BucketID(high: i &* 0x9e37_79b9_7f4a_7c15, low: rule), to: isKept ? name : nil)
            }
        }
        func scan(_ rule: UInt64) -> [Int] {
            var (found, skipped): ([BucketID], Int) = ([], 0)
            _ = cells.scanNames(of: rule, after: nil) { _ in
                skipped += 1
                return true
            } _: { id, _ in
                found.append(id)
                return true
            }
            #expect(found == found.sorted())
            return [found.count, skipped]
        }
        let most = UInt64(SmallRules.maximumKeys)
        name(0..<10, under: 1)
        name(0..<8, under: 1, isKept: false)
        name(10..<13, under: 1)
        name(0..<most, under: 2)
        #expect([1, 2, 3].map(scan) == [[5, 0], [8_192, 0], [0, 0]])
        name(most..<most + 1, under: 2)
        #expect([1, 2].map(scan) == [[5, 0], [8_193, 5]])
    }
}
