import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Ten tokens a second, and a burst of 100, unless it says otherwise.
func rate(_ tokens: Int64 = 10, burst: Int64 = 100) -> Limit { try! Limit(tokens: tokens, per: second, burst: burst) }

func rule(_ limit: Limit, _ quotas: Quota..., plans: [Plan] = [], blockFor: Int64? = nil, name: String = "api") -> Rule
{
    try! Rule(name: name, limit: limit).with(quotas: quotas, plans: plans, blockFor: blockFor)
}

/// A log whose rules have moved to it. A second replica applies each batch from a snapshot, and must agree.
final class RateLog {
    var ledger = Ledger()
    private var replica = Ledger()
    /// Only every so many batches begin and end with a snapshot, because those are slow.
    var snapshotInterval: UInt64 = 1

    init(_ rules: Rule..., format: Int = 16) {
        use(format: format)
        follow(rules)
    }

    func follow(_ rules: [Rule]) {
        forEachReplica { ledger in
            ledger.follow(rules)
            for rule in rules {
                let hash: UInt64 = ledger.table.hash(ofRule: rule.name)
                ledger.table.homes.move(hash, for: .rule, at: 1, isNew: true)
            }
            ledger.table.noteChange(ofRules: rules.map(\.name))
        }
        apply([])
    }

    private func forEachReplica(_ body: (inout Ledger) -> Void) {
        body(&ledger)
        body(&replica)
    }

    func use(format: Int) { forEachReplica { $0.use(format: format) } }

    /// Gives the journal's outbox this size in bytes. Snapshots do not have it.
    func limitOutbox(to bytes: Int) { forEachReplica { $0.table.journal.capacity = bytes } }

    func wait(_ time: Int64) { forEachReplica { $0.wait(time) } }

    /// Sets the wall clocks ahead or back, while no real time passes.
    func leap(by time: Int64) { forEachReplica { $0.wall += time } }

    @discardableResult
    func apply(_ operations: [AccountOperation]) -> [AccountOutcome] {
        let batch = AccountBatch(
            proposer: Ledger.process, number: ledger.index + 1, after: ledger.index, operations: operations)
        let isChecked: Bool = ledger.writesSnapshots && batch.number % snapshotInterval == 0
        do { if isChecked { try replica.restart() } } catch { Issue.record(error) }
        let (outcomes, others) = (ledger.apply(batch)!, replica.apply(batch)!)
        let haveSameBytes: Bool = isChecked ? ledger.bytes == replica.bytes : true
        #expect(outcomes == others && haveSameBytes, "the replicas differ after entry \(batch.number)")
        return outcomes
    }

    // MARK: Calls

    func permit(
        _ cost: Int64, rule: String = "api", key: String = "k", plan: String? = nil, need: JointCall.Need = .required
    ) -> AccountRequest {
        var request = AccountRequest(
            account: ledger.account(key, rule: rule), limits: ledger.limits(rule: rule, plan: plan), cost: cost,
            count: 1)
        (request.key, request.terms) = (KeyBytes(Array(key.utf8)), CallTerms(range: RangeID(0)))
        request.terms!.need = need
        return request
    }

    @discardableResult
    func ask(_ request: AccountRequest) -> AccountAnswer { apply([.request(request)])[0].answer }

    @discardableResult
    func take(_ cost: Int64, plan: String? = nil, want: Int64 = 0, within wait: Int64 = 0) -> AccountAnswer {
        var request: AccountRequest = permit(cost, plan: plan)
        (request.want, request.terms!.maximumWait) = (want, wait)
        return ask(request)
    }

    /// Asks for tokens one by one until they are refused, and returns how many have passed.
    func takeAll(plan: String? = nil) -> UInt32 {
        var request: AccountRequest = permit(1, plan: plan)
        request.count = AccountRequest.maximumCount
        return ask(request).admitted
    }

    /// Returns the answers to the permits.
    @discardableResult
    func call(_ permits: [AccountRequest], reserving id: UInt64? = nil, id key: String? = nil) -> [AccountAnswer] {
        var call = LoggedCall(permits)
        for i in permits.indices { call.permits[i].id = key.flatMap { ledger.named(1, id: $0).id } }
        if let id {
            let parts: [Reserved.Part] = permits.map { permit in
                var part = Reserved.Part(account: permit.account, rule: permit.limits.rule!, cost: permit.cost)
                part.limits = permit.limits
                return part
            }
            let cost: Int64 = permits.map(\.cost).max()!
            call.reservation = Reserved(id: id, life: hour, caller: 0, cost: cost, parts: parts)
        }
        return apply([.call(call)])[0].answers
    }

    func end(_ reservation: UInt64, actual: Int64) { apply([.end(reservation: reservation, actual: .all(actual))]) }

    func endLoan(of answer: AccountAnswer, unspent: Int64) {
        apply([.putBack(AccountReturn(unspent, of: ledger.account("k"), ledger.limits(), countedBy: answer))])
    }

    func giveUp(_ answer: AccountAnswer) { apply([.giveUp(turn(of: answer))]) }

    func turn(of answer: AccountAnswer) -> GivenUpTurn {
        let (account, cost): (BucketID, Int64) = (ledger.account("k"), answer.counted)
        var part = Reserved.Part(account: account, rule: ledger.limits().rule!, cost: cost)
        part.rate = Reserved.Rate(bucket: account, range: RangeID(0), takenAt: .never, drainTime: 0)
        var turn = GivenUpTurn(nil, of: account, due: 0)
        turn.tokens = GivenUpTurn.Tokens(
            rate: Reserved(id: UInt64(answer.time), life: 0, caller: 0, cost: cost, parts: [part]),
            quotas: answer.windows.isEmpty ? nil : AccountReturn(cost, of: account, ledger.limits(), countedBy: answer))
        return turn
    }

    func change(_ action: KeyRequest.Action) {
        apply([.change(KeyRequest(rule: "api", key: Array("k".utf8), action: action), by: .unknown)])
    }

    // MARK: Looks

    /// The tokens that a key has used of its rate, with those that are lent.
    func used(rule: String = "api", key: String = "k", plan: String? = nil) -> Int64 {
        let rate: RateStanding = ask(permit(0, rule: rule, key: key, plan: plan)).rate!
        return rate.terms.tokens(in: rate.usage)
    }

    /// The same for its first quota.
    func billed(rule: String = "api") -> Int64 { ask(permit(0, rule: rule)).windows[0].used }
}

extension AccountOutcome {
    var answer: AccountAnswer { answers[0] }

    /// One for each permit.
    var answers: [AccountAnswer] {
        switch self {
        case .answer(let answer): [answer]
        case .call(let outcome): outcome.permits
        default: []
        }
    }
}

extension AccountAnswer {
    /// How long its request waits for its turn, in milliseconds; nil if it is refused.
    var wait: Int64? { admitted > 0 ? rate!.dueIn / 1_000_000 : nil }
}
