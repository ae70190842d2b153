import MillraceLimiterCore

/// All that the log keeps of a usual customer: its name, one counter of the calendar, and its rate.
///
/// The cell has the numbers that differ from customer to customer. The rest is the same for all customers of a plan in
/// one window, so it is stored once, as a ``CellShape``. With its identity, a cell takes 56 bytes.
///
/// With a table each for names, counters and rates, a call would take three searches. The name is not inside the cell,
/// because room for a UUID would make every cell 88 bytes.
struct CustomerCell: BitwiseCopyable, Sendable {
    /// Where the bytes of its name are.
    var key: NameStore.Place = .none
    /// The number of its shape in the ``ShapeTable``.
    var shape: UInt32
    /// ``AccountName/usedUntil``.
    var usedUntil: UInt32 = 0
    /// The fields of its ``Counter`` with the same names.
    var used: UInt32 = 0
    var previousUsed: UInt32 = 0
    var start: Int64 = 0
    /// ``RateCell/tat``.
    var tat: Int64 = 0
}

/// The parts of a name, a counter and a rate that many customers share. A part that the customer lacks is nil.
struct CellShape: UnchosenKey, BitwiseCopyable {
    struct Name: Equatable, BitwiseCopyable {
        var rule: UInt64
        var plan: PlanID
        var heldUntil: UInt32
    }

    var name: Name?
    /// In these two, the numbers that a cell has are 0.
    private(set) var counter: Counter?
    private(set) var rate: RateCell?
    /// The period of ``counter``.
    private(set) var unit: CalendarUnit?

    var isEmpty: Bool { name == nil && counter == nil && rate == nil }

    /// The stamp is a hash of the counter's plan, limit and end.
    var bits: UInt64 {
        var bits: UInt64 = name.map { $0.rule ^ $0.plan.rawValue &+ UInt64($0.heldUntil) } ?? 0
        if let counter { bits = bits &* 31 &+ counter.stamp ^ UInt64(bitPattern: counter.lentUntil) }
        if let rate { bits = bits &* 31 &+ UInt64(bitPattern: rate.rate.interval) }
        return bits ^ bits >> 32
    }

    func name(in cell: CustomerCell, from names: borrowing NameStore) -> AccountName? {
        guard let name else { return nil }
        return AccountName(
            key: names[cell.key], rule: name.rule, plan: name.plan, usedUntil: cell.usedUntil, heldUntil: name.heldUntil
        )
    }

    // MARK: The counter

    /// The period of a counter that fits into a cell; nil for any other counter.
    static func unit(of counter: Counter, _ id: BucketID, in account: BucketID) -> CalendarUnit? {
        guard counter.stamp != 0, UInt32(exactly: counter.used) != nil, UInt32(exactly: counter.previousUsed) != nil
        else { return nil }
        return CalendarUnit.allCases.first { CounterTerms.id(of: $0, in: account) == id }
    }

    func counterID(in account: BucketID) -> BucketID? { unit.map { CounterTerms.id(of: $0, in: account) } }

    func counter(in cell: CustomerCell) -> Counter? {
        guard var counter else { return nil }
        (counter.used, counter.previousUsed, counter.start) = (Int64(cell.used), Int64(cell.previousUsed), cell.start)
        return counter
    }

    mutating func put(_ new: Counter, per unit: CalendarUnit, into cell: inout CustomerCell) {
        (cell.used, cell.previousUsed, cell.start) = (UInt32(new.used), UInt32(new.previousUsed), new.start)
        (counter, self.unit) = (new.withoutUsage, unit)
    }

    mutating func removeCounter() { (counter, unit) = (nil, nil) }

    // MARK: The rate

    /// Whether one time describes a bucket. It takes two while tokens are lent, or after some have come back.
    static func fits(_ rate: RateCell) -> Bool { rate.keptUntil == rate.tat }

    func rate(in cell: CustomerCell) -> RateCell? {
        guard var rate else { return nil }
        (rate.tat, rate.keptUntil) = (cell.tat, cell.tat)
        return rate
    }

    mutating func put(_ new: RateCell?, into cell: inout CustomerCell) {
        (cell.tat, rate) = (new?.tat ?? 0, new)
        rate?.tat = 0
        rate?.keptUntil = 0
    }
}
