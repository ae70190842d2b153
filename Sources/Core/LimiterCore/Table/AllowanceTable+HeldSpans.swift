/// A span that was taken out of an allowance and has not been spent. It may be put back, or passed on, once.
///
/// No two such spans overlap, nor does one overlap with what the table still holds.
public struct HeldSpan: Hashable, Sendable, BitwiseCopyable {
    public var start: AxisTime
    public var end: AxisTime
    /// The bracket by which it may be spent, as ``AllowanceTable`` stores it.
    public var base: Int64
    public var tag: UInt16
    /// A table that has discarded everything does not take back what was taken out before.
    public var generation: UInt32

    public init(start: AxisTime, end: AxisTime, base: Int64, tag: UInt16, generation: UInt32) {
        self.start = start
        self.end = end
        self.base = base
        self.tag = tag
        self.generation = generation
    }

    public var time: Int64 { end - start }

    /// A span that ends further than this ahead of the axis is *long*: if it is not used, it does not expire soon
    /// enough, and must go back to its owner.
    @inlinable package static var longLife: Int64 { 2_000_000_000 }
}

// Taking spans out of the table, to lend them to clients. This works exactly like spending: the span starts at the same
// `x`, and the table no longer has it.

extension AllowanceTable {
    /// What the table knows of a bucket as a whole.
    public struct Standing: Equatable, Sendable {
        /// The owner's `tat` for us, as last heard; `.never` if it may have fallen since.
        public var tat: AxisTime
        /// The last known `tat`, even if it may have fallen since. It is good enough to tell a caller what is left.
        public var lastTat: AxisTime
        /// Whether the `tat` may fall, because tokens may come back.
        public var mayFall: Bool
        /// The latest time that the axis can show.
        public var axis: AxisTime
        /// Nanoseconds of virtual time that can still be spent.
        public var held: Int64
    }

    /// What the table knows of a bucket; nil if nothing.
    public func standing(_ id: BucketID, scaled: Int64) -> Standing? {
        guard let at = table.find(id) else { return nil }
        let isOutdated = AllowanceTable.isOutdated(table[at].heard, scaled: scaled)
        return Standing(
            tat: isOutdated ? .never : AxisTime(ns: table[at].tat), lastTat: AxisTime(ns: table[at].tat),
            mayFall: table[at].heard != 0,
            axis: AxisTime(ns: table[at].base &+ scaled),
            held: held(id, scaled: scaled))
    }

    /// Takes a span out of one of the bucket's spans: as long as possible, from `minimum` to `maximum` nanoseconds, in
    /// whole `unit`s. Returns nil if no span has enough left. With a `tag`, only spans of that epoch count.
    ///
    /// `scaled` is the holder's drift-adjusted clock, as for a decision. The span counts neither as usage nor as
    /// demand.
    public mutating func take(
        _ id: BucketID, from minimum: Int64, to maximum: Int64, unit: Int64, tag: UInt16? = nil, scaled: Int64
    ) -> HeldSpan? {
        precondition(
            unit > 0 && minimum > 0 && maximum >= minimum,
            "a span of \(minimum) to \(maximum) ns in units of \(unit) ns")
        guard let at = table.find(id), scaled < freshUntil else { return nil }
        if tag == nil || tag == table[at].tag {
            let x = max(table[at].start, table[at].base &+ scaled)
            let length = min(maximum, table[at].end &- x) / unit &* unit
            if length >= minimum {
                table[at].start = x &+ length
                table[at].wasOnlySpent = false
                return HeldSpan(
                    start: AxisTime(ns: x), end: AxisTime(ns: x &+ length), base: table[at].base, tag: table[at].tag,
                    generation: generation)
            }
        }
        var index = table[at].extra
        while index != 0 {
            let place = Int(index) - 1
            let extra = extras[place]
            index = extra.next
            guard tag == nil || tag == extra.tag else { continue }
            let x = max(extra.start, extra.base &+ scaled)
            let length = min(maximum, extra.end &- x) / unit &* unit
            guard length >= minimum else { continue }
            // An emptied span stays in the list: the next pass over it removes it.
            extras[place].start = x &+ length
            table[at].wasOnlySpent = false
            return HeldSpan(
                start: AxisTime(ns: x), end: AxisTime(ns: x &+ length), base: extra.base, tag: extra.tag,
                generation: generation)
        }
        return nil
    }

    /// Puts back a span that was taken out of this table, or a part of it. Returns false if there was no room.
    public mutating func putBack(_ span: HeldSpan, of id: BucketID, scaled: Int64) -> Bool {
        guard span.end > span.start else { return true }
        guard span.generation == generation else { return false }
        guard let at = table.find(id) else {
            // The owner's `tat` was at the end of the span or beyond it when it gave the span away.
            guard
                install(
                    id, span: (span.start, span.end), tat: span.end, base: span.base, tag: span.tag, scaled: scaled)
            else { return false }
            expectReturns(of: id, tat: span.end, scaled: scaled)
            return true
        }
        // The known `tat` may be the end of another span of the same request.
        if table[at].heard != 0, table[at].tat == span.start.ns { table[at].tat = span.end.ns }
        if table[at].tag == span.tag, table[at].start == span.end.ns, table[at].end > table[at].start {
            // The usual case: nothing was spent in the meantime.
            table[at].start = span.start.ns
            return true
        }
        return install(
            id, span: (span.start, span.end), tat: .never, base: span.base, tag: span.tag, scaled: scaled)
    }

    /// The bucket's state if it is certain to refuse a request for `time` nanoseconds; nil if the request may pass.
    /// This counts the refusal.
    mutating func refusal(_ id: BucketID, time: Int64, tolerance: Int64, scaled: Int64) -> (
        tat: AxisTime, axis: AxisTime
    )? {
        guard time > 0, table.find(id) != nil, held(id, scaled: scaled) < time,
            case .limited(let tat, let axis) = decide(
                id, time: time, tokens: 0, tolerance: tolerance, scaled: scaled)
        else { return nil }
        return (tat, axis)
    }

    /// Takes back the last refusal, because it is counted elsewhere: it was a client's, or its owner decides after all.
    public mutating func forgetRefusal(of id: BucketID) {
        guard let at = table.find(id), table[at].refused > 0 else { return }
        table[at].refused -= 1
    }
}
