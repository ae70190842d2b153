import Holders
import LimiterCore

/// What a node has lent to one embedded client. A client can give back only what it has, and only once: otherwise a
/// faulty client could free the spans of others.
struct LentSpans {
    private var spans: [BucketID: [Allowance]] = [:]
    private var count = 0

    /// The maximum number of spans that a node remembers of a client. What it lends beyond that cannot come back.
    static let maximumCount = 4_096

    /// Notes a span. `axis` is the present: what lies before it is forgotten.
    mutating func add(_ span: Allowance, of id: BucketID, at axis: AxisTime) {
        if count >= LentSpans.maximumCount {
            spans = spans.mapValues { $0.filter { $0.end > axis } }.filter { !$0.value.isEmpty }
            count = spans.reduce(0) { $0 + $1.value.count }
            guard count < LentSpans.maximumCount else { return }
        }
        var known = (spans[id] ?? []).filter { $0.end > axis }
        if let last = known.last, last.end == span.start {
            known[known.count - 1].end = span.end
        } else {
            known.append(span)
        }
        count += known.count - (spans[id]?.count ?? 0)
        spans[id] = known
    }

    /// Forgets a span that comes back. False if not all of it was lent.
    mutating func takeBack(_ span: Allowance, of id: BucketID) -> Bool {
        guard let at = spans[id]?.firstIndex(where: { $0.start <= span.start && span.end <= $0.end }),
            let known = spans[id]?[at]
        else { return false }
        let rest = [Allowance(start: known.start, end: span.start), Allowance(start: span.end, end: known.end)]
            .filter { $0.start < $0.end }
        spans[id]!.replaceSubrange(at...at, with: rest)
        count += rest.count - 1
        return true
    }
}
