import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Calls for several permits. "api" has a rate and a quota, and "small" a burst of 10.
struct WholeCallTests {
    private let log = RateLog(rule(rate(), quota(1_000)), rule(rate(burst: 10), name: "small"))

    /// What "api" has used of its rate and its quota, and "small" of its rate.
    private var usage: [Int64] { [log.used(), log.billed(), log.used(rule: "small")] }

    @Test(arguments: [false, true]) func itCountsWholeOrNotAtAll(isReversed: Bool) {
        let permits: [AccountRequest] = [log.permit(30), log.permit(6, rule: "small")]
        for _ in 0..<2 { log.call(isReversed ? permits.reversed() : permits) }
        #expect(usage == [30, 30, 6])
        #expect(log.call(permits).map(\.admitted) == [1, 0])
    }

    @Test func thePermitsOfOneKeyAddUp() {
        log.call([log.permit(60), log.permit(41)])
        #expect(usage == [0, 0, 0])
        log.call([log.permit(60), log.permit(40)])
        #expect(usage == [100, 100, 0])
    }

    @Test func eachOfManyEqualPermitsIsJudgedOnTopOfThoseBefore() {
        let log = RateLog(rule(rate(burst: 1_000), quota(100)))
        let answers: [AccountAnswer] = log.call(Array(repeating: log.permit(1), count: JointCall.maximumPermits))
        #expect(answers.map { $0.result == .refused(by: .quota) } == (0..<256).map { $0 >= 100 })
        #expect(answers.dropFirst(100).map(\.earlier) == Array(100..<256))
        #expect([log.used(), log.billed()] == [0, 0])
    }

    @Test func itPassesWithoutAnOptionalPermit() {
        for _ in 0..<2 { log.call([log.permit(30), log.permit(6, rule: "small", need: .optional)]) }
        #expect(usage == [60, 60, 6])
        log.call([log.permit(41), log.permit(1, rule: "small", need: .optional)])
        #expect(usage == [60, 60, 6])
    }

    @Test func itNeedsOneOfItsAlternatives() {
        let permits: [AccountRequest] = [
            log.permit(1), log.permit(6, rule: "small", need: .alternative),
            log.permit(5, rule: "small", key: "spare", need: .alternative),
        ]
        for _ in 0..<3 { log.call(permits) }
        #expect(usage + [log.used(rule: "small", key: "spare")] == [2, 2, 6, 10])
    }

    @Test func aRefusedCallKeepsItsCredits() {
        let log = RateLog(rule(rate(), quota(10)), rule(rate(burst: 10), name: "small"))
        log.change(.credit(5))
        log.call([log.permit(15), log.permit(11, rule: "small")])
        #expect(log.takeAll() == 15)
    }

    @Test func onlyThePermitThatIsOverItsLimitBlocksItsKey() {
        let log = RateLog(rule(rate(), blockFor: hour), rule(rate(burst: 10), blockFor: hour, name: "small"))
        let permits: [AccountRequest] = [log.permit(30), log.permit(6, rule: "small")]
        log.call(permits)
        #expect(log.call(permits).map { $0.blockedUntil > 0 } == [false, true])
        #expect(log.takeAll() == 70)
    }

    @Test func itsIdIsKeptOnlyIfItPasses() {
        let permits: [AccountRequest] = [log.permit(30), log.permit(6, rule: "small")]
        log.call(permits, id: "a")
        #expect(log.call(permits, id: "a").map(\.result) == [.replayed, .replayed])
        #expect(log.call(permits, id: "b").map(\.admitted) == [1, 0])
        log.wait(second)
        log.call(permits, id: "b")
        #expect(usage == [50, 60, 6])
    }

    @Test func aReservationReturnsItsRestToEveryLimit() {
        log.call([log.permit(8), log.permit(8, rule: "small")], reserving: 7)
        log.call([log.permit(8), log.permit(8, rule: "small")], reserving: 8)
        for id in [8, 7] as [UInt64] { log.end(id, actual: 3) }
        #expect(usage == [3, 3, 3])
    }

    @Test func eachPermitOfAReservationCanHaveItsOwnActualCost() {
        log.call([log.permit(20), log.permit(8, rule: "small"), log.permit(30)], reserving: 7)
        #expect(log.apply([.end(reservation: 7, actual: .each([1, 2]))]) == [.notEnded(.wrongLength(permits: 3))])
        #expect(usage == [50, 50, 8])
        log.apply([.end(reservation: 7, actual: .each([1, 2, 40]))])
        #expect(usage == [31, 31, 2])
    }

    @Test func aChargeCountsWholeAndOnlyTheDebtOfARateIsCapped() {
        // "small" can pay 10 tokens, and owe 36,000.
        var permits: [AccountRequest] = [log.permit(2_000), log.permit(20_000, rule: "small")]
        for i in permits.indices { permits[i].purpose = .charge }
        #expect([log.call(permits), log.call(permits)].map { $0.map(\.admitted) } == [[1, 1], [1, 1]])
        #expect(usage == [4_000, 4_000, 36_010])
    }

    @Test func aRefusedOptionalPermitGetsNoRest() {
        log.ask(log.permit(10, rule: "small"))
        log.call([log.permit(8), log.permit(8, rule: "small", need: .optional)], reserving: 7)
        log.end(7, actual: 0)
        #expect(usage == [0, 0, 10])
    }

    @Test func aPermitWithoutARuleStopsItsCall() {
        #expect(
            log.call([log.permit(1), log.permit(1, rule: "gone")]).map(\.result) == [
                .undecided(.starting), .undecided(.starting),
            ])
        #expect(usage == [0, 0, 0])
    }
}
