import MillraceLimiterCore

/// What the keys of rules have beside their names, counters, rates, blocks and plans.
struct KeyBooks: Sendable {
    /// Terms are found by the account, and bills and slides by the counter. See also ``Counter/sharedBill``.
    var terms: ShardedTable<StoredTerms> = ShardedTable()
    var bills: ShardedTable<Bill> = ShardedTable()
    var slides: ShardedTable<Slide> = ShardedTable()
    /// The time zones of all terms, each as it was last given.
    var zones: [String: TimeZoneRules] = [:]
    /// The plans on bills, which their rules may lose. Beyond the maximum, a bill then names no plan.
    var planNames: [PlanID: String] = [:]
    /// The memory that terms and slides take outside their cells.
    private var allocatedBytes: Int = 0

    static let maximumZones: Int = 4_096
    static let maximumPlanNames: Int = 65_536

    /// Its part of the budget. Memory counts twice, since a snapshot copies it.
    var places: Int { terms.count + bills.count + slides.count + 2 * allocatedBytes / AccountBudget.bytesPerPlace }

    /// About the size of its encoding, and rather more.
    var expectedBytes: Int { 96 * places }

    func terms(of account: BucketID) -> KeyTerms? {
        guard var own = terms[account]?.terms else { return nil }
        own.timeZone = own.timeZone.flatMap { zones[$0.name] }
        return own
    }

    func bill(_ id: BucketID, at clock: ClusterClock) -> Bill? {
        bills[id].flatMap { clock.isPast($0.keptUntil) ? nil : $0 }
    }

    /// Keeps a bill until a later time.
    mutating func extendBill(_ id: BucketID, to time: UInt32, at clock: ClusterClock) {
        guard var bill = bill(id, at: clock), bill.keptUntil < time else { return }
        bill.keptUntil = time
        bills.set(id, to: bill)
    }

    mutating func store(_ own: StoredTerms?, as account: BucketID) {
        allocatedBytes += 96 * ((own?.terms.quotas.count ?? 0) - (terms.set(account, to: own)?.terms.quotas.count ?? 0))
    }

    mutating func store(_ slide: Slide?, as id: BucketID) {
        allocatedBytes += (slide?.usage.allocatedBytes ?? 0) - (slides.set(id, to: slide)?.usage.allocatedBytes ?? 0)
    }

    /// Spends credits, or returns them if `tokens` is positive.
    mutating func addCredits(_ tokens: Int64, to account: BucketID) {
        guard tokens != 0, var own = terms[account] else { return }
        own.terms.credits = min(Quota.maximumTokens, own.terms.credits + tokens)
        terms.set(account, to: own)
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        slides.sweep(steps, where: { clock.isPast($0.keptUntil) }) { allocatedBytes -= $0.usage.allocatedBytes }
        bills.sweep(steps, where: { clock.isPast($0.keptUntil) }) { _ in }
    }

    /// Frees the terms of rules that no rollback can bring back.
    mutating func forget(rules: Set<UInt64>) {
        let old: KeyBooks = self
        old.terms.forEach { id, own in if rules.contains(own.rule) { store(nil as StoredTerms?, as: id) } }
    }

    /// Follows a step of the clock, as the counters do.
    mutating func move(by step: Int64, from clock: ClusterClock) {
        let old: KeyBooks = self
        func kept(_ time: UInt32) -> UInt32 { time.kept(after: step) }
        old.slides.forEach { id, known in
            var slide = Slide(usage: known.usage, length: known.length, keptUntil: kept(known.keptUntil))
            slide.usage.expire(at: clock.time)
            slide.usage.moveEnds { $0.moved(by: step) }
            store(clock.isPast(known.keptUntil) ? nil : slide, as: id)
        }
        old.bills.forEach { id, known in
            var bill: Bill = known
            bill.keptUntil = kept(known.keptUntil)
            if !bill.isFixed {
                bill.current.move(by: step, from: clock)
                bill.previous.move(by: step, from: clock)
            }
            bills.set(id, to: clock.isPast(known.keptUntil) ? nil : bill)
        }
    }
}
