import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// The spans of permits whose calls may yet be refused. Requests that lack them wait (design, section 10).
///
/// Nobody reports that a short span was spent. So it stays here until the axis has passed it, and counts as ahead of
/// later reservations unless it comes back.
struct UndecidedSpans {
    private struct Held {
        var span: AxisSpan
        /// How much of it is not settled.
        var unsettled: Int64
        /// The same at the rate in force.
        var time: Int64
        /// When its request reached the owner.
        var askedAt: AxisTime
        /// How long requests wait for it.
        var until: AxisTime
        /// Whether it is short, and in the virtual time of the rate in force.
        var isShort: Bool

        func matters(at axis: AxisTime) -> Bool { axis < until || isShort && axis < span.end }
    }

    private var byKey: [BucketID: [Held]] = [:]

    private static let maximumKeys: Int = 4_096
    /// A key keeps its latest ones.
    private static let maximumSpans: Int = 256
    /// How long a call usually takes at most, in nanoseconds.
    static let callTime: Int64 = 25_000_000
    /// How long the settlement of a long span is awaited.
    private static let settlingTime: Int64 = 250_000_000
    /// How long a request waits for other calls at most.
    static let longestWait: Int64 = callTime + settlingTime

    /// Adds adjacent spans of `time` each. The first ones may be short, although the last one is long.
    mutating func add(
        _ all: AxisSpan, each time: Int64, of key: BucketID, waited: Int64, axis: AxisTime,
        aheadOf reserved: inout ReservedTokens
    ) {
        guard byKey.count < Self.maximumKeys || byKey[key] != nil else { return }
        byKey[key]?.removeAll { !$0.matters(at: axis) }
        func add(_ span: AxisSpan, isShort: Bool) {
            guard span.length > 0 else { return }
            if byKey[key]?.count == Self.maximumSpans, case let oldest = byKey[key]!.removeFirst(), oldest.isShort {
                // It could come back unnoticed.
                reserved.advance(of: key, by: oldest.unsettled, takenAt: oldest.askedAt)
            }
            let held = Held(
                span: span, unsettled: span.length, time: span.length, askedAt: axis - waited,
                until: axis + (isShort ? Self.callTime : Self.settlingTime), isShort: isShort)
            byKey[key, default: []].append(held)
        }
        let short: Int64 = min(max(0, axis + Self.settlingTime + HeldSpan.longLife - all.start), all.length)
        let border: AxisTime = all.start + short / time * time
        add(AxisSpan(start: all.start, end: border), isShort: true)
        add(AxisSpan(start: border, end: all.end), isShort: false)
    }

    mutating func settle(_ spans: [SettledSpan], of key: BucketID, aheadOf reserved: inout ReservedTokens) {
        guard !spans.isEmpty, !byKey.isEmpty, var list = byKey.removeValue(forKey: key) else { return }
        for span in spans {
            for i in list.indices {
                let overlap: Int64 = min(span.end, list[i].span.end) - max(span.start, list[i].span.start)
                guard case let settled = min(overlap, list[i].unsettled), settled > 0 else { continue }
                list[i].time -= Amount(list[i].time).share(settled, of: list[i].unsettled)
                list[i].unsettled -= settled
                let unused: Int64 = min(span.end, list[i].span.end) - max(span.start + span.used, list[i].span.start)
                if list[i].isShort, unused > 0 { reserved.advance(of: key, by: unused, takenAt: list[i].askedAt) }
            }
        }
        byKey[key] = list.filter { $0.time > 0 }
    }

    /// The spans keep their places, since their holders settle them by those.
    mutating func convert(of key: BucketID, from old: LimitTag, to new: LimitTag) {
        guard !byKey.isEmpty, var list = byKey.removeValue(forKey: key) else { return }
        for i in list.indices {
            list[i].time = min(old.convert(list[i].time, to: new), Limit.maximumTolerance)
            list[i].isShort = false
        }
        byKey[key] = list
    }

    /// How much of a key's usage is short spans that have not come back.
    func shortTime(of key: BucketID, axis: AxisTime) -> Int64 {
        byKey[key]?.reduce(0) { $0 + ($1.isShort ? max(0, min($1.unsettled, $1.span.end - axis)) : 0) } ?? 0
    }

    /// How much a request should wait for that has `waited` already. Later calls must not keep it waiting, and
    /// neither must a long queue of earlier ones.
    func time(of key: BucketID, waited: Int64, axis: AxisTime) -> Int64 {
        guard !byKey.isEmpty, waited < Self.longestWait, let list = byKey[key] else { return 0 }
        let awaited = list.lazy.filter { axis < $0.until && $0.askedAt < axis - waited + Self.callTime }
        return awaited.reduce(0) { min($0 + $1.time, Limit.maximumTolerance) }
    }

    mutating func forget(_ key: BucketID) { if !byKey.isEmpty { byKey[key] = nil } }

    mutating func expire(at axis: AxisTime) {
        if !byKey.isEmpty { byKey = byKey.filter { $0.value.contains { $0.matters(at: axis) } } }
    }
}
