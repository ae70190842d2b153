import LimiterCore

/// The times at which owners made decisions that have not reached their callers yet.
///
/// The trace records both times of an admission. Only traces that are kept need this.
struct DecisionTimes {
    private struct Decided {
        var span: Int64
        /// How long the bucket takes to fill again after this admission. The decision repeats it, which tells equal
        /// requests apart.
        var resetAfter: Int64?
        /// Where its span ends. This identifies a gathered permit, whose decision also reflects returned time.
        var end: AxisTime?
        var at: Int64
    }

    /// By bucket, earliest first.
    private var waiting: [BucketID: [Decided]] = [:]

    /// The maximum number of remembered admissions for each bucket. If a caller has died, nobody asks for its
    /// admission.
    static let maximumWaiting = 1_024

    mutating func decided(_ id: BucketID, span: Int64, resetAfter: Int64?, end: AxisTime? = nil, at time: Int64) {
        waiting[id, default: []].append(Decided(span: span, resetAfter: resetAfter, end: end, at: time))
        if waiting[id]!.count > DecisionTimes.maximumWaiting { waiting[id]!.removeFirst() }
    }

    /// A caller hears of an admission. Returns when it was decided, or is due; nil if that is not known.
    mutating func heard(_ id: BucketID, span: Int64, resetAfter: Int64, end: AxisTime? = nil) -> Int64? {
        guard let known = waiting[id],
            let at = known.firstIndex(where: { $0.span == span && $0.resetAfter == resetAfter })
                ?? known.lastIndex(where: { $0.span == span && end != nil && $0.end == end })
                ?? known.lastIndex(where: { $0.span == span && $0.resetAfter == nil })
        else { return nil }
        return waiting[id]!.remove(at: at).at
    }
}
