import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillracePlainKeys
import MillraceTables
import Synchronization

/// Whether each save checks the invariants of its account. Debug builds do, and the simulator switches it on.
private let checksAccounts = Atomic<Bool>(_isDebugAssertConfiguration())

/// Makes each later save of an account in this process check its invariants, also in a release build.
package func checkAccountsAlways() { checksAccounts.store(true, ordering: .relaxed) }

/// The ``AccountStore`` together with the time, the rules, the reservations, the notices and the journal. It loads an
/// ``Account`` with its setting. When it saves one, it carries out the account's effects, and writes its lines.
struct Books: Sendable {
    var now = Moment()
    var rules = Rulebook()
    var store = AccountStore()
    var holds = Holds()
    var expired = ExpiredReservations()
    var skippedEnds = SkippedEnds()
    var notices = NoticeLog()
    var journal = Journal()
    private let inPlace = InPlace()

    // MARK: Loading

    /// A key of the rule with this hash, or of none. It has the counters of the rule's periods, and `counters`.
    func load(_ id: BucketID, rule: UInt64?, counters: [BucketID] = [], at clock: ClusterClock? = nil) -> Account {
        var setting = Account.Setting()
        setting.semantics = now.semantics
        // As an argument, this expression would make the compiler copy the whole store.
        let clock: ClusterClock = clock ?? now.clock
        if let rule {
            (setting.rule, setting.policy, setting.home) = (rule, rules.policies[rule], rules.homes[rule])
            (setting.override, setting.outlivesErasure) = (rules.overrides[id], holds.outlivesErasure(of: id))
            if setting.policy?.journal != nil { setting.journalRoom = journal.room }
            if !rules.pastPeriods.former.isEmpty { setting.formerPeriods = rules.pastPeriods.former[rule] ?? [] }
        }
        if !rules.homes.moving.isEmpty { setting.awaitedOwnLimits = rules.homes[RuleHomes.ownLimits]?.awaited ?? 0 }
        setting.keepsPledges = store.pledges.hasRoom
        (setting.keepsLoans, setting.keepsWaitingCalls) = (store.loans.hasRoom, store.waitingCalls.hasRoom)
        return store.load(id, in: setting, counters: counters, at: clock)
    }

    /// A key as it is needed under these limits.
    func load(_ id: BucketID, under limits: AccountLimits, at clock: ClusterClock? = nil) -> Account {
        load(id, rule: limits.rule, counters: limits.counters(of: id), at: clock)
    }

    /// A key under the rule that its name has; nil if it has no name.
    func load(named id: BucketID) -> Account? {
        store.keys.name(of: id, at: now.clock).map { load(id, rule: $0.rule) }
    }

    /// The accounts of a call, each once. `places` has the index of each key's account.
    ///
    /// Make the list before the call. The compiler would copy all the books to evaluate such an argument.
    func load(_ keys: [(id: BucketID, rule: UInt64?, counters: [BucketID])]) -> (accounts: [Account], places: CallKeys)
    {
        let places = CallKeys(ofPermits: keys.count) { keys[$0].id }
        let accounts: [Account] = (0..<places.different).map { place in
            let same = places.permits(of: place).lazy.map { keys[$0] }
            return load(same[0].id, rule: same.compactMap(\.rule).first, counters: Array(same.flatMap(\.counters)))
        }
        return (accounts, places)
    }

    /// Tells a key what its reservations hold.
    func noteHolds(of account: inout Account) {
        guard holds.hasAny(of: account.id) else { return }
        account.noteHolds(at: now, credits: holds.credits(of: account.id), holds.held(in:since:))
        if account.terms != nil || account.splits != nil { account.holds = holds.held(in: account) }
    }

    /// A reservation that can be committed: an open one, or one that has lately expired.
    func reservation(_ id: UInt64) -> Reserved? { holds[id] ?? expired[id]?.reserved }

    /// Call it before a loan, a turn or a `giveBack` returns tokens, so that they free none that reservations hold.
    func protectHolds(of account: inout Account) { if !now.semantics.returnsHeldTokens { noteHolds(of: &account) } }

    // MARK: Saving

    /// `cause` is needed only under a rule with a journal.
    mutating func save(_ account: Account, as cause: @autoclosure () -> Journal.Cause = Journal.Cause(.set)) {
        let old: Account? = checksAccounts.load(ordering: .relaxed) ? reloaded(account, isBefore: true) : nil
        if account.policy?.journal != nil { addLines(of: account, cause()) }
        store.save(account, at: now.clock)
        for effect in account.effects {
            switch effect {
            case .notice(let notice): notices.add(notice)
            case .keepBriefly(let end): keepBriefly(account.setting.rule, until: end)
            case .changeHolds(let change):
                holds.update(of: account.id) { [id = account.id] in $0.apply(change, to: id) }
                if case .endWindows = change { expired.apply(change, to: account.id) }
            case .shareBill, .namePlan: break
            }
        }
        if let old { check(account, since: old) }
    }

    /// See ``Account/Effect/keepBriefly(until:)``.
    mutating func keepBriefly(_ rule: UInt64, until end: Int64) {
        rules.briefUntil[rule] = max(end, rules.briefUntil[rule] ?? 0)
    }

    /// Lets a short way write a key into the tables, and then checks it as ``save(_:as:)`` does. The short way
    /// means to spend `credits` of the key's balance.
    @inline(__always)
    mutating func checking(_ id: BucketID, rule: UInt64?, credits: Int64, _ write: (inout Books) -> Void) {
        guard checksAccounts.load(ordering: .relaxed) else { return write(&self) }
        let old: Account = reloaded(load(id, rule: rule), isBefore: true)
        var expected: Account = old
        expected.addCredits(-credits)
        write(&self)
        check(expected, since: old)
    }

    /// The named keys, for ``check(since:)`` after a step of the clock. None in a release build.
    ///
    /// It leaves out those with a reservation that has outlasted a whole window: see the proof's known limits.
    func accountsToCheck() -> [Account] {
        guard checksAccounts.load(ordering: .relaxed) else { return [] }
        return store.keys.customers.cells.ids.compactMap { load(named: $0).map { reloaded($0) } }.filter { account in
            !account.tallies.contains { tally in
                guard let counter = tally.counter else { return false }
                return holds.hasAny(in: tally.id, before: counter.start.moved(by: counter.start - counter.end))
            }
        }
    }

    func check(since accounts: [Account]) { for old in accounts { check(old, since: old) } }

    private func check(_ account: Account, since old: Account) {
        guard let fault = account.brokenInvariant(saved: reloaded(account), since: old, at: now) else { return }
        preconditionFailure("the account \(account.id) is broken: \(fault)")
    }

    /// Explains how a key differs from what the store has. An erasure has a line of its own.
    mutating func addLines(of account: Account, _ cause: Journal.Cause) {
        guard let policy = account.policy, let period = policy.journal, cause.kind != .erase else { return }
        journal.add(
            account, since: store.load(account.id, in: account.setting, counters: [], at: clock), in: period,
            under: policy, cause,
            lostPlans: store.details.planNames, at: now)
    }

    /// A call keeps its reservation before it saves its keys. That does not count for what a key `isBefore`.
    private func reloaded(_ account: Account, isBefore: Bool = false) -> Account {
        var stored: Account = store.load(
            account.id, in: account.setting, counters: account.tallies.map(\.id), at: now.clock)
        guard holds.hasAny(of: account.id) else { return stored }
        stored.noteHolds(at: now, credits: holds.credits(of: account.id)) { counter, start in
            let (all, new): (Held, Held) = (
                holds.held(in: counter, since: start), holds.held(in: counter, since: max(start, now.time))
            )
            return isBefore ? (all.tokens - new.tokens, all.credits - new.credits) : all
        }
        return stored
    }

    /// Loads a key, changes it, and saves it.
    mutating func update<Result>(
        _ id: BucketID, rule: UInt64?, counters: [BucketID] = [], _ change: (inout Account, Moment) -> Result
    ) -> Result {
        var account: Account = load(id, rule: rule, counters: counters)
        defer { save(account) }
        return change(&account, now)
    }

    // MARK: Notices

    /// Adds the notices that a key is due to its effects. It is `mutating` only so that callers do not copy the books.
    mutating func notify(_ account: inout Account, spending tokens: Int64 = 0) {
        guard account.policy?.bookkeeping.hasNotices == true else { return }
        noteHolds(of: &account)
        Notifier.notify(&account, spending: tokens, at: now)
    }

    /// Gives a key the notices that it is due.
    mutating func notify(_ id: BucketID, spending tokens: Int64 = 0) {
        guard rules.hasNotices, var account = load(named: id) else { return }
        notify(&account, spending: tokens)
        save(account)
    }

    /// Gives the keys of a reservation that has just ended the notices that they are due.
    mutating func notify(ofEnd reserved: Reserved, actual: ActualCosts) {
        let parts: [Reserved.Part] = reserved.parts
        for (i, part) in parts.enumerated() where !parts[..<i].contains(where: { $0.account == part.account }) {
            let own = parts.indices.lazy.filter { parts[$0].account == part.account }
            notify(part.account, spending: own.reduce(Amount.zero) { $0 + min(actual[$1], parts[$1].cost) }.value)
        }
    }

    /// Adds the notices that a ruling's refusal causes to a key's effects.
    func notify(
        _ account: inout Account, of ruling: borrowing Ruling, on request: borrowing AccountRequest, at now: Moment
    ) {
        guard ruling.answer.result == .refused(by: .quota), account.policy?.notifiesOfRefusals == true,
            case .rule = request.limits,
            request.terms?.need != .optional, request.cost > 0, !now.semantics.notifiesOnlyOnce
        else { return }
        if holds.hasAny(of: account.id) {
            account.noteHolds(at: now, credits: holds.credits(of: account.id), holds.held(in:since:))
        }
        Notifier.notify(&account, of: ruling, cost: request.cost + ruling.answer.earlier, at: now)
    }
}

extension Books: CallerWindows {
    var clock: ClusterClock { now.clock }

    func window(_ id: BucketID) -> Counter? {
        store.keys.otherCounters[id].flatMap { $0.isOver(at: clock) ? nil : $0 }
    }

    mutating func removeWindow(_ id: BucketID) {
        update(id, rule: nil, counters: [id]) { account, _ in account[counter: id].counter = nil }
    }

    mutating func decide(_ request: AccountRequest, drift: DriftBound) -> AccountAnswer {
        var accounts: [Account] = [load(request.account, under: request.limits)]
        let decision: Judge.Decision = Judge(at: now, drift: drift).decide(
            [Permit(request)], isAlone: true, on: &accounts)
        save(accounts[0])
        return decision.answers[0]
    }
}

extension AccountLimits {
    /// The counter of a caller's window. A rule says by itself which counters it has.
    func counters(of account: BucketID) -> [BucketID] {
        switch self {
        case .window: [account]
        case .windowInRule(_, let window): [CounterTerms.id(of: window.end.period!, in: account)]
        case .rule, .rateOfPlan, .ownRate: []
        }
    }
}
