import LimiterCore

// An owner can take tokens back only from spans that it knows are spent. So where callers may give tokens back, a node
// settles the spent parts of its allowances like reservations that were used up.

extension Holder {
    /// Starts tracking the spending from a bucket's allowances. Returns false if that is not needed.
    mutating func followSpending(of id: BucketID) -> Bool {
        guard keys[spansOf: id] == nil else { return true }
        guard canReportSpent, let bucket = keys.bucket(id), directory?.mayGetTokensBack(bucket) == true else {
            return false
        }
        keys[spansOf: id] = []
        return true
    }

    /// Settles what was spent of a bucket's allowances since the last call. With `returnsRest`, it also returns the
    /// remainder.
    mutating func settleSpent(of id: BucketID, returnsRest: Bool = false, store: some AllowanceStore, now: ClockTime) {
        guard var known = keys[spansOf: id], let bucket = keys.bucket(id) else { return }
        let (tag, scaled) = (brackets[bucket.range.index].tag, drift.longest(now.ns))
        var ended: [(span: HeldSpan, used: Int64)] = []
        store.withTable(for: id) { table in
            for span in table.spentSpans(of: id, since: &known) { ended.append((span, span.time)) }
            guard returnsRest else { return }
            for span in known where span.tag == tag {
                if let rest = table.takeOut(span, of: id, scaled: scaled) { ended.append((rest, 0)) }
            }
        }
        keys[spansOf: id] = known
        for (span, used) in ended { settle(span, used: used, of: id, now: now) }
    }

    /// Settles a span that is no longer in the table.
    mutating func settle(_ span: HeldSpan, used: Int64, of id: BucketID, now: ClockTime) {
        guard let entry = keys[id] else { return }
        var settled = SettledReservation(bucket: entry.bucket, key: entry.key, span: span, used: used)
        settled.isStored = false
        settle(settled, now: now)
    }
}
