import MillraceBasics
package import MillraceLimiterCore

/// One key as a value: the store loads it, the judge changes it, and the store saves it.
///
/// A new part needs a ``Part`` and an argument of the initialiser. The compiler then names loading, saving, sweeping,
/// erasing and setting the clock. It also names `AccountPartTests`, which checks the snapshots and the precedents for
/// each part. Only `AccountStore.places` must be thought of.
package struct Account: Sendable {
    /// The parts that are stored apart from each other, beside the tallies. `changedParts` has room for 16.
    package enum Part: UInt8, CaseIterable, Sendable {
        case name, plan, planEnd, terms, zone, block, bucket, loans, waitingCalls, kept, erasedAt, resets, awaitsNotice
        case splits
    }

    package let id: BucketID
    package internal(set) var setting: Setting

    // A part that replicas sweep at different moments is nil as soon as it has expired.
    package var name: AccountName? { didSet { mark(.name) } }
    package var plan: StoredPlan? { didSet { mark(.plan) } }
    package var planEnd: PlannedEnd? { didSet { mark(.planEnd) } }
    package var terms: StoredTerms? { didSet { mark(.terms) } }
    /// The offsets of the time zone that its terms name. All keys with that zone share them.
    package var zone: TimeZoneRules? { didSet { mark(.zone) } }
    package var block: Block? { didSet { mark(.block) } }
    /// Nil if it is full.
    package var bucket: LoggedBucket? { didSet { mark(.bucket) } }
    /// What its quotas have lent, by steady time.
    package var loans: KeyLoans? { didSet { mark(.loans) } }
    /// The calls that wait for a turn at an owner, by the cluster's time.
    package var waitingCalls: KeyLoans? { didSet { mark(.waitingCalls) } }
    package var kept: KeptWindows? { didSet { mark(.kept) } }
    package var splits: SplitWindows? { didSet { mark(.splits) } }
    /// When it was erased, if it has had credits. A turn from before must not give its credits to the new key.
    package var erasedAt: Int64? { didSet { mark(.erasedAt) } }
    /// When usage of it was forgotten, oldest first, for as long as a call from before could come back.
    package var resets: [Reset]? { didSet { mark(.resets) } }
    /// Whether it may be due a notice once its loans are spent, or its waiting calls have passed.
    package var awaitsNotice: Bool { didSet { mark(.awaitsNotice) } }
    /// One for each period of its rule, and for any other counter that the operation names.
    package var tallies: [Tally]

    /// What must happen outside of the key when it is saved, in this order.
    package internal(set) var effects: [Effect] = []
    /// The most by which its credits may have grown since it was loaded, without leaving a bill.
    var newCredits: Amount = .zero
    /// The credits that have come back since it was loaded, and have paid what a take-back had missed.
    package private(set) var forfeited: Int64 = 0
    /// The credits that its open reservations have taken. See ``noteHolds(at:credits:_:)``.
    private(set) var reservedCredits: Int64 = 0
    /// What its open reservations hold, by counter. Tokens that come back to the rows of a window need that.
    package var holds: [(counter: BucketID, tokens: HeldTokens)] = []
    private var changedParts: UInt16 = 0
    private let inPlace = InPlace()

    package init(
        id: BucketID, setting: Setting, name: AccountName?, plan: StoredPlan?, planEnd: PlannedEnd?,
        terms: StoredTerms?, zone: TimeZoneRules?, block: Block?, bucket: LoggedBucket?, loans: KeyLoans?,
        waitingCalls: KeyLoans?, kept: KeptWindows?, splits: SplitWindows?, erasedAt: Int64?, resets: [Reset]?,
        awaitsNotice: Bool,
        tallies: [Tally]
    ) {
        self.id = id
        self.setting = setting
        self.name = name
        self.plan = plan
        self.planEnd = planEnd
        self.terms = terms
        self.zone = zone
        self.block = block
        self.bucket = bucket
        self.loans = loans
        self.waitingCalls = waitingCalls
        self.kept = kept
        self.splits = splits
        self.erasedAt = erasedAt
        self.resets = resets
        self.awaitsNotice = awaitsNotice
        self.tallies = tallies
    }

    // MARK: What it has

    package var policy: AccountPolicy? { setting.policy }
    package var credits: Int64 { terms?.terms.credits ?? 0 }

    /// Its terms, with the offsets of their time zone.
    package var ownTerms: KeyTerms? {
        guard var own = terms?.terms else { return nil }
        own.timeZone = zone
        return own
    }

    /// Which plan a key has follows from the clock alone, also before the log has written a planned end down.
    package func storedPlan(at time: Int64) -> PlanID? {
        guard let end = planEnd?.end, end.until <= time else { return plan?.plan }
        return end.then.map(PlanID.init(name:))
    }

    /// Nil unless its plan is still to end.
    package func endOfPlan(after time: Int64) -> PlanEnd? {
        guard let end = planEnd?.end, end.until > time else { return nil }
        return end
    }

    /// Whether tokens of this time were forgotten in a window that has ended since. A counter knows only of resets in
    /// its latest window.
    func wasReset(_ counter: BucketID, after time: Int64, before end: Int64) -> Bool {
        resets?.contains { ($0.counter ?? counter) == counter && time < $0.time && $0.time <= end } ?? false
    }

    /// Whether the tokens of a waiting call are no longer in its window, which ends at `end`.
    func hasLost(turnAt time: Int64, in counter: BucketID, before end: Int64) -> Bool {
        !setting.semantics.holdsResetTurns && wasReset(counter, after: time, before: end)
    }

    /// The plan that decides.
    package func tier(in policy: AccountPolicy, requested: PlanID, at time: Int64)
        -> (tier: AccountPolicy.Tier, isStored: Bool)
    {
        policy.tier(stored: storedPlan(at: time), requested: requested)
    }

    /// Its counters under the plan that decides, if its requests name `requested`.
    package func counters(requesting requested: PlanID, at time: Int64) -> ShortList<CounterTerms> {
        policy.map { counters(of: tier(in: $0, requested: requested, at: time).tier, in: $0) } ?? []
    }

    /// Its counters under exactly these limits.
    package func counters(under limits: AccountLimits, at clock: ClusterClock) -> ShortList<CounterTerms> {
        switch limits {
        case .rateOfPlan, .ownRate: []
        case .window(let window): [CounterTerms(window, of: id, clock: clock)]
        case .windowInRule(let rule, let window): [CounterTerms(window, of: id, rule: rule, policy)]
        case .rule(_, let plan): policy.map { counters(of: $0.tiers[$0.index(of: plan) ?? 0], in: $0) } ?? []
        }
    }

    private func counters(of tier: AccountPolicy.Tier, in policy: AccountPolicy) -> ShortList<CounterTerms> {
        var all = ShortList<CounterTerms>()
        policy.forEachCounter(of: id, in: tier, limit: LimitNumber(rule: setting.rule), own: ownTerms) {
            all.append($0)
        }
        return all
    }

    package subscript(counter id: BucketID) -> Tally {
        _read { yield tallies[place(ofCounter: id)] }
        _modify { yield &tallies[place(ofCounter: id)] }
    }

    private func place(ofCounter id: BucketID) -> Int {
        for place in 0..<tallies.count where tallies[place].id == id { return place }
        preconditionFailure("the counter \(id) was not loaded with the account \(self.id)")
    }

    package func window(_ terms: CounterTerms, at now: Moment) -> Window {
        assert(terms.account == id, "the terms are those of another key")
        var window: Window = self[counter: terms.id].window(terms, at: now)
        guard window.counter.used > 0, window.hasRows, !now.semantics.billsWholeWindows,
            splits != nil || terms.overage != nil || !self[counter: terms.id].hasPlanAndLimit(of: window),
            let period = terms.period
        else { return window }
        let rows: WindowRows = Splitter(at: now).rows(of: window, per: period, in: self)
        window.exempt = rows.exempt
        window.overage = rows.overage
        window.forgiven = rows.forgiven
        return window
    }

    /// What reservations and waiting calls hold of a window, if they were counted from `start` on. The turn with the
    /// time `leaving` does not count.
    func holds(in window: KeptWindow, from start: Int64, leaving: Int64? = nil) -> [PlanHold] {
        let counter: BucketID = CounterTerms.id(ofCounter: window.counter, in: id)
        var all: [PlanHold] =
            holds.first { $0.counter == counter }?.tokens.byPlan(from: start, to: window.billed.end) ?? []
        for turn in bucket?.pledges.turns ?? [] where !turn.isDead {
            guard let counted = turn.counted, case let time = Int64(clamping: turn.id), time != leaving,
                start <= time, time < window.billed.end, setting.had(counter: window.counter, at: time),
                !hasLost(turnAt: time, in: counter, before: window.billed.end)
            else { continue }
            let credits: Int64 = counted.payer == window.counter ? counted.credits : 0
            all.append(PlanHold(plan: counted.plan, tokens: counted.tokens, credits: credits))
        }
        return all
    }

    // MARK: Small changes

    /// Gives credits back; a negative number spends some. A key without terms has no credits, and gets none.
    package mutating func addCredits(_ tokens: Int64) {
        // Even a change of absent terms would mark them as changed.
        guard tokens != 0, terms != nil, let owed = terms?.addCredits(tokens) else { return }
        forfeited += owed
    }

    /// Lets its requests pass however full the journal's outbox is.
    package mutating func ignoreFullJournal() { setting.journalRoom = .forAll }

    /// Changes its bucket, if it has one. A key whose bucket is full has none.
    package mutating func updateBucket(_ change: (inout LoggedBucket) -> Void) {
        // Even a change of an absent bucket would mark it as changed.
        if bucket != nil { bucket?.update(change) }
    }

    /// Notes that a window's usage is forgotten. The last reset of the window before it stays known.
    mutating func noteReset(of window: Window, at now: Moment) {
        let time: Int64 = now.time
        let id: BucketID = window.terms.id
        let ended: Int64 =
            window.counter.previousUsed > 0 ? self[counter: id].bill(of: window, at: now).previous.end : 0
        let earlier: Reset? = resets?.last { $0.counter == id && $0.time <= ended }
        let others: [Reset] = (resets ?? []).filter { $0.counter != id || $0 == earlier }
        resets = (others + [Reset(of: id, at: time)]).suffix(Reset.maximumCount)
    }

    /// Notes what open reservations hold of each window. Refunds and notices need that.
    package mutating func noteHolds(
        at now: Moment, credits: Int64, _ held: (_ counter: BucketID, _ since: Int64) -> Held
    ) {
        reservedCredits = credits
        for terms in counters(under: .rule(setting.rule, plan: .none), at: now.clock) {
            let window: Window = window(terms, at: now)
            let present: Held = held(terms.id, window.counter.start)
            self[counter: terms.id].held = present
            guard let start = self[counter: terms.id].startOfEnded(before: window, at: now) else { continue }
            let both: Held = held(terms.id, min(start, window.counter.start))
            self[counter: terms.id].heldBefore = (both.tokens - present.tokens, both.credits - present.credits)
        }
    }

    // MARK: Changes of all parts

    /// The same key with nothing. Its loans and turns may still come back, and then find no counter, or one that has
    /// begun after them.
    func erased(at time: Int64) -> Account {
        var new = Account(
            id: id, setting: setting, name: nil, plan: nil, planEnd: nil, terms: nil, zone: nil, block: nil,
            bucket: nil,
            loans: nil, waitingCalls: nil, kept: nil, splits: nil,
            erasedAt: terms?.hasHadCredits == true ? time : erasedAt,
            resets: nil, awaitsNotice: awaitsNotice, tallies: tallies.map { $0.erased() })
        (new.changedParts, new.effects) = (.max, effects)
        return new
    }

    /// The same key under another name, and what is left under the old one.
    package func renamed(to key: KeyBytes, id newID: BucketID) -> (new: Account, old: Account) {
        func moved(_ counter: BucketID) -> BucketID { CounterTerms.id(counter, movedFrom: id, to: newID) }
        var new = Account(
            id: newID, setting: setting, name: name, plan: plan, planEnd: planEnd, terms: terms, zone: zone,
            block: block,
            bucket: bucket, loans: loans, waitingCalls: waitingCalls, kept: kept, splits: splits, erasedAt: erasedAt,
            resets: resets?.map { Reset(of: $0.counter.map(moved), at: $0.time) }, awaitsNotice: awaitsNotice,
            tallies: tallies.map {
                Tally(
                    id: moved($0.id), counter: $0.counter, ownBill: $0.ownBill, sharedBill: $0.sharedBill,
                    slide: $0.slide,
                    told: $0.told
                ).allChanged
            })
        new.name?.key = key
        new.changedParts = .max
        var old: Account = erased(at: 0)
        (old.erasedAt, old.awaitsNotice) = (nil, false)
        return (new, old)
    }

    // MARK: For the store

    package func forEachChangedPart(_ body: (Part) -> Void) {
        var rest: UInt16 = changedParts
        while let part = Part(rawValue: UInt8(rest.trailingZeroBitCount)) {
            body(part)
            rest &= rest - 1
        }
    }

    func hasChanged(_ part: Part) -> Bool { changedParts & 1 << part.rawValue != 0 }

    private mutating func mark(_ part: Part) { changedParts |= 1 << part.rawValue }
}

extension LoggedBucket {
    fileprivate mutating func update(_ change: (inout LoggedBucket) -> Void) { change(&self) }
}

extension AccountPolicy {
    /// The plan that decides for a key. A stored plan that the rule no longer has is ignored.
    package func tier(stored: PlanID?, requested: PlanID) -> (tier: Tier, isStored: Bool) {
        let place: Int? = stored.flatMap(index)
        return (tiers[place ?? index(of: requested) ?? 0], place != nil)
    }
}
