import MillraceHolders
import MillraceLimiterCore

/// Spans that were lent and are not settled yet, by bucket.
struct LentSpans {
    private var spans: [BucketID: [AxisSpan]] = [:]
    private var count = 0
    /// Whether a long allowance was ever among the spans.
    var hasLong = false

    /// Spans that are lent beyond this number are not recorded.
    private let capacity: Int

    /// The capacity that a node has for each embedded client.
    static let maximumCount = 4_096

    init(capacity: Int = LentSpans.maximumCount) { self.capacity = capacity }

    var hasRoom: Bool { count < capacity }

    /// The length of a bucket's spans.
    func time(of id: BucketID) -> Int64 { spans[id]?.reduce(0) { $0 + $1.length } ?? 0 }

    /// Records a span, and forgets those that the axis has passed.
    mutating func add(_ span: AxisSpan, of id: BucketID, at axis: AxisTime) {
        if !hasRoom {
            spans = spans.mapValues { $0.filter { $0.end > axis } }.filter { !$0.value.isEmpty }
            count = spans.reduce(0) { $0 + $1.value.count }
            guard hasRoom else { return }
        }
        var known = (spans[id] ?? []).filter { $0.end > axis }
        var merged: AxisSpan = span
        // A holder merges adjacent spans in whatever order they came, and returns them as one.
        if let at = known.firstIndex(where: { $0.end == span.start }) { merged.start = known.remove(at: at).start }
        if let at = known.firstIndex(where: { $0.start == span.end }) { merged.end = known.remove(at: at).end }
        known.append(merged)
        count += known.count - (spans[id]?.count ?? 0)
        spans[id] = known
    }

    /// Removes a returned span. Returns false if any part of it was not lent.
    mutating func takeBack(_ span: AxisSpan, of id: BucketID) -> Bool {
        guard spans[id]?.contains(where: { $0.start <= span.start && span.end <= $0.end }) == true else { return false }
        remove(span, of: id)
        return true
    }

    /// Removes whatever was lent within `span`, and returns its length.
    @discardableResult
    mutating func remove(_ span: AxisSpan, of id: BucketID) -> Int64 {
        guard !spans.isEmpty, let known: [AxisSpan] = spans[id] else { return 0 }
        var (rest, removed): ([AxisSpan], Int64) = ([], 0)
        for lent in known {
            let isTouched: Bool = span.start < lent.end && lent.start < span.end
            if isTouched { removed += min(lent.end, span.end) - max(lent.start, span.start) } else { rest.append(lent) }
            if isTouched, lent.start < span.start { rest.append(AxisSpan(start: lent.start, end: span.start)) }
            if isTouched, span.end < lent.end { rest.append(AxisSpan(start: span.end, end: lent.end)) }
        }
        count += rest.count - known.count
        spans[id] = rest.isEmpty ? nil : rest
        return removed
    }

    mutating func forget(_ id: BucketID) { count -= spans.removeValue(forKey: id)?.count ?? 0 }
}
