package import MillraceBasics
package import MillraceLimiterCore

/// The accounts of all keys: their counters, stored plans and blocks. It is part of the replicated state, so all nodes
/// come to the same decisions, and a crash loses none (design, section 10).
package struct AccountTable: ~Copyable {
    /// The last batch of a node that has counted.
    struct Proposer: Hashable, Sendable {
        var process: NodeProcessID
        var number: UInt64
        /// The entry with this process's first batch.
        var since: LogIndex
    }

    package internal(set) var clock = ClusterClock()
    var keys = KeyStore()
    var blocks: ShardedTable<Block> = ShardedTable()
    var plans: ShardedTable<StoredPlan> = ShardedTable()
    var rates = RateTable()
    package var homes = RuleHomes()
    var plain = PlainTable()
    var books = KeyBooks()
    var kept = KeptWindowTable()
    var retention = Retention()
    var planEnds = PlanEnds()
    var notices = NoticeLog()
    var erasures = Erasures()
    var ids = RememberedCalls()
    var turns = SharedTurns()
    var closing = WindowClosing()
    package internal(set) var holds = Holds()
    var pastPeriods = PastPeriods()
    /// The last times that an operator has set the clock, and the number of all, modulo 256.
    var clockSteps: [ClockStep] = []
    var era: UInt8 = 0
    package var semantics: Semantics = .newest {
        didSet {
            // Earlier snapshots have no loans, so replicas may know different ones.
            if knowsCalls != oldValue.knowsCalls { loans = OpenLoans() }
            history.follow(semantics)
            guard knowsRates != oldValue.knowsRates else { return }
            retention = Retention()
            forgetPrecedents()
            followRetention(afterFormat12: true)
        }
    }
    var knowsCalls: Bool { semantics.knowsCalls }
    var knowsRates: Bool { semantics.knowsRates }
    var history = KeyHistory()
    /// The most recent one comes last.
    var proposers: [Proposer] = []
    /// The rules in force, by their hashes.
    private(set) var policies = WorkTable<UInt64, AccountPolicy>()
    /// Whether any of them says `notifyAt`.
    private(set) var hasNotices: Bool = false
    /// The keys that have a rate of their own, by their accounts.
    private(set) var overrides = WorkTable<BucketID, Limit>()
    private(set) var hash = KeyedHash(secret: (0, 0))
    private(set) var blocksByLimit = WorkTable<LimitNumber, Int>()
    private(set) var keysByPlan = WorkTable<StoredPlan, Int>()
    /// Allowances, by steady time.
    var loans = OpenLoans()
    /// The calls that wait for their turn, by the cluster's time.
    var waitingCalls = OpenLoans()
    /// No part of the state: the rules that calls have moved to the log, until the caller takes them.
    package var movedRules: [UInt64] = []
    /// The same for the plans that have ended under rules at the owners, each as the change that it amounts to.
    package var endedPlans: [KeyRequest] = []
    /// The same for the requests that have erased a key.
    package var erasedKeys: [KeyRequest] = []
    /// No part of the state: a cache of rulings.
    var precedents = WorkTable<Precedent.Case, Precedent>()
    /// No part of the state: it is kept for its memory.
    private var spareRuling: Ruling?

    /// The maximum number of nodes whose last batch is remembered.
    static let maximumProposers: Int = 256

    package init() {}

    /// Takes the rules in force.
    package mutating func follow(_ rules: [VersionedRule], hash: KeyedHash) {
        self.hash = hash
        forgetPrecedents()
        (policies, overrides) = (WorkTable(), WorkTable())
        for rule in rules.map(\.rule) where policies[self.hash(ofRule: rule.name)] == nil {
            policies.insert(AccountPolicy(rule), as: self.hash(ofRule: rule.name))
            for override in rule.overrides {
                let key: [UInt8] = Array(override.key.utf8)
                let id: BucketID = account(of: key.span.bytes, rule: self.hash(ofRule: rule.name))
                if overrides[id] == nil { overrides.insert(override.limit, as: id) }
            }
        }
        hasNotices = rules.contains { !$0.rule.bookkeeping.notifyAt.isEmpty }
        followRetention()
        notePeriods(of: rules.map(\.rule))
    }

    /// Remembers rules and their periods, so that an erasure finds all counters of a key.
    package mutating func notePeriods(of rules: [Rule]) {
        guard !semantics.erasesInPart else { return }
        for rule in rules { pastPeriods.add(AccountPolicy(rule).periods, to: hash(ofRule: rule.name)) }
        pastPeriods.makeRoom(keeping: policies)
    }

    /// Frees the stored plans and terms of rules that no rollback can bring back.
    package mutating func forgetPlans(ofRules names: Set<String>) {
        guard knowsCalls, !names.isEmpty else { return }
        let (rules, known) = (Set(names.map { hash(ofRule: $0) }), plans)
        known.forEach { id, stored in if rules.contains(stored.rule) { store(nil as StoredPlan?, as: id) } }
        books.forget(rules: rules)
        planEnds.forget(rules: rules)
        keys.changeNames { name in
            var freed: AccountName = name
            if rules.contains(name.rule), name.heldUntil == .max { freed.heldUntil = 0 }
            return freed
        }
    }

    /// Whether ``forgetPlans(ofRules:)`` could free anything.
    package var hasPlansOrTerms: Bool { plans.count + books.terms.count + planEnds.count > 0 }

    /// Whether a review of the keys, or the end of a plan, waits for a batch at this time.
    package func hasWork(at time: Int64) -> Bool { retention.review != nil || planEnds.earliest ?? .max <= time }

    /// Whether a notice may come when a loan expires, or a turn is due.
    package var awaitsLoans: Bool { !notices.awaited.isEmpty }

    package func hash(ofRule name: String) -> UInt64 {
        let bytes: [UInt8] = Array(name.utf8)
        return hash.seed(ofRule: bytes.span.bytes)
    }

    /// The account of a key of the rule with this hash.
    func account(of key: RawSpan, rule: UInt64) -> BucketID {
        hash.bucket(rule: rule, key: key, identity: (0, 0), tau: 0).1
    }

    // MARK: Applying

    /// Applies a batch, and returns the outcome of each operation; nil if the batch does not count. Unless the
    /// batch `isAnswered` here, outcomes may be ``AccountOutcome/unheard``.
    package mutating func apply(_ batch: AccountBatch, at index: LogIndex, drift: DriftBound, isAnswered: Bool = true)
        -> [AccountOutcome]?
    {
        let before: ClusterClock = clock
        if knowsCalls { clock.advance(by: batch.clock, withRates: knowsRates) } else { clock.follow(batch.clock) }
        if knowsCalls { closing.follow(from: before, to: clock) }
        if !semantics.dropsUsageEarly { clock.holdRetention(since: before) }
        endPlans(since: before)
        let expired: [Reserved] = holds.takeExpired(at: clock.steady, remembers: knowsRates)
        // About 250,000 values a second, and more than new keys can add.
        let steps: Int = 4 * batch.operations.count + Int(min(1 << 18, (clock.time - before.time) >> 12))
        sweep(steps)
        rates.sweep(&keys, from: before.refill.time, to: clock.refill.time)
        if hasChangedRules { followChangedRules() }
        continueReview()
        loans.sweep(from: before.steady, to: clock.steady)
        waitingCalls.sweep(from: before.time, to: clock.time)
        giveNotices(since: before, expired: expired)
        // A snapshot of format 11 would lack what a batch of format 12 does.
        guard batch.deadline.map({ knowsCalls && clock.steady <= $0 }) ?? true, accept(batch, at: index) else {
            return nil
        }
        var outcomes: [AccountOutcome] = []
        var ruling: Ruling = spareRuling.take() ?? Ruling()
        defer { spareRuling = ruling }
        outcomes.reserveCapacity(batch.operations.count)
        let operations: Span<AccountOperation> = batch.operations.span
        while outcomes.count < operations.count {
            // Each operation has a time of its own, so a time tells whether tokens were counted before a reset.
            clock.time += 1
            if outcomes.count % 16 == 0, keys.isLarge {
                prefetch(operations.extracting(droppingFirst: outcomes.count))
            }
            if case .request(let request) = operations[outcomes.count], request.call == 0 {
                if let followed = followPrecedent(for: request, at: clock) {
                    admit(request, as: followed, drift: drift)
                    outcomes.append(isAnswered ? .answer(answer(to: request, as: followed)) : .unheard)
                    continue
                }
                if let increment = increment(for: request, at: clock) {
                    admit(request, as: increment, drift: drift)
                    outcomes.append(isAnswered ? .answer(answer(to: request, as: increment)) : .unheard)
                    continue
                }
            }
            let call: UInt32 = operations.inPlace(at: outcomes.count) { $0.call }
            let first: Int = outcomes.count
            let end: Int = call == 0 ? first + 1 : batch.operations[first...].prefix { $0.call == call }.endIndex
            let used: [(account: BucketID, place: Int)] =
                hasNotices || planEnds.count > 0 ? accounts(in: batch.operations[first..<end]) : []
            for key in used { endPlanIfDue(of: key.account) }
            if call == 0 {
                outcomes.append(apply(operations[first], at: index, drift: drift, &ruling))
            } else if batch.operations[first..<end].contains(where: \.isWholeRequest) {
                outcomes += decide(call: batch.operations[first..<end], at: index, drift: drift)
            } else {
                outcomes += apply(together: batch.operations[first..<end], drift: drift)
            }
            for key in used where mayHaveSpent(by: batch.operations[key.place], outcomes[key.place]) {
                giveNotices(to: key.account)
            }
        }
        return outcomes
    }

    /// The accounts in which these operations count, each with the place of its operation.
    private func accounts(in operations: ArraySlice<AccountOperation>) -> [(account: BucketID, place: Int)] {
        operations.indices.flatMap { place -> [(account: BucketID, place: Int)] in
            guard case .end(let id, _, _) = operations[place] else {
                return operations[place].account.map { [($0, place)] } ?? []
            }
            return holds[id]?.parts.map { ($0.account, place) } ?? []
        }
    }

    /// False for a look and a refusal. A node may answer those by itself, so nothing may follow from them.
    private func mayHaveSpent(by operation: AccountOperation, _ outcome: AccountOutcome) -> Bool {
        guard case .request = operation, case .answer(let answer) = outcome else { return true }
        return answer.counted > 0 || answer.lent > 0
    }

    /// Makes the changes of a ruling. Its tokens may belong to a `reservation`.
    mutating func store(_ ruling: Ruling, about request: AccountRequest, reservation: UInt64? = nil) {
        var customer: Customer? = request.limits.rule.map {
            Customer(account: request.account, rule: $0, key: request.key)
        }
        if case .rule(_, let plan) = request.limits { customer?.plan = plan }
        if ruling.bringsName, let customer { updateBooks(of: customer) }
        ruling.windows.span.forEachInPlace { _, window in
            guard window.isChanged else { return }
            if request.purpose == .reset {
                keep(windows(displacedBy: window), of: customer)
                keys.setCounter(window.terms.id, of: request.account, to: nil)
            } else {
                store(window, of: customer)
            }
        }
        // By now a new key has its cell.
        if let rate = ruling.rate, rate.isChanged {
            var bucket: LoggedBucket = rate.bucket
            if let reservation, ruling.answer.admitted > 0, rates.hasRoomForPledges {
                bucket.keepPlace(as: reservation)
            }
            store(bucket, as: request.account)
        }
        books.addCredits(-ruling.paid, to: request.account)
        if ruling.answer.lent > 0, !ruling.windows.isEmpty {
            let until: Int64 = ruling.windows.reduce(0) { max($0, $1.counter.lentUntil) } + AccountAnswer.returningTime
            loans.add(
                OpenLoans.Loan(time: ruling.answer.time, tokens: ruling.answer.lent, until: until),
                to: request.account, earlierUntil: ruling.returnsUntil, at: clock.steady, semantics)
        }
        if request.wait > 0, ruling.answer.admitted > 0, ruling.answer.counted > 0 {
            waitingCalls.add(
                OpenLoans.Loan(time: clock.time, tokens: ruling.answer.counted, until: clock.time + request.wait),
                to: request.account, at: clock.time, semantics)
        }
        guard let block = ruling.block, var customer else { return }
        store(block, as: request.account)
        // Exports and notices go by the plan of the last request that has counted.
        if knowsRates { customer.plan = nil }
        name(customer)
    }

    /// Whether a batch is newer than all of its node that have counted. Tokens would come back twice otherwise.
    func isNew(_ batch: AccountBatch) -> Bool {
        guard let known = proposers.first(where: { $0.process.node == batch.proposer.node }) else { return true }
        // An earlier process cannot have applied an entry that a later one has proposed.
        return known.process == batch.proposer ? batch.number > known.number : batch.after >= known.since
    }

    /// Notes a batch as the last one of its node. Returns false if it is not new.
    private mutating func accept(_ batch: AccountBatch, at index: LogIndex) -> Bool {
        guard isNew(batch) else { return false }
        let since: LogIndex = proposers.first { $0.process == batch.proposer }?.since ?? index
        proposers.removeAll { $0.process.node == batch.proposer.node }
        proposers.append(Proposer(process: batch.proposer, number: batch.number, since: since))
        if proposers.count > AccountTable.maximumProposers { proposers.removeFirst() }
        return true
    }

    private mutating func apply(
        _ operation: AccountOperation, at index: LogIndex, drift: DriftBound, _ ruling: inout Ruling
    ) -> AccountOutcome {
        switch operation {
        case .plain(let commands): return execute(commands, drift: drift)
        case .request(let request):
            if isPlain(request) { return .answer(decide(withoutLending: request, drift: drift)) }
            rule(on: request, at: clock, drift: drift, into: &ruling)
            if ruling.movesRule, let refusals = refuseWithoutMoving([request], drift: drift) {
                return .answer(refusals[0])
            }
            store(ruling, about: request)
            learn(from: ruling, about: request)
            if ruling.movesRule { move(for: request, reserves: false, at: index) }
            // Under a shadow rule, a refused call passes all the same.
            if ruling.answer.admitted > 0 || request.terms?.need == .optional && ruling.isDecided {
                let wait: Int64 = request.terms?.need == .required ? ruling.answer.rate?.dueIn ?? 0 : 0
                ruling.answer.firstResult = remember(request, dueIn: request.purpose == .take ? wait : 0)
            }
            if ruling.joinsTurn { joinTurn(of: request, due: ruling.answer.firstResult) }
            return .answer(ruling.answer)
        case .putBack(let returned):
            putBack(returned)
            if var bucket = bucket(of: returned.account), bucket.endLoan(returned.time, unspent: returned.tokens) {
                store(bucket, as: returned.account)
            }
        case .giveUp(let turn): return .ended(giveUp(turn))
        case .forgetIDs(let second): ids.forget(before: second, at: clock)
        case .forgetWindows(let time): if knowsRates, semantics.dropsUsageEarly { retention.beginReview(cutting: time) }
        case .forgetNotices(let number): notices.drop(through: number)
        case .reserve: return apply(together: [operation], drift: drift)[0]
        case .end(let id, let actual, let call?): return end(reservation: id, actual: actual, as: call)
        case .end(let id, let actual, nil): return end(reservation: id, actual: actual)
        case .drains(let account, let interval, let unit):
            holds.update(of: account) { $0.drain(account, interval: interval, unit: unit) }
        case .setClock: setClockToWall()
        case .readClock: break
        case .lockOut(let account, let rule, let key):
            guard let time = policies[rule]?.blockFor, blockedUntil(account, at: clock) == nil else { break }
            let limit = LimitNumber(.rule(rule, plan: .none))
            store(Block(until: clock.time + time, limit: limit, isLockOut: knowsCalls), as: account)
            name(Customer(account: account, rule: rule, key: key.map { KeyBytes($0) }))
        case .change(let request, let origin): return .changed(change(request, by: origin, at: index))
        }
        return .answer(AccountAnswer())
    }

    /// The counters of a key under any plan.
    func allCounters(of account: BucketID, by limits: AccountLimits) -> ShortList<CounterTerms> {
        switch limits {
        case .rateOfPlan, .ownRate: []
        case .window(let window): [CounterTerms(window, of: account, clock: clock)]
        case .windowInRule(let rule, let window): [CounterTerms(window, of: account, rule: rule, policies[rule])]
        case .rule(let rule, let plan):
            policies[rule].map { policy in
                let tier: AccountPolicy.Tier = policy.tiers[policy.index(of: plan) ?? 0]
                var all = ShortList<CounterTerms>()
                policy.forEachCounter(of: account, in: tier, limit: LimitNumber(limits), own: books.terms(of: account))
                { all.append($0) }
                return all
            } ?? []
        }
    }

    // MARK: The tables

    /// Makes a later request to an account faster. With many keys, its cell is in no cache, and the processor can wait
    /// for several at once.
    package func prefetch(_ bucket: borrowing RequestedBucket, _ step: LookUpStep) {
        if bucket.isAccount { keys.prefetch(bucket.id, isOfRule: bucket.ruleHash != 0, step) }
    }

    /// The same for the first sixteen operations. All take one step before any takes the next, so their waits overlap.
    @inline(never)
    private func prefetch(_ operations: Span<AccountOperation>) {
        var wanted = InlineArray<16, (account: BucketID, isOfRule: Bool)?>(repeating: nil)
        operations.extracting(first: 16).forEachInPlace { i, operation in
            if case .request(let request) = operation { wanted[i] = (request.account, request.limits.rule != nil) }
        }
        for i in wanted.indices {
            if let key = wanted[i] { keys.prefetch(key.account, isOfRule: key.isOfRule, .chunk) }
        }
        for i in wanted.indices { if let key = wanted[i] { keys.prefetch(key.account, isOfRule: key.isOfRule, .page) } }
    }

    func counter(_ id: BucketID, of account: BucketID, at clock: ClusterClock) -> Counter? {
        keys.counter(id, of: account).flatMap { $0.isOver(at: clock) ? nil : $0 }
    }

    func blockedUntil(_ account: BucketID, at clock: ClusterClock) -> Int64? {
        blocks[account].flatMap { $0.until > clock.time ? $0.until : nil }
    }

    /// Whether any key may be blocked.
    package var hasBlocks: Bool { blocks.count > 0 }

    /// Whether a key was blocked at the time of the last batch.
    package func mayBeBlocked(_ account: BucketID) -> Bool { blockedUntil(account, at: clock) != nil }

    /// The number of the last batch of a process that has counted; 0 if there is none.
    package func lastBatch(of process: NodeProcessID) -> UInt64 {
        proposers.first { $0.process == process }?.number ?? 0
    }

    /// Forgets the nodes' batches and the readers' cursors, because the accounts go to a new cluster.
    package mutating func beginCluster() {
        proposers = []
        notices.beginCluster()
    }

    mutating func store(_ plan: StoredPlan?, as account: BucketID) {
        keysByPlan.move(from: plans.set(account, to: plan), to: plan)
    }

    mutating func store(_ block: Block?, as account: BucketID) {
        blocksByLimit.move(from: blocks.set(account, to: block)?.limit, to: block?.limit)
    }

    private mutating func sweep(_ steps: Int) {
        let clock: ClusterClock = clock
        keys.sweep(steps, at: clock)
        blocks.sweep(steps, where: { $0.until <= clock.time }, removed: { blocksByLimit.add(-1, to: $0.limit) })
        plain.sweep(steps, at: clock)
        books.sweep(steps, at: clock)
        kept.sweep(steps, at: clock)
        notices.sweep(steps, at: clock)
        erasures.sweep(steps, at: clock)
        ids.sweep(steps, at: clock)
        turns.sweep(steps, at: clock, ids: ids)
    }

    // MARK: Figures

    /// False if the buckets of all keys in the log are full.
    package var mayHaveBuckets: Bool { keys.mayHaveBuckets(at: clock.refill.time) }
    package var nameCount: Int { keys.customers.count }

    /// The number of counters, blocks and stored plans that this replica has.
    package var counts: (counters: Int, blocks: Int, plans: Int) {
        (keys.counterCount + plain.count, blocks.count, plans.count)
    }
}
