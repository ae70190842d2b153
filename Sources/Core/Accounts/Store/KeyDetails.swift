import MillraceTables
import MillraceLimiterCore

/// What the keys of rules have beside their names, counters, rates, blocks and plans.
struct KeyDetails: Sendable {
    /// Terms are found by the account, and bills and slides by the counter. See also ``Counter/sharedBill``.
    var terms: ShardedTable<StoredTerms> = ShardedTable()
    var bills: SteppedTable<Bill> = SteppedTable()
    var slides: ShardedTable<Slide> = ShardedTable()
    /// The time zones of all terms, each as it was last given.
    var zones: [String: TimeZoneRules] = [:]
    /// The plans on bills, which their rules may lose. Beyond the maximum, a bill then names no plan.
    var planNames: [PlanID: String] = [:]
    /// The memory that terms and slides take outside their cells.
    private var allocatedBytes: Int = 0

    static let maximumPlanNames: Int = 65_536

    /// Its part of the budget. Memory counts twice, since a snapshot copies it.
    var places: Int { terms.count + bills.count + slides.count + 2 * allocatedBytes / AccountBudget.bytesPerPlace }

    /// About the size of its encoding, and rather more.
    var expectedBytes: Int { 96 * places }

    func bill(_ id: BucketID, at clock: ClusterClock) -> Bill? {
        bills[id].flatMap { clock.isPast($0.keptUntil) ? nil : $0 }
    }

    /// The bill of a counter with this identity: its own, or else the one that it shares. See ``Tally/bill(of:)``.
    func bill(of counter: Counter, _ id: BucketID, at clock: ClusterClock) -> Bill? {
        (bill(id, at: clock) ?? counter.sharedBill.flatMap { bill($0, at: clock) })?.joined(ifEnding: counter.end)
    }

    /// Most keys of a plan have the same bill, so it is stored once. Returns false if this one differs.
    mutating func share(_ bill: Bill, of counter: Counter, at clock: ClusterClock) -> Bool {
        guard let id = counter.sharedBill else { return false }
        var own: Bill = bill
        if counter.previousUsed == 0 { own.previous = own.current }
        if let shared = self.bill(id, at: clock) {
            // It has a later time if its rule has kept more windows before.
            guard shared.current == own.current, shared.keptUntil >= own.keptUntil else { return false }
            if counter.previousUsed == 0 || shared.previous == own.previous { return true }
            // The first key that has a previous window fills it in.
            guard shared.previous == shared.current else { return false }
            own.keptUntil = shared.keptUntil
        }
        bills.set(id, to: own)
        return true
    }

    mutating func name(_ plan: PlanID, in policy: AccountPolicy?) {
        guard planNames[plan] == nil, planNames.count < KeyDetails.maximumPlanNames else { return }
        planNames[plan] = policy?.tiers.first { $0.id == plan }?.name
    }

    mutating func store(_ own: StoredTerms?, as account: BucketID) {
        allocatedBytes += 96 * ((own?.terms.quotas.count ?? 0) - (terms.set(account, to: own)?.terms.quotas.count ?? 0))
    }

    mutating func store(_ slide: Slide?, as id: BucketID) {
        allocatedBytes += (slide?.usage.allocatedBytes ?? 0) - (slides.set(id, to: slide)?.usage.allocatedBytes ?? 0)
    }

    /// Follows a step of the clock.
    mutating func move(by step: Int64, from clock: ClusterClock) {
        bills.move(by: step, from: clock)
        slides.replaceAll { _, old in
            let new: Slide? = clock.isPast(old.keptUntil) ? nil : old.moved(by: step, from: clock)
            allocatedBytes += (new?.usage.allocatedBytes ?? 0) - old.usage.allocatedBytes
            return new
        }
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        slides.sweep(steps, where: { clock.isPast($0.keptUntil) }) { allocatedBytes -= $0.usage.allocatedBytes }
        bills.sweep(steps, at: clock)
    }
}
