import MillraceTables
import MillraceLimiterCore

/// The names, counters and rates of all keys in the log.
///
/// A usual customer has all three in one ``CustomerCell``. What does not fit there is in a table of its own, such as a
/// second counter, or the counter of a key without a name. This type decides where a value is. Replicas may differ in
/// that, and snapshots do not show it.
struct KeyStore: Sendable {
    typealias Draining = (id: BucketID, rule: UInt64)

    var customers = CustomerCells()
    private(set) var otherCounters: ShardedTable<Counter> = ShardedTable()
    private(set) var otherRates: ShardedTable<RateCell> = ShardedTable()
    /// The number of ``otherCounters`` of each limit, and of those among them whose keys have no name.
    private var countersByLimit = WorkTable<LimitNumber, Int>()
    private var unnamedByLimit = WorkTable<LimitNumber, Int>()
    /// The number of ``otherRates`` of each rule.
    private var ratesByRule = WorkTable<UInt64, Int>()

    var counterCount: Int { customers.counterCount + otherCounters.count }

    /// Its places in the budget, which leave out the ``otherRates``. Allocated memory counts twice, since a snapshot
    /// copies it.
    var places: Int {
        customers.count + customers.shapes.count + otherCounters.count
            + 2 * customers.names.excessBytes / AccountBudget.bytesPerPlace
    }

    /// About how many places the keys of a limit take.
    func places(of limit: LimitNumber) -> Int {
        (customers.countersByLimit[limit] ?? 0) + (countersByLimit[limit] ?? 0) * limit.placesPerKey
    }

    /// `rule` is 0 for the limits that callers bring.
    func otherRateCount(of rule: UInt64) -> Int { ratesByRule[rule] ?? 0 }

    /// Whether its values may be in no cache of the processor.
    var isLarge: Bool { customers.count + otherCounters.count + otherRates.count > 4_096 }

    /// Makes a later look-up of a key faster.
    func prefetch(_ account: BucketID, isOfRule: Bool, _ step: LookUpStep) {
        if isOfRule { customers.cells.prefetch(account, step) } else { otherCounters.prefetch(account, step) }
        otherRates.prefetch(account, step)
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        var freed: [Counter] = []
        customers.sweep(steps, at: clock)
        otherCounters.sweep(steps, where: { $0.isOver(at: clock) }) { freed.append($0) }
        otherRates.sweep(steps, where: { $0.keptUntil <= clock.refill.time }) { ratesByRule.add(-1, to: $0.rule) }
        for counter in freed { count(from: counter, to: nil) }
    }

    /// Follows a step of the clock.
    mutating func move(by step: Int64, from now: Moment) {
        var freed: [Counter] = []
        customers.move(by: step, from: now)
        otherCounters.replaceAll { _, counter in
            guard counter.isOver(at: now.clock) else { return counter.moved(by: step, from: now) }
            freed.append(counter)
            return nil
        }
        for counter in freed { count(from: counter, to: nil) }
    }

    // MARK: Names

    func name(of account: BucketID, at clock: ClusterClock) -> AccountName? {
        customers.cells[account].flatMap { customers.name(in: $0) }.flatMap { clock.isPast($0.keptUntil) ? nil : $0 }
    }

    // MARK: Counters

    /// The counter that is stored, even if it is over. The counter of a caller's window is its own account.
    func counter(_ id: BucketID, of account: BucketID, in open: CustomerCells.Open?) -> Counter? {
        open?.shape.counterID(in: account) == id ? open!.shape.counter(in: open!.cell) : otherCounters[id]
    }

    /// Whether a rule has counters that an export would miss.
    func hasUnnamedCounters(of limit: LimitNumber) -> Bool { unnamedByLimit[limit] != nil }

    /// Stores or removes a counter.
    mutating func setCounter(_ id: BucketID, of account: BucketID, to counter: Counter?) {
        guard id != account, var open = customers[account] else { return setOtherCounter(id, to: counter) }
        if put(counter, as: id, of: account, into: &open) { customers.store(open, as: account) }
    }

    /// The same for a key whose cell the caller stores. Returns whether that has changed. Of a key's counters, the one
    /// that is kept longest gets the cell.
    @discardableResult
    mutating func put(_ counter: Counter?, as id: BucketID, of account: BucketID, into open: inout CustomerCells.Open)
        -> Bool
    {
        let holder: BucketID? = open.shape.counterID(in: account)
        if let counter, holder == id || counter.keptUntil > open.shape.counter?.keptUntil ?? 0,
            let unit = CellShape.unit(of: counter, id, in: account)
        {
            if let holder, holder != id { setOtherCounter(holder, to: open.shape.counter(in: open.cell)) }
            if holder != id { setOtherCounter(id, to: nil) }
            open.shape.put(counter, per: unit, into: &open.cell)
            return true
        }
        setOtherCounter(id, to: counter)
        if holder == id { open.shape.removeCounter() }
        return holder == id
    }

    /// Counts tokens in one of the ``otherCounters``.
    mutating func add(_ tokens: Int64, toOtherCounter id: BucketID) {
        var counter: Counter = otherCounters[id]!
        counter.used += tokens
        otherCounters.set(id, to: counter)
    }

    private mutating func setOtherCounter(_ id: BucketID, to counter: Counter?) {
        guard counter != nil || otherCounters.count > 0 else { return }
        count(from: otherCounters.set(id, to: counter), to: counter)
    }

    private mutating func count(from old: Counter?, to new: Counter?) {
        countersByLimit.move(from: old?.limit, to: new?.limit)
        unnamedByLimit.move(from: old?.unnamed, to: new?.unnamed)
    }

    // MARK: Rates

    /// The rate that is stored, even if its bucket is full.
    func rate(of account: BucketID, in open: CustomerCells.Open?) -> RateCell? {
        open.flatMap { $0.shape.rate(in: $0.cell) } ?? otherRates[account]
    }

    /// False if all buckets are full.
    func mayHaveBuckets(at now: Int64) -> Bool { otherRates.count > 0 || now < customers.fullAt }

    /// The first `most` keys of these rules above `last` whose buckets are not full, in the order of their accounts.
    func draining(under rules: Set<UInt64>, after last: BucketID?, most: Int, at now: Int64) -> [Draining] {
        var (inCells, others): ([Draining], [Draining]) = ([], [])
        func add(_ id: BucketID, _ rate: RateCell?, to list: inout [Draining]) -> Bool {
            if let rate, rate.keptUntil > now, rules.contains(rate.rule) { list.append((id, rate.rule)) }
            return list.count < most
        }
        if now < customers.fullAt,
            customers.shapes.all.contains(where: { $0.rate.map { rules.contains($0.rule) } == true })
        {
            _ = customers.cells.scan(after: last) { id, cell in
                cell.tat <= now || add(id, customers.shapes[cell.shape].rate(in: cell), to: &inCells)
            }
        }
        if rules.contains(where: { ratesByRule[$0] != nil }) {
            _ = otherRates.scan(after: last) { add($0, $1, to: &others) }
        }
        return Array((inCells + others).sorted { $0.id < $1.id }.prefix(most))
    }

    /// Stores or removes a rate.
    mutating func setRate(of account: BucketID, to rate: RateCell?) {
        var other: RateCell? = rate
        if var open = customers[account] {
            if let rate, CellShape.fits(rate) { other = nil }
            open.shape.put(other == nil ? rate : nil, into: &open.cell)
            customers.store(open, as: account)
        }
        guard other != nil || otherRates.count > 0 else { return }
        ratesByRule.move(from: otherRates.set(account, to: other)?.rule, to: other?.rule)
    }

    // MARK: Reading a snapshot

    mutating func reserve(counters: Int = 0, names: Int = 0, rates: Int = 0) {
        otherCounters.reserve(counters)
        customers.reserve(names)
        otherRates.reserve(rates)
    }

    /// Moves a key's counter into its cell. A snapshot has the counters before the names, and not their accounts.
    mutating func gatherCounter(of account: BucketID) {
        for unit in CalendarUnit.allCases {
            let id: BucketID = CounterTerms.id(of: unit, in: account)
            if let counter = otherCounters[id] { setCounter(id, of: account, to: counter) }
        }
    }
}
