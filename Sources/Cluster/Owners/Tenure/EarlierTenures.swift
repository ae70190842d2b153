import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// What a tenure knows of the usage that earlier tenures have handed out. Holders may still have some of it, and such
/// tokens must not move or come back (docs/internals/proof.md, "Tokens that come back").
struct EarlierTenures {
    /// Until this axis time, a key's usage may include the cost of a crash.
    private(set) var crashedUntil: AxisTime = .never
    /// From this axis time on, nobody can spend a span of an earlier tenure.
    private(set) var spendableUntil: AxisTime = .never
    /// From this axis time on, all usage from earlier tenures but ``spans`` counts as spent.
    private(set) var spentAt: AxisTime = .never
    /// The spans that holders may still have had, as far as the last release has listed them. The places of turns
    /// from an earlier rate are among them.
    private var spans: [BucketID: [AxisSpan]] = [:]
    /// Until ``spentAt``: where the usage from earlier tenures ends, for each live key that was asked for.
    private var ends: [BucketID: AxisTime] = [:]

    init() {}

    /// `handover` is nil if the last owner has crashed. An owner that releases a range first waits for its long
    /// allowances.
    init(_ handover: Handover?, crashedUntil: AxisTime, axis: AxisTime) {
        self.crashedUntil = crashedUntil
        spendableUntil = max(
            crashedUntil, handover?.lentUntil ?? axis + HeldSpan.longLife, handover?.otherTurnsUntil ?? .never)
        spentAt = handover?.hasAllPieces == true ? crashedUntil : spendableUntil
    }

    /// Notes that a request of an earlier tenure may wait for its turn until then.
    mutating func expectTurns(until time: AxisTime) { spendableUntil = max(spendableUntil, time) }

    // MARK: A key's usage

    /// Notes where a key's usage ends when this tenure first opens it.
    mutating func open(_ id: BucketID, at tat: AxisTime, axis: AxisTime) { if axis < spentAt { ends[id] = tat } }

    /// How much of a key's usage may still be the allowances of earlier tenures.
    func doubtfulTime(of id: BucketID, axis: AxisTime) -> Int64 {
        axis < spentAt ? max(0, (ends[id] ?? axis) - axis) : 0
    }

    /// Notes the new end of a key's inherited usage after a change of its rate. The key's ``spans`` are dropped.
    mutating func convert(_ id: BucketID, endingAt end: AxisTime) {
        if ends[id] != nil { ends[id] = end }
        spans[id] = nil
    }

    mutating func forget(_ id: BucketID) { (ends[id], spans[id]) = (nil, nil) }

    mutating func expire(at axis: AxisTime) {
        if axis >= spentAt { ends = [:] }
        if !spans.isEmpty { spans = spans.filter { $0.value.contains { $0.end > axis } } }
    }

    // MARK: Spans that holders had

    func hasSpans(of id: BucketID) -> Bool { spans[id] != nil }

    mutating func add(_ span: AxisSpan, of id: BucketID) {
        precondition(span.start < span.end, "an empty span")
        spans[id, default: []].append(span)
    }

    /// Cuts `place` out of a key's spans, so that it is not settled a second time with them.
    mutating func remove(_ place: AxisSpan, of id: BucketID) {
        spans[id] = spans[id]?.flatMap { span in
            [
                AxisSpan(start: span.start, end: min(span.end, place.start)),
                AxisSpan(start: max(span.start, place.end), end: span.end),
            ].filter { $0.start < $0.end }
        }
    }

    /// Removes and returns a key's spans. Call it only from ``spendableUntil`` on.
    mutating func takeSpans(of id: BucketID, axis: AxisTime) -> [AxisSpan] {
        precondition(axis >= spendableUntil, "a holder may still spend these spans")
        return spans.removeValue(forKey: id) ?? []
    }
}
