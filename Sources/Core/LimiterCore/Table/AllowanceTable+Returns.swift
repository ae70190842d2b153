// Tokens that come back to a bucket, at any node.

extension AllowanceTable {
    /// How long to trust a `tat` that may fall, in units of 2^27 ns (0.13 s): at most half a second. Later requests ask
    /// the owner.
    private static let lifetime: UInt8 = 3

    /// The drift-adjusted clock in these units, from 1 to 255. It wraps around after 34 s, but ``clear(_:scaled:)`` has
    /// removed the record by then.
    private static func moment(_ scaled: Int64) -> UInt8 { UInt8((scaled >> 27) % 255 + 1) }

    static func isOutdated(_ heard: UInt8, scaled: Int64) -> Bool {
        guard heard != 0 else { return false }
        let now = moment(scaled)
        return (now >= heard ? now - heard : 255 - heard + now) > lifetime
    }

    /// Takes the bucket's `tat` from an answer although it may be lower than the last one: some of the bucket's tokens
    /// are lent or have come back.
    public mutating func expectReturns(of id: BucketID, tat: AxisTime, scaled: Int64) {
        guard let at = table.find(id) else { return }
        table[at].tat = tat.ns
        table[at].heard = AllowanceTable.moment(scaled)
    }

    /// Lets the bucket's known `tat` give long waits until it rises: the owner has just given one by it.
    package mutating func confirmWaits(of id: BucketID) {
        if let at = table.find(id) { table[at].hasNoLoans = true }
    }

    /// Stops refusing by a bucket's known `tat`, because tokens are on their way back.
    package mutating func doubtRefusals(of id: BucketID, scaled: Int64) {
        guard let at = table.find(id) else { return }
        table[at].heard = AllowanceTable.moment(scaled + Int64(254 - AllowanceTable.lifetime) << 27)
    }

    /// Drops a bucket's allowances and its known `tat`, because its key was reset or blocked.
    package mutating func forget(_ id: BucketID) {
        guard let at = table.find(id) else { return }
        (table[at].end, table[at].tat) = (table[at].start, AxisTime.never.ns)
        var index: UInt16 = table[at].extra
        while index != 0 {
            extras[Int(index) - 1].end = AxisTime.never.ns
            index = extras[Int(index) - 1].next
        }
    }

    /// Takes out what is left of a span, to return it to its owner. Nil if nothing is left, or if it lies in the middle
    /// of another one.
    public mutating func takeOut(_ span: HeldSpan, of id: BucketID, scaled: Int64) -> HeldSpan? {
        guard span.generation == generation, let at = table.find(id) else { return nil }
        table[at].wasOnlySpent = false
        guard let rest = cut(span, at: at, scaled: scaled) else { return nil }
        // The owner's `tat` will fall by as much. The old one would refuse requests that fit.
        if table[at].heard != 0 { table[at].tat = max(.never, AxisTime(ns: table[at].tat) - rest.time).ns }
        return rest
    }

    /// Takes the overlap out of the first of a record's spans that has one.
    private mutating func cut(_ span: HeldSpan, at: Int, scaled: Int64) -> HeldSpan? {
        if table[at].tag == span.tag {
            var own = (start: table[at].start, end: table[at].end)
            let rest = AllowanceTable.cut(span, outOf: &own, after: table[at].base &+ scaled)
            (table[at].start, table[at].end) = own
            if let rest { return rest }
        }
        var index = table[at].extra
        while index != 0 {
            let place = Int(index) - 1
            index = extras[place].next
            guard extras[place].tag == span.tag else { continue }
            var extra = (start: extras[place].start, end: extras[place].end)
            let rest = AllowanceTable.cut(span, outOf: &extra, after: extras[place].base &+ scaled)
            (extras[place].start, extras[place].end) = extra
            if let rest { return rest }
        }
        return nil
    }

    /// Compares a bucket's spans with `known`, the spans from the last call, and updates `known`. Returns the parts
    /// that were spent or have expired since, so that nobody holds them. If a span was taken out meanwhile, it returns
    /// none.
    package mutating func spentSpans(of id: BucketID, since known: inout [HeldSpan]) -> [HeldSpan] {
        var gone = known.takeAll()
        guard let at = table.find(id) else { return [] }
        if !table[at].wasOnlySpent { gone = [] }
        table[at].wasOnlySpent = true
        for stored in contents(of: id)?.spans ?? [] where stored.start < stored.end {
            let (start, end) = (AxisTime(ns: stored.start), AxisTime(ns: stored.end))
            known.append(HeldSpan(start: start, end: end, base: stored.base, tag: stored.tag, generation: generation))
            // Spans are spent from their beginning.
            for i in gone.indices where gone[i].start < end { gone[i].end = min(gone[i].end, start) }
        }
        return gone.filter { $0.start < $0.end }
    }

    /// Takes the overlap out of a stored span, if it lies at one of its ends.
    private static func cut(
        _ span: HeldSpan, outOf stored: inout (start: Int64, end: Int64), after axis: Int64
    ) -> HeldSpan? {
        let start = max(stored.start, axis)
        var rest = span
        rest.start = AxisTime(ns: max(start, span.start.ns))
        rest.end = AxisTime(ns: min(stored.end, span.end.ns))
        guard rest.start < rest.end else { return nil }
        if rest.start.ns == start {
            // The bracket is ahead of the axis. The owner knows better how much has expired.
            rest.start = AxisTime(ns: max(stored.start, span.start.ns))
            stored.start = rest.end.ns
        } else if rest.end.ns == stored.end {
            stored.end = rest.start.ns
        } else {
            return nil
        }
        return rest
    }
}
