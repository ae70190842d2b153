import Testing

@testable import MillraceLimiterModel

/// The witness gets made-up answers, one a second. Each test has the last right answer and the first wrong one.
final class WitnessTests {
    private var witness = Witness(precision: 0.1)
    private var time = Double(february20)

    @discardableResult
    private func see(_ call: Model.Call, _ edit: (inout Model.Answer) -> Void = { _ in }) -> String? {
        var answer = Model.Answer(.ok)
        edit(&answer)
        time += 1
        return witness.see([Histories.Concurrent(call, answer: answer, metFault: false)], at: time)
    }

    private func permit(_ cost: Int) -> Model.Permit { Model.Permit("r", "k", cost: cost) }

    @discardableResult
    private func take(_ cost: Int, dueIn: Double = 0) -> String? { see(.acquire([permit(cost)])) { $0.dueIn = dueIn } }

    private func change(_ change: Model.Change, returning tokens: Int = 0) {
        #expect(see(.key(rule: "r", key: "k", change)) { $0.settled = Model.Settled(returned: tokens) } == nil)
    }

    @discardableResult
    private func look(used: Int, credits: Int = 0) -> String? {
        let quota = Model.State.Quota(limit: 0, used: used, previousUsed: 0, end: Double(february20) + day)
        var state = Model.State(plan: nil, blockedUntil: nil, rateRemaining: nil, quotas: [quota])
        state.credits = credits
        return see(.key(rule: "r", key: "k", .look)) { $0.state = state }
    }

    private func export(used: Int, fromCredits: Int = 0, overage: Int) -> String? {
        let row = Model.PastUsage.Row(
            end: time + day, used: used, fromCredits: fromCredits, overage: overage, plan: nil)
        return see(.pastUsage(rule: "r", key: "k", per: .calendar(.month), seconds: day)) {
            $0.past = Model.PastUsage(rows: [row], missingUntil: nil)
        }
    }

    @Test func anUndoFreesLaterOverageSoItsOwnQuotaHasStillPaid() {
        see(.put(Model.Rule("r", quotas: monthly(20))))
        look(used: 0)
        see(.once(id: "a", .acquire([permit(20)]), attempt: "first"))
        var lowered = Model.Rule("r", quotas: monthly(5))
        lowered.overage = 25
        see(.put(lowered))
        take(20)
        see(.undo(id: "a", .acquire([permit(20)]), attempt: "first")) { $0.undo = .undone }
        #expect(take(25) == nil && take(1) != nil)
    }

    @Test func aRowsOverageIsWhatItsQuotaAndCreditsLeaveUnpaid() {
        see(.put(Model.Rule("r", quotas: monthly(10))))
        see(.charge(permit(25)))
        #expect(export(used: 25, fromCredits: 5, overage: 10) == nil)
        #expect(export(used: 25, fromCredits: 5, overage: 9) != nil)
        #expect(export(used: 25, fromCredits: 5, overage: 11) != nil)
    }

    @Test func aLimitThatComesBackBringsItsOverageBack() {
        func set(quota limit: Int, showing overage: Int) -> String? {
            let quota = Model.State.Quota(
                limit: limit, used: 45, previousUsed: 0, end: Double(february20) + day, reserved: 0, overage: overage)
            return see(.key(rule: "r", key: "k", .quota(monthly(limit)[0]))) {
                $0.state = Model.State(plan: nil, blockedUntil: nil, rateRemaining: nil, quotas: [quota])
            }
        }
        see(.put(Model.Rule("r", quotas: monthly(10))))
        #expect(set(quota: 30, showing: 15) == nil && set(quota: 50, showing: 0) == nil)
        #expect(set(quota: 30, showing: 15) == nil)
        #expect(set(quota: 30, showing: 0) != nil)
    }

    /// One token takes 100 seconds, and 125 or 1 under the plans.
    private func putRate(at home: Home = .log) {
        let plans = ["slow": 125, "fast": 1].mapValues { Model.Plan(rate: Model.Rate(1, per: $0, burst: 10)) }
        see(.put(Model.Rule("r", rate: Model.Rate(1, per: 100, burst: 10), plans: plans).counted(by: home)))
    }

    private func putQuota() {
        see(.put(Model.Rule("r", quotas: monthly(100), plans: ["small": Model.Plan(quotas: monthly(60))])))
        look(used: 0)
    }

    @Test(arguments: [(1_000, true), (990, false)])
    func creditsPayOnlyForWhatTheQuotaCannot(credits: Int, isRight: Bool) {
        func look(used: Int, credits: Int) -> String? {
            let quota = Model.State.Quota(
                limit: 100, used: used, previousUsed: 0, end: Double(february20) + day, reserved: 0)
            var state = Model.State(plan: nil, blockedUntil: nil, rateRemaining: nil, quotas: [quota])
            state.credits = credits
            return see(.key(rule: "r", key: "k", .look)) { $0.state = state }
        }
        putQuota()
        change(.credit(1_000))
        #expect(look(used: 0, credits: 1_000) == nil)
        for id in 1...3 { see(.reserve(id: id, permit(50))) }
        for id in 1...3 { see(.commit(id: id, actual: 10)) }
        #expect((look(used: 30, credits: credits) == nil) == isRight)
    }

    @Test(arguments: [(0, true), (150, false)])
    func creditsThatWereTakenBackDoNotReturn(credits: Int, isRight: Bool) {
        putQuota()
        change(.credit(500))
        see(.reserve(id: 1, permit(300)))
        change(.credit(-500))
        see(.commit(id: 1, actual: 150))
        #expect((look(used: 150, credits: credits) == nil) == isRight)
    }

    @Test(arguments: [(2_000, true), (1_000, false)])
    func aCancelledReservationMakesNoRoomBesideATurn(dueIn: Double, isRight: Bool) {
        putRate()
        see(.reserve(id: 1, permit(10)))
        take(10, dueIn: 1_000)
        change(.plan("slow"))
        see(.commit(id: 1, actual: 0))
        #expect((take(10, dueIn: dueIn) == nil) == isRight)
    }

    @Test(arguments: [10, 0], Home.allCases)
    func aFasterRateMakesNoRoomBesideATurn(dueIn: Double, home: Home) {
        putRate(at: home)
        take(10)
        take(10, dueIn: 1_000)
        change(.plan("fast"))
        time += 998
        #expect((take(10, dueIn: dueIn) == nil) == (dueIn == 10))
    }

    @Test(arguments: [7, 8]) func aReservationCountsWhatItHasUsed(cost: Int) {
        putRate()
        see(.reserve(id: 1, permit(10)))
        see(.commit(id: 1, actual: 3))
        #expect((take(cost) == nil) == (cost == 7))
    }

    @Test(arguments: [(1, true), (100, false)])
    func aReturnPutsTheRateThatItBringsInForce(seconds: Int, isRight: Bool) {
        let slow = Model.Rate(1, per: 100, burst: 10)
        see(.throttle(key: "k", slow, cost: 10))
        see(.throttle(key: "k", Model.Rate(10, per: seconds, burst: 10), cost: -2))
        #expect((see(.throttle(key: "k", slow, cost: 5)) == nil) == isRight)
    }

    @Test(arguments: [15, 16]) func aQuotaCountsWhatAnEarlierPlanHasAdmitted(cost: Int) {
        putQuota()
        take(50)
        change(.plan("small"))
        change(.credit(5))
        #expect((take(cost) == nil) == (cost == 15))
    }

    @Test(arguments: [30, 0]) func aRefundLeavesATurnAlone(used: Int) {
        putQuota()
        take(50)
        take(40, dueIn: 100)
        let asked = time
        change(.refund(90), returning: used == 30 ? 50 : 90)
        see(.charge(permit(30)))
        witness.gaveUpTurn(of: permit(40), asked: asked, dueIn: 100)
        #expect((look(used: used) == nil) == (used == 30))
    }

    @Test(arguments: [100, 200]) func creditsComeBackOnce(balance: Int) {
        putQuota()
        change(.credit(100))
        take(100)
        take(100, dueIn: 100)
        let asked = time
        change(.refund(100), returning: 100)
        change(.reset)
        witness.gaveUpTurn(of: permit(100), asked: asked, dueIn: 100)
        #expect((look(used: 0, credits: balance) == nil) == (balance == 100))
    }

    @Test(arguments: [20, 21]) func tokensBeyondTheQuotaArePaidFor(balance: Int) {
        putQuota()
        change(.credit(30))
        take(110)
        #expect((look(used: 110, credits: balance) == nil) == (balance == 20))
    }

    @Test(arguments: [25, 24]) func creditsDoNotVanish(balance: Int) {
        putQuota()
        change(.credit(30))
        take(5)
        #expect((look(used: 5, credits: balance) == nil) == (balance == 25))
    }
}
