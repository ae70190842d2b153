import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A permit holds a span until its call is decided. If the key's rate changes meanwhile, the conversion counts the span
// as spent. So what its holder returns comes back as a refund does (docs/internals/proof.md, "Rules that change").

/// Where the permits of the last moments have got their spans.
struct PermitSpans {
    fileprivate struct Held {
        /// It contains them all, in the virtual time of `rate`.
        var span: AxisSpan
        var rate: LimitTag
        var takenAt: AxisTime
        /// Set by a conversion: the axis time from which they would have drained at the rate in force.
        var drainsSince: AxisTime?
    }

    fileprivate var byKey: [BucketID: [Held]] = [:]

    private static let maximumKeys: Int = 4_096
    /// The maximum number of a key's rates.
    private static let maximumRates: Int = 4
    /// Longer than a call takes, in nanoseconds.
    private static let life: Int64 = 2_000_000_000

    fileprivate mutating func add(_ span: AxisSpan, of key: BucketID, at rate: LimitTag, axis: AxisTime) {
        guard byKey.count < PermitSpans.maximumKeys || byKey[key] != nil else { return }
        var held = Held(span: span, rate: rate, takenAt: axis)
        var list: [Held] = byKey.removeValue(forKey: key) ?? []
        if list.last?.drainsSince == nil, let known = list.popLast() {
            held.span = AxisSpan(start: min(known.span.start, span.start), end: max(known.span.end, span.end))
        }
        if list.count == PermitSpans.maximumRates { list.removeFirst() }
        list.append(held)
        byKey[key] = list
    }

    /// `hasLent` says whether the key may have short allowances, which a conversion does not count in full.
    mutating func convert(of key: BucketID, from old: LimitTag, to new: LimitTag, hasLent: Bool, axis: AxisTime) {
        guard !byKey.isEmpty else { return }
        byKey[key] = byKey[key]?.map { held in
            var held: Held = held
            if held.drainsSince == nil {
                held.span.start = max(held.span.start, axis + (hasLent ? HeldSpan.longLife : 0))
            }
            held.drainsSince = axis - old.convert(max(0, axis - (held.drainsSince ?? axis)), to: new)
            return held
        }
    }

    mutating func forget(_ key: BucketID) { if !byKey.isEmpty { byKey[key] = nil } }

    mutating func expire(at axis: AxisTime) {
        guard !byKey.isEmpty else { return }
        byKey = byKey.mapValues { $0.filter { $0.takenAt + PermitSpans.life > axis } }.filter { !$0.value.isEmpty }
    }
}

extension Tenure {
    /// Notes the first requests of a waiter, which were just admitted. The span of the last one ends at `end`.
    mutating func notePermits(
        _ count: Int64, of waiter: Waiter, upTo end: AxisTime, in bucket: OwnedBucket, now: ClockTime
    ) {
        // A receipt ends before the axis.
        guard waiter.group.mayRefund, case let axis = axis(at: now), end > axis else { return }
        guard waiter.group.gathers else {
            // A client names its admission if it returns tokens that have no span.
            for k in 0..<Int(count) where waiter.lacksSpans {
                notePlace(of: waiter.group.time, in: bucket, as: waiter.admission(k, axis: axis).value, axis: axis)
            }
            return
        }
        let span = AxisSpan(start: end - count * waiter.group.time, end: end)
        undecided.add(
            span, each: waiter.group.time, of: bucket.id, waited: now - waiter.since, axis: axis, aheadOf: &reserved)
        permitSpans.add(span, of: bucket.id, at: LimitTag(rule: 0, terms: bucket.terms), axis: axis)
    }

    /// Notes that the calls that held these spans are decided.
    mutating func noteDecided(_ spans: [SettledSpan], of named: NamedBucket) {
        if let id = recordID(of: named) { undecided.settle(spans, of: id, aheadOf: &reserved) }
    }

    /// Takes back what is left of permits' spans from before a conversion. Returns the spans that are none of those.
    mutating func takeBackPermits(
        _ spans: [SettledSpan], of named: NamedBucket, log: borrowing RangeState, axis: AxisTime
    ) -> [SettledSpan] {
        guard !permitSpans.byKey.isEmpty, let id = recordID(of: named),
            case let rate = LimitTag(rule: 0, terms: named.terms),
            let held = permitSpans.byKey[id]?.first(where: { $0.rate.hasSameRate(as: rate) }),
            let since = held.drainsSince, var bucket = bucket(of: id, log: log, axis: axis)
        else { return spans }
        var (others, unused): ([SettledSpan], Amount) = ([], .zero)
        for span in spans {
            guard span.start < held.span.end, held.span.start < span.end else {
                others.append(span)
                continue
            }
            unused += max(0, min(span.end, held.span.end) - max(span.start + span.used, held.span.start))
        }
        let due: Int64 =
            rate.convert(min(unused.value, held.span.length), to: tags[bucket.record.tag]) - (axis - since)
        guard due > 0 else { return others }
        _ = freeOwn(due, of: &bucket, axis: axis)
        buckets[buckets.find(id)!] = bucket.record
        return others
    }
}
