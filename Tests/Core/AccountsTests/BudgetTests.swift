import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Customers under "api" beside a flood under "web", with a node that proposes by the budget.
final class BudgetTests {
    private let room = AccountBudget.Amounts(places: 200, ids: 160, buckets: 180)
    private let log: RateLog
    private var batcher = AccountBatcher(process: Ledger.process)

    init() {
        log = RateLog(
            rule(quota(100), plans: shopPlans).keeping(12), rule(quota(100, .calendar(.day)), name: "web"),
            rule(rate(), name: "rate"), rule(rate(), name: "other"))
        log.snapshotInterval = 256
    }

    /// Makes a call through the batcher, and returns why it has not passed; nil if it has.
    private func refusal(of key: String, under rule: String = "api", id: String? = nil)
        -> CallResult?
    {
        var request: AccountRequest = log.permit(1, rule: rule, key: key)
        request.id = id.flatMap { log.ledger.named(1, id: $0).id }
        let answer: AccountAnswer = propose(.request(request)).answer
        return answer.admitted == 1 ? nil : answer.result
    }

    private func propose(_ operation: AccountOperation) -> AccountOutcome {
        let (context, now) = (AccountBatcher.Context(room: room, drift: .standard, isCurrent: false), ClockTime(ns: 0))
        _ = batcher.submit(operation, for: .nobody, table: log.ledger.table, context: context, now: now)
        let batch: AccountBatch = batcher.flush(applied: 0, now: now, isTick: true)[0]
        let outcomes: [AccountOutcome] = log.apply(batch.operations)
        _ = batcher.applied(batch.number, outcomes: outcomes, clock: log.ledger.table.clock, now: now)
        return outcomes[0]
    }

    /// Returns how many of 220 new keys have passed.
    private func flood(_ rule: String) -> Int {
        (0..<220).count { refusal(of: "visitor \($0)", under: rule) == nil }
    }

    /// Takes twice the room, as the growth of known keys can.
    private func overfill() { log.apply((0..<400).map { .request(log.permit(1, rule: "web", key: "old \($0)")) }) }

    @Test func aFloodDeletesNoUsage() {
        for month in 1...3 {
            log.wait(until: date(10, month))
            log.take(Int64(month))
        }
        #expect((170...180).contains(flood("web")))
        let operations: [AccountOperation] = log.ledger.table.makingRoom(in: room)
        #expect(operations.isEmpty && log.rows().map(\.used) == [1, 2, 3])
        #expect(refusal(of: "new") == nil)
    }

    @Test func everyKindOfKnownCustomerIsServedBeyondTheBudget() {
        log.take(7)
        log.edit(.plan("pro"), key: "planned")
        log.edit(.credit(5), key: "prepaid")
        log.wait(until: date(10, 3))
        overfill()
        let refusals = ["k", "planned", "prepaid", "new"].map { refusal(of: $0, id: "call") }
        #expect(refusals == [nil, nil, nil, .refused(by: .room)])
        #expect(log.rows().map(\.used) == [7, 1])
    }

    @Test func aKnownCustomerGetsASecondQuotaBeyondTheBudget() {
        log.take(7)
        log.follow([rule(quota(100), quota(10, .calendar(.day)))] + log.ledger.rules.dropFirst())
        overfill()
        #expect(refusal(of: "k") == nil)
    }

    @Test(arguments: [KeyRequest.Action.credit(5), .grant(5), .plan("pro"), .refund(1), .block(hour)])
    func aKnownCustomersChangeNeedsNoRoom(action: KeyRequest.Action) {
        log.take(7)
        overfill()
        let budget: AccountBudget = log.ledger.table.budget(of: room)
        let fits: [Bool] = ["k", "new"].map { key in
            let request = KeyRequest(rule: "api", key: Array(key.utf8), action: action)
            return budget.hasPlaces(log.ledger.table.places(forNewKeysOf: request), forOneKey: true)
        }
        #expect(fits == [true, action == .refund(1)] && budget.hasIDForChange)
    }

    @Test func bucketsAndCustomersTakeNoneOfEachOthersRoom() {
        #expect(flood("rate") == 160)
        #expect(refusal(of: "new", under: "other") == nil)
        #expect((170...180).contains(flood("web")))
        overfill()
        #expect(refusal(of: "newer", under: "other") == nil)
    }

    @Test func aFloodOfIdsLeavesRoomForOtherRulesAndForPurchases() {
        let passed: Int = (0..<200).count { refusal(of: "visitor \($0 % 4)", under: "web", id: "\($0)") == nil }
        #expect(passed == 160 && batcher.refusedIDs == 40)
        #expect((0..<16).allSatisfy { refusal(of: "k", id: "\($0)") == nil })
        let budget: AccountBudget = log.ledger.table.budget(of: room)
        #expect(budget.hasIDForChange && budget.isShortOfIDs)
    }

    @Test func grantsLeaveHalfOfTheIdsToCalls() {
        func shortage(_ action: KeyRequest.Action, id: String, recent: Int = 80) -> String? {
            var request = KeyRequest(rule: "api", key: Array("k".utf8), action: action)
            request.idempotencyKey = IdempotencyKey(id)
            return log.ledger.table.shortage(
                forIDOf: request, in: log.ledger.table.budget(of: room), recentGrants: recent)
        }
        var warnedAt: Int?
        for i in 0..<300 where shortage(.credit(1), id: "\(i)") == nil {
            log.edit(.credit(1), id: "\(i)")
            if log.ledger.table.areIDsNearlyFull(in: log.ledger.table.budget(of: room)) { warnedAt = warnedAt ?? i }
        }
        #expect(log.credits == 80 && warnedAt == 60)
        #expect(shortage(.credit(1), id: "0") == nil && shortage(.plan("pro"), id: "upgrade") == nil)
        #expect(shortage(.credit(1), id: "of a quiet rule", recent: 3) == nil)
        #expect((0..<80).allSatisfy { refusal(of: "k", id: "call \($0)") == nil })
    }

    @Test func twoBusyRulesLeaveIdsToAQuietOne() {
        let budget = AccountBudget(room: .init(ids: 8_192), used: .init(ids: 9_216))
        #expect([0, 31, 32, 250].map { budget.hasID(besides: $0) } == [true, true, false, false])
    }

    @Test func finishedWorkIsBilledWhileItsRuleGetsNoIds() {
        log.stream(50, as: 1)
        #expect((0..<200).count { refusal(of: "visitor \($0 % 4)", id: "\($0)") == nil } == 160)
        let commit = AccountOperation.end(reservation: 1, actual: .all(5), id: log.ledger.named(5, id: "commit").id)
        let ids: Int = log.ledger.table.used.ids
        for _ in 0..<2 { _ = propose(commit) }
        #expect(log.rows().map(\.used) == [5] && log.ledger.table.used.ids == ids)
        var rest: AccountRequest = log.permit(7)
        (rest.purpose, rest.id) = (.charge, log.ledger.named(7, id: "rest").id)
        #expect([propose(.request(rest)), propose(.request(rest))].map(\.answer.counted) == [7, 0])
    }

    @Test func aRulesIdsCountForFiveToTenMinutes() {
        var recent = RecentIDs()
        let time = { (seconds: Int64) in ClockTime(ns: seconds * second) }
        recent.add(3, to: 1, at: time(299))
        recent.add(4, to: 1, at: time(300))
        #expect([599, 600, 899, 900].map { recent.count(of: 1, at: time($0)) } == [7, 4, 4, 0])
        #expect(recent.count(of: 2, at: time(300)) == 0)
    }
}
