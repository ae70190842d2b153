import MillraceAccounts
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// Usage belongs to the key. When its rate changes, the record is converted: the same tokens stay used, in the new
// rate's virtual time. At `10/s`, 30 used tokens put the `tat` 3 s ahead. At `5/s`, they put it 6 s ahead
// (design, section 7).

extension Tenure {
    /// A bucket's usage without waiting turns and the cost of a crash, and where it begins at the rate of `tag`. The
    /// cost keeps its length under a slower rate, since a second of a fast rate may be years of a slow one.
    private func usage(of bucket: OwnedBucket, at tag: LimitTag, axis: AxisTime) -> (start: AxisTime, time: Int64) {
        let all: Int64 = max(0, shownTat(of: bucket, axis: axis) - axis - turns.waitingTime(of: bucket.id, axis: axis))
        let cost: Int64 = min(all, crashCosts.time(of: bucket.id, at: axis))
        return (axis + min(cost, tags[bucket.record.tag].convert(cost, to: tag)), all - cost)
    }

    /// The bucket's `tat`, converted to the rate of `tag`. The bucket's terms must belong to that tag.
    func convertedTat(of bucket: OwnedBucket, to tag: LimitTag, axis: AxisTime) -> AxisTime {
        let end: AxisTime = convertedEnd(of: bucket, to: tag, axis: axis)
        return Turns.convert(turns[bucket.id], from: tags[bucket.record.tag], to: tag, start: end, axis: axis).last?.end
            ?? end
    }

    /// Where a bucket's usage ends at the rate of `tag`, without waiting turns and the last `time` nanoseconds.
    ///
    /// Short allowances may never have been used, and cannot come back. So they can empty the bucket, but cause no
    /// debt.
    private func convertedEnd(of bucket: OwnedBucket, to tag: LimitTag, without time: Int64 = 0, axis: AxisTime)
        -> AxisTime
    {
        let (old, usage) = (tags[bucket.record.tag], usage(of: bucket, at: tag, axis: axis))
        let (used, short): (Int64, UnreportedTime?) = (
            max(0, usage.time - time), unreportedTime(of: bucket, axis: axis)
        )
        let doubtful: Int64 = short?.time ?? unsettledTime(in: usage.time, of: bucket, axis: axis)
        let least: AxisTime = usage.start + old.convert(max(0, used - doubtful), to: tag)
        if let short, axis >= short.until { return least }
        return max(least, min(usage.start + old.convert(used, to: tag), bucket.terms.emptyTat(at: axis)))
    }

    /// How much of a bucket's usage may be short allowances, for a key without reported usage.
    private func unsettledTime(in usage: Int64, of bucket: OwnedBucket, axis: AxisTime) -> Int64 {
        guard bucket.record.isEstimate, bucket.record.hasLent else { return 0 }
        let known: Int64 = spentTime(of: bucket, axis: axis) + lentTime(of: bucket.id, axis: axis)
        return min(max(0, usage - known), HeldSpan.longLife)
    }

    /// Where a bucket's allowances lie at the rate of `tag`: at the end of its usage.
    private func convertedLoans(of bucket: OwnedBucket, to tag: LimitTag, axis: AxisTime) -> EarlierLoans {
        let (old, long): (LimitTag, Int64) = (tags[bucket.record.tag], lentTime(of: bucket.id, axis: axis))
        let start: AxisTime = convertedEnd(of: bucket, to: tag, without: long, axis: axis)
        var loans = EarlierLoans(
            rate: old, span: AxisSpan(start: start, end: convertedEnd(of: bucket, to: tag, axis: axis)))
        if let earlier = earlierLoans[bucket.id] {
            // Under a faster rate, there is room again for what was deferred.
            let isFaster: Bool =
                earlier.rate.convert(earlier.deferred, to: tag) < earlier.rate.convert(earlier.deferred, to: old)
            loans.deferred = isFaster ? 0 : earlier.deferred
            loans.span.end = loans.span.end + earlier.rate.convert(earlier.deferred - loans.deferred, to: tag)
            return loans
        }
        guard let short = unreportedTime(of: bucket, axis: axis), axis < short.until, canWatch(bucket.id) else {
            return loans
        }
        let usage = usage(of: bucket, at: tag, axis: axis)
        let used: Int64 = max(0, usage.time - long)
        let whole: Int64 = old.convert(used, to: tag)
        // If the usage does not grow, or stays short, the short allowances expire by themselves and cause no debt.
        guard whole > max(used, min(HeldSpan.longLife, bucket.terms.tolerance)) else {
            loans.span = AxisSpan(start: usage.start + whole, end: usage.start + whole + old.convert(long, to: tag))
            return loans
        }
        loans.span = AxisSpan(
            start: usage.start + old.convert(max(0, used - short.time), to: tag),
            end: start + old.convert(long, to: tag))
        (loans.short, loans.deferred) = (short, max(0, short.time - tag.convert(start - loans.span.start, to: old)))
        return loans
    }

    /// Gives a key's record the tag of another plan, without converting it. That plan has the same rate, or none.
    mutating func rename(_ id: BucketID, _ record: inout BucketRecord, to tag: LimitTag, axis: AxisTime) {
        let old: UInt32 = record.tag
        record.tag = tags.add(tag)
        tags.remove(old)
        if record.proposed > axis { repeatBound(of: id, &record) }
        buckets[buckets.find(id)!] = record
    }

    /// Converts a key's record to the rate of `tag`. The log's bound is in the old rate, so it is replaced too.
    mutating func convert(_ bucket: inout OwnedBucket, to tag: LimitTag, log: borrowing RangeState, axis: AxisTime) {
        let old = bucket.record
        let loans: EarlierLoans = convertedLoans(of: bucket, to: tag, axis: axis)
        let lent: AxisSpan = loans.span
        var queue: [Handover.Turn] = turns[bucket.id]
        if axis < turns.incompleteUntil, let unknown = unknownTurn(of: bucket, log: log, axis: axis) {
            queue = queue.filter { $0.time > 0 } + [unknown]
        }
        let waiting: [Handover.Turn] = Turns.convert(queue, from: tags[old.tag], to: tag, start: lent.end, axis: axis)
        var new = BucketRecord(tat: waiting.last?.end ?? lent.end, loweredAt: old.loweredAt)
        (new.carriedOver, new.mayFall) = (old.carriedOver, true)
        let start: AxisTime = usage(of: bucket, at: tag, axis: axis).start
        // Inherited turns that have come count as spent, whatever is known of the usage before them.
        let inherited: Int64 = turns[bucket.id].reduce(0) {
            $0 + ($1.lag > 0 && $1.due <= axis ? max(0, $1.end - max($1.start, axis)) : 0)
        }
        let spent: AxisTime =
            start + tags[old.tag].convert(spentTime(of: bucket, axis: axis) + inherited, to: tag)
        let isKnown: Bool = (!old.isEstimate || loans.short.until > .never) && waiting.allSatisfy { $0.time > 0 }
        (new.spentStart, new.spentEnd) = (start, isKnown ? lent.start : min(spent, lent.start))
        new.isEstimate = old.isEstimate && axis < earlier.crashedUntil && !old.hasLent
        let own: Int64 = ownSpentTime(of: bucket, axis: axis)
        earlier.convert(bucket.id, endingAt: new.spentEnd - tags[old.tag].convert(own, to: tag))
        crashCosts.end(of: bucket.id, by: start)
        turns.replace(of: bucket.id, with: waiting)
        for turn in waiting where turn.time > 0 { earlier.add(turn.place, of: bucket.id) }
        awaitLoans(loans, of: bucket.id, axis: axis)
        new.tag = tags.add(tag)
        tags.remove(old.tag)
        bucket.record = new
        returned.forget(bucket.id)
        let hasBound = max(old.proposed, bucket.bound) > axis - parameters.margin
        // The next bound is not its first one.
        if hasBound { bucket.record.proposed = max(old.proposed, axis) }
        if hasBound || new.tat > axis + parameters.slack(of: bucket.terms) {
            endQueue(of: bucket.id, at: waiting.last?.end ?? .never, log: log)
            lowerBound(of: bucket.id, &bucket.record)
        }
        buckets[buckets.find(bucket.id)!] = bucket.record
    }

    /// Whether the log still has a key's usage at an earlier rate, at which it would go on draining after a crash.
    @inline(__always)
    func awaitsRate(_ bucket: OwnedBucket, log: borrowing RangeState, axis: AxisTime) -> Bool {
        guard bucket.record.loweredAt > log.appliedBounds, let bound = log.bounds[bucket.id] else { return false }
        return bound.time > axis && !bound.tag.hasSameRate(as: tags[bucket.record.tag])
    }

    /// Lists the keys that may need converting after the rules have changed. Returns how many cells it has looked at.
    mutating func findOutdated(in range: RangeID, by rules: RulesInForce, log: borrowing RangeState) -> Int {
        let matches = tags.matching(rules.mayBeOutdated)
        var keys = log.bounds.keys(where: rules.mayBeOutdated) + rules.overriddenKeys(in: range)
        if matches.contains(true) { buckets.forEach { id, record in if matches[Int(record.tag)] { keys.append(id) } } }
        // The order of a replica's table depends on its history.
        outdated = keys.sorted(by: >)
        return keys.isEmpty ? 0 : buckets.size + log.bounds.count
    }

    /// Converts up to `steps` of the ``outdated`` keys, so that they drain at the rate in force before anybody asks for
    /// them. Returns the steps that it has taken.
    mutating func convertOutdated(
        _ steps: Int, by rules: RulesInForce, _ accounts: borrowing AccountTable, log: borrowing RangeState,
        axis: AxisTime
    ) -> Int {
        var taken = 0
        while taken < steps, hasRoomForBounds, let id = outdated.popLast() {
            taken += 1
            putRateInForce(of: id, plan: accounts.storedPlan(of: id), by: rules, log: log, axis: axis)
        }
        return taken
    }

    /// Converts a live key's record to the rate that its rule and plan have now.
    mutating func putRateInForce(
        of id: BucketID, plan: PlanID?, by rules: RulesInForce, log: borrowing RangeState, axis: AxisTime
    ) {
        guard var record = record(of: id, log: log, axis: axis), case let old = tags[record.tag] else { return }
        guard let (tag, terms) = rules.rate(of: id, writtenIn: old, plan: plan) else {
            // Its usage drains as before, but no longer follows the changes of its old plan.
            var tag: LimitTag = old
            if let plan, old.plan != 0, rules.has(plan, under: old) { tag.plan = plan.number }
            if tag != old { rename(id, &record, to: tag, axis: axis) }
            return
        }
        guard tag != old else { return }
        guard !tag.hasSameRate(as: old) else { return rename(id, &record, to: tag, axis: axis) }
        var bucket = OwnedBucket(id: id, terms: terms, record: record, bound: log.bounds.bound(id))
        convert(&bucket, to: tag, log: log, axis: axis)
    }
}
