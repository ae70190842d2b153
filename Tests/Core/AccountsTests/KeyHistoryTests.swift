import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct KeyHistoryTests {
    private let log = RateLog(rule(quota(100), plans: shopPlans))

    private var changes: [PastKeyChange] { log.ledger.table.pastChanges }

    private func change(_ items: [(key: String, action: KeyRequest.Action)]) {
        let items: [KeyRequest.Item] = items.map { KeyRequest.Item(key: Array($0.key.utf8), action: $0.action) }
        log.apply([.change(KeyRequest(rule: "api", items: items), by: .unknown)])
    }

    @Test func signUpsPushNoGiftOut() {
        log.edit(.credit(50), .grant(5))
        let signUp: AccountOperation = .change(KeyRequest(rule: "api", key: [1], action: .plan("pro")), by: .unknown)
        log.apply(Array(repeating: signUp, count: PastKeyChange.maximumCount))
        #expect(changes.count == PastKeyChange.maximumCount + 2)
        #expect(changes.suffix(2).map(\.action) == [.grant(5), .credit(50)])
    }

    @Test func eachGiftOfALargeRequestIsThere() {
        change((0..<16).map { ("\($0)", .plan("pro")) } + [("a", .credit(7)), ("b", .setCredits(8))])
        #expect(changes.map(\.action) == [.setCredits(8), .credit(7), .plan("pro")])
        #expect(changes.map(\.others) == [0, 0, 15])
    }

    @Test func erasingTheFirstKeyOfALargeRequestTakesOnlyItsName() {
        change((0..<20).map { ("\($0)", .plan("pro")) })
        log.edit(.erase, key: "0")
        #expect(changes.map(\.key) == [[], []] && changes[1].others == 19)
    }

    @Test(arguments: ["", "a"])
    func aKeyWithTheSameBeginningKeepsItsChanges(end: String) {
        let beginning = String(repeating: "x", count: PastKeyChange.maximumKeyBytes)
        change([(beginning + end, .credit(1)), (beginning + "b", .credit(2))])
        log.edit(.erase, key: beginning + end)
        #expect(changes.filter { !$0.key.isEmpty }.map(\.action) == [.credit(2)])
    }

    @Test func anErasureSaysWhatHasGone() {
        log.edit(.credit(30))
        for _ in 0..<3 {
            log.take(7)
            log.wait(31 * day)
        }
        log.edit(.erase)
        #expect(Set(changes.map(\.action)) == [.erase, .credit(-30), .credit(30)] && changes.allSatisfy(\.key.isEmpty))
        #expect(changes.first { $0.action == .erase }?.forgotten == [quota(21)])
    }
}
