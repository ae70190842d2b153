import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillraceTables

/// Keeps the parts of all keys, each in the table that suits it. Most keys have only a cell.
///
/// Replicas remove most parts at different moments after they have expired. So no snapshot has such a part, and
/// ``load(_:in:counters:at:)`` leaves it out, except for a `told`, which names its window. Loans, waiting calls and
/// pledges are swept at the same entries on all replicas instead.
struct AccountStore: Sendable {
    var keys = KeyStore()
    var pledges = PledgeTable()
    var details = KeyDetails()
    var kept = KeptWindowTable()
    var splits = SplitWindowTable()
    var planEnds = PlanEnds()
    var loans = OpenLoans()
    var waitingCalls = OpenLoans()
    var erasures: ShardedTable<Int64> = ShardedTable()
    var resets: ShardedTable<[Reset]> = ShardedTable()
    /// The notices that each window has had, by its counter's identity.
    var told: ShardedTable<Tally.Told> = ShardedTable()
    var awaitingNotices: Set<BucketID> = []
    private(set) var blocks: ShardedTable<Block> = ShardedTable()
    private(set) var plans: ShardedTable<StoredPlan> = ShardedTable()
    private(set) var blocksByLimit = WorkTable<LimitNumber, Int>()
    private(set) var keysByPlan = WorkTable<StoredPlan, Int>()
    private let inPlace = InPlace()

    /// So long after an erasure or a reset, no call from before it can be given up or undone.
    static let lifeOfErasures: Int64 = 2 * Rule.maximumDelay

    /// Its part of the budget.
    var places: Int { Account.Part.allCases.reduce(0) { $0 + halfPlaces(of: $1) } / 2 }

    private func halfPlaces(of part: Account.Part) -> Int {
        switch part {
        // A name's cell has its counter and its rate, and the details have the terms and the rest of a tally.
        case .name: 2 * (keys.places + details.places) + told.count
        case .terms, .zone: 0
        case .plan: 2 * plans.count
        case .planEnd: 2 * planEnds.count
        case .block: 2 * blocks.count
        case .kept: 2 * kept.places
        case .splits: 2 * splits.places
        case .erasedAt: 2 * erasures.count
        case .resets: 2 * resets.count
        case .awaitsNotice: awaitingNotices.count
        // Pledges, loans and waiting calls have fixed limits instead.
        case .bucket, .loans, .waitingCalls: 0
        }
    }

    // MARK: Loading

    /// A key with the counters of its rule's periods, and with `others`.
    func load(_ id: BucketID, in setting: Account.Setting, counters others: [BucketID], at clock: ClusterClock)
        -> Account
    {
        let open: CustomerCells.Open? = keys.customers[id]
        var tallies: [Tally] = []
        if let counters = setting.policy?.counters, !counters.isEmpty {
            tallies.reserveCapacity(counters.count + others.count)
            for counter in counters {
                tallies.append(tally(CounterTerms.id(ofCounter: counter, in: id), of: id, in: open, at: clock))
            }
        }
        for other in others where !tallies.contains(where: { $0.id == other }) {
            tallies.append(tally(other, of: id, in: open, at: clock))
        }
        let (terms, now): (StoredTerms?, Int64) = (details.terms[id], clock.refill.time)
        let name: AccountName? = open.flatMap { $0.shape.name(in: $0.cell, from: keys.customers.names) }
        return Account(
            id: id, setting: setting, name: name.filter { !clock.isPast($0.keptUntil) }, plan: plans[id],
            planEnd: planEnds[id], terms: terms, zone: terms?.terms.timeZone.flatMap { details.zones[$0.name] },
            block: blocks[id].filter { $0.until > clock.time },
            bucket: keys.rate(of: id, in: open).flatMap {
                $0.keptUntil > now ? LoggedBucket($0, pledges[id], at: now, setting.semantics) : nil
            },
            loans: loans[id], waitingCalls: waitingCalls[id],
            kept: kept.cells[id].filter { !clock.isPast($0.keptUntil) },
            splits: splits.cells[id].filter { !clock.isPast($0.keptUntil) },
            erasedAt: erasures[id].filter { clock.time - $0 <= AccountStore.lifeOfErasures },
            resets: resets[id].filter { clock.time - $0.last!.time <= AccountStore.lifeOfErasures },
            awaitsNotice: !awaitingNotices.isEmpty && awaitingNotices.contains(id), tallies: tallies)
    }

    func tally(_ id: BucketID, of account: BucketID, in open: CustomerCells.Open?, at clock: ClusterClock)
        -> Tally
    {
        let counter: Counter? = keys.counter(id, of: account, in: open).filter { !$0.isOver(at: clock) }
        return Tally(
            id: id, counter: counter, ownBill: details.bill(id, at: clock),
            sharedBill: counter?.sharedBill.flatMap { details.bill($0, at: clock) },
            slide: details.slides[id].filter { !clock.isPast($0.keptUntil) }, told: told[id])
    }

    /// Makes a later look-up of a key faster. A real customer also has a plan, a start day and the counter of a day.
    /// A line of the journal needs a bill, which is usually that of a month.
    @inline(__always)
    func prefetch(_ id: BucketID, isOfRule: Bool, hasLine: Bool, _ step: LookUpStep) {
        keys.prefetch(id, isOfRule: isOfRule, step)
        if hasLine { details.bills.prefetch(CounterTerms.id(of: .month, in: id), step) }
        guard isOfRule, plans.count > 0 else { return }
        plans.prefetch(id, step)
        details.terms.prefetch(id, step)
        keys.otherCounters.prefetch(CounterTerms.id(of: .day, in: id), step)
    }

    /// It waits for the key's cell, so prefetch that first.
    func prefetchName(of id: BucketID) {
        if let cell = keys.customers.cells[id] { keys.customers.names.prefetch(cell.key) }
    }

    // MARK: Saving

    /// Stores the parts that have changed.
    mutating func save(_ account: Account, at clock: ClusterClock) {
        let id: BucketID = account.id
        // The name comes first, since a new key gets its cell with it.
        account.forEachChangedPart { part in
            switch part {
            case .name: keys.customers.setName(of: id, to: account.name)
            case .plan: store(account.plan, as: id)
            case .planEnd: planEnds.set(account.planEnd, of: id)
            case .terms: details.store(account.terms, as: id)
            case .zone: if let zone = account.zone { details.zones[zone.name] = zone }
            case .block: store(account.block, as: id)
            case .bucket: store(account.bucket, as: id)
            case .loans: loans[id] = account.loans
            case .waitingCalls: waitingCalls[id] = account.waitingCalls
            case .kept: kept.set(id, to: account.kept)
            case .splits: splits.set(id, to: account.splits)
            case .erasedAt: erasures.set(id, to: account.erasedAt)
            case .resets: resets.set(id, to: account.resets)
            case .awaitsNotice:
                if account.awaitsNotice { awaitingNotices.insert(id) } else { awaitingNotices.remove(id) }
            }
        }
        let shared: [BucketID] = shareBills(of: account, at: clock)
        account.tallies.span.forEachInPlace { _, tally in
            tally.changes.forEachPart { part in
                switch part {
                case .counter: keys.setCounter(tally.id, of: id, to: tally.counter)
                case .ownBill: details.bills.set(tally.id, to: shared.contains(tally.id) ? nil : tally.ownBill)
                case .sharedBill: details.bills.set(tally.counter!.sharedBill!, to: tally.sharedBill)
                case .slide: details.store(tally.slide, as: tally.id)
                case .told: told.set(tally.id, to: tally.told)
                }
            }
        }
    }

    /// Stores what the new bills of a key have in common with others. Returns the counters that need no bill of their
    /// own.
    @discardableResult
    mutating func shareBills(of account: Account, at clock: ClusterClock) -> [BucketID] {
        var shared: [BucketID] = []
        for effect in account.effects {
            switch effect {
            case .shareBill(let bill, let counter, let id):
                shared.removeAll { $0 == id }
                // A later change may have replaced the bill.
                if details.share(bill, of: counter, at: clock), account[counter: id].ownBill == bill {
                    shared.append(id)
                }
            case .namePlan(let plan): details.name(plan, in: account.policy)
            case .keepBriefly, .notice, .changeHolds: break
            }
        }
        return shared
    }

    mutating func reserve(plans count: Int) { plans.reserve(count) }

    mutating func store(_ plan: StoredPlan?, as account: BucketID) {
        keysByPlan.move(from: plans.set(account, to: plan), to: plan)
    }

    mutating func store(_ block: Block?, as account: BucketID) {
        blocksByLimit.move(from: blocks.set(account, to: block)?.limit, to: block?.limit)
    }

    private mutating func store(_ bucket: LoggedBucket?, as account: BucketID) {
        keys.setRate(of: account, to: bucket?.stored)
        pledges.set(account, to: bucket?.pledges)
    }

    // MARK: All keys

    /// Whether only a key's counters, cell, plan and terms have a say in its calls for a second from `time`.
    /// ``Precedents`` rely on it, so it must know each part that the judge reads.
    func isUsual(_ id: BucketID, at time: Int64) -> Bool {
        !blocks.contains(id) && !pledges.contains(id) && waitingCalls[id] == nil
            && planEnds.time(of: id) - time >= AccountAnswer.maximumLife + Examiner.endingMargin
    }

    /// Follows an operator's step of the clock. What has expired goes, or a step back would revive it on the replicas
    /// that have not swept it yet.
    ///
    /// Each table follows by itself. Loading and saving two million keys would take so long that it cost an election.
    mutating func move(by step: Int64, from now: Moment) {
        let clock: ClusterClock = now.clock
        for part in Account.Part.allCases {
            switch part {
            // A name's cell has its counter, and the details have the rest of a tally.
            case .name:
                keys.move(by: step, from: now)
                details.move(by: step, from: clock)
                told.replaceAll { $1.end > clock.time ? $1.moved(by: step) : nil }
            case .planEnd: planEnds.move(by: step)
            case .block:
                blocks.replaceAll { _, block in
                    guard block.until <= clock.time else { return block.moved(by: step) }
                    blocksByLimit.add(-1, to: block.limit)
                    return nil
                }
            case .kept: kept.move(by: step, from: clock)
            case .splits: splits.move(by: step, from: clock)
            case .resets:
                resets.replaceAll { _, all in
                    clock.time - all.last!.time > AccountStore.lifeOfErasures ? nil : all.map { $0.moved(by: step) }
                }
            case .erasedAt: erasures = ShardedTable()
            case .waitingCalls: waitingCalls = OpenLoans()
            // Rates and loans have clocks of their own.
            case .plan, .terms, .zone, .bucket, .loans, .awaitsNotice: break
            }
        }
    }

    /// Removes some of what has expired since the last batch.
    mutating func sweep(_ steps: Int, from before: ClusterClock, to clock: ClusterClock) {
        let isOld = { (time: Int64) in clock.time - time > AccountStore.lifeOfErasures }
        for part in Account.Part.allCases {
            switch part {
            // A name's cell has its counter and its rate, and the details have the rest of a tally.
            case .name:
                keys.sweep(steps, at: clock)
                details.sweep(steps, at: clock)
                told.sweep(steps, where: { $0.end <= clock.time }) { _ in }
            case .block: blocks.sweep(steps, where: { $0.until <= clock.time }) { blocksByLimit.add(-1, to: $0.limit) }
            case .kept: kept.sweep(steps, at: clock)
            case .splits: splits.sweep(steps, at: clock)
            case .erasedAt: erasures.sweep(steps, where: isOld) { _ in }
            case .resets: resets.sweep(steps, where: { isOld($0.last!.time) }) { _ in }
            // These three are in snapshots as they are, so all replicas sweep them at the same entries.
            case .loans: loans.sweep(from: before.steady, to: clock.steady)
            case .waitingCalls: waitingCalls.sweep(from: before.time, to: clock.time)
            case .bucket:
                guard before.refill.time >> 34 != clock.refill.time >> 34 else { break }
                for id in pledges.ids { store(load(id, in: Account.Setting(), counters: [], at: clock).bucket, as: id) }
            case .plan, .planEnd, .terms, .zone, .awaitsNotice: break
            }
        }
    }
}

extension Optional {
    /// The value if it passes a test; nil otherwise.
    @inline(__always)
    fileprivate func filter(_ isKept: (Wrapped) -> Bool) -> Wrapped? { flatMap { isKept($0) ? $0 : nil } }
}
