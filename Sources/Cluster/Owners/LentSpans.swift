import Holders
import LimiterCore

/// What a node has lent to one embedded client. A client can give back only what it has, and only once: otherwise a
/// faulty client could free the spans of others.
struct LentSpans {
    private var spans: [BucketID: [AxisSpan]] = [:]
    private var count = 0
    /// Whether a long allowance was ever among them.
    var hasLong = false

    /// The maximum number of spans that a node tracks per client. Spans lent beyond that cannot be returned.
    static let maximumCount = 4_096

    /// Records a span, and forgets those that the axis has passed.
    mutating func add(_ span: AxisSpan, of id: BucketID, at axis: AxisTime) {
        if count >= LentSpans.maximumCount {
            spans = spans.mapValues { $0.filter { $0.expiry > axis } }.filter { !$0.value.isEmpty }
            count = spans.reduce(0) { $0 + $1.value.count }
            guard count < LentSpans.maximumCount else { return }
        }
        var known = (spans[id] ?? []).filter { $0.expiry > axis }
        if let last = known.last, last.end == span.start, span.receipt == nil {
            known[known.count - 1].end = span.end
        } else {
            known.append(span)
        }
        count += known.count - (spans[id]?.count ?? 0)
        spans[id] = known
    }

    /// Removes a returned span. Returns false if any part of it was not lent. A receipt must be returned whole.
    mutating func takeBack(_ span: AxisSpan, of id: BucketID) -> Bool {
        func contains(_ lent: AxisSpan) -> Bool {
            span.receipt != nil ? lent == span : lent.start <= span.start && span.end <= lent.end
        }
        guard let at = spans[id]?.firstIndex(where: contains),
            let known = spans[id]?[at]
        else { return false }
        let rest = [AxisSpan(start: known.start, end: span.start), AxisSpan(start: span.end, end: known.end)]
            .filter { $0.start < $0.end }
        spans[id]!.replaceSubrange(at...at, with: rest)
        count += rest.count - 1
        return true
    }
}

extension AxisSpan {
    fileprivate var receipt: Receipt? { Receipt(start: start, end: end) }
    fileprivate var expiry: AxisTime { receipt?.expiry ?? end }
}
