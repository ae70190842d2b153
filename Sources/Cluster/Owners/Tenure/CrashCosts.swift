import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// What a crash has cost keys, as far as that matters under a slower rate (docs/internals/proof.md, "Rules that
/// change") or for a block.
struct CrashCosts {
    /// Where the part of a key's usage ends that a crashed owner may have handed out without a bound. It drains first,
    /// and stays time. Only keys that were opened within six seconds of a crash are here, and only for that long.
    private var slackEnds: [BucketID: AxisTime] = [:]
    private var lastSlackEnd: AxisTime = .never
    /// The keys for which another rate may have made tokens of the rest, or that keep a turn which was given up, and
    /// when those have drained.
    private var tokenEnds: [BucketID: AxisTime] = [:]
    /// The virtual time of the refusals that a crash's cost has excused, and for how long they count.
    private var refused: [BucketID: (time: Int64, until: AxisTime)] = [:]

    func time(of id: BucketID, at axis: AxisTime) -> Int64 {
        axis < lastSlackEnd ? max(0, (slackEnds[id] ?? axis) - axis) : 0
    }

    mutating func add(_ time: Int64, to id: BucketID, at axis: AxisTime) {
        let end: AxisTime = axis + self.time(of: id, at: axis) + time
        (slackEnds[id], lastSlackEnd) = (end, max(lastSlackEnd, end))
    }

    func hasTokens(of id: BucketID, at axis: AxisTime) -> Bool { !tokenEnds.isEmpty && tokenEnds[id] ?? axis > axis }

    mutating func noteTokens(of id: BucketID, until end: AxisTime) {
        if tokenEnds.count < Handover.maximumPieces || tokenEnds[id] != nil { tokenEnds[id] = end }
    }

    /// Adds to a key's refused time, unless the sum would be above `limit`, or there is no room for it.
    mutating func excuse(_ time: Int64, upTo limit: Int64, of bucket: OwnedBucket, at axis: AxisTime) -> Bool {
        guard refused.count < Handover.maximumPieces || refused[bucket.id] != nil else { return false }
        let before: Int64 = refused[bucket.id].map { $0.until > axis ? $0.time : 0 } ?? 0
        guard time <= limit - before else { return false }
        refused[bucket.id] = (before + time, bucket.tat)
        return true
    }

    /// Moves a key's costs to where its usage now lies. Its slack ends by its start.
    mutating func move(of id: BucketID, to usage: AxisSpan) {
        if let old = slackEnds[id] { slackEnds[id] = min(old, usage.start) }
        if tokenEnds[id] != nil { tokenEnds[id] = usage.end }
    }

    /// The keys that have tokens of a crash, for a release.
    var keysWithTokens: [Handover.Usage] {
        tokenEnds.keys.sorted().map { Handover.Usage(key: $0, tat: tokenEnds[$0]!) }
    }

    mutating func expire(at axis: AxisTime) {
        if axis >= lastSlackEnd { slackEnds = [:] }
        if !tokenEnds.isEmpty { tokenEnds = tokenEnds.filter { $0.value > axis } }
        if !refused.isEmpty { refused = refused.filter { $0.value.until > axis } }
    }
}

extension Tenure {
    /// What a bucket's verdicts say of that. Holders of earlier formats can read only one value. `isExcused` says that
    /// a crash may have caused a refusal.
    func doubt(of id: BucketID, isExcused: Bool, isEstimate: Bool, in format: Format, axis: AxisTime) -> Verdict.Doubt {
        guard format >= .calls else { return .refill }
        if isExcused || crashCosts.hasTokens(of: id, at: axis) { return .all }
        return isEstimate ? .refill : .nothing
    }

    /// The same for a look at a key that has another rate, or no record.
    func doubt(ofLookAt id: BucketID, in format: Format, axis: AxisTime) -> Verdict.Doubt {
        let isEstimate: Bool = buckets.find(id).map { buckets[$0].isEstimate } ?? true
        return doubt(of: id, isExcused: false, isEstimate: isEstimate, in: format, axis: axis)
    }

    /// Notes refused requests of a rule that blocks. Returns whether they, and those before them, might have passed
    /// with the tokens that a crash has cost their key.
    mutating func blameCrash(
        for count: Int64, like group: WaitingGroup, of bucket: OwnedBucket, by rules: RulesInForce,
        log: borrowing RangeState, axis: AxisTime
    ) -> Bool {
        guard bucket.record.isEstimate, log.floor > .never, !isLegacy, group.purpose == .take,
            rules.blocking.contains(tags[bucket.record.tag].limit)
        else { return false }
        let allowed: AxisTime = allowedEnd(
            of: bucket.terms, for: group.priority, maximumWait: group.maximumWait, closed: 0, axis: axis)
        let room: Int64 = allowed - shownTat(of: bucket, axis: axis)
        guard case let time = (Amount(group.time) * count).value, time > room else { return false }
        return crashCosts.excuse(time, upTo: room + Holder.crashCost(to: bucket.terms), of: bucket, at: axis)
    }

    /// The keys of rules that block, if no crash has cost them anything. The next owner could not tell by their bounds.
    func unharmedKeys(by rules: RulesInForce, log: borrowing RangeState, axis: AxisTime) -> [BucketID] {
        guard !isLegacy, log.floor > .never, !rules.blocking.isEmpty else { return [] }
        var keys: [BucketID] = []
        forEachRecord(log: log, axis: axis) { id, record, tag in
            if record.tat > axis, !record.isEstimate, rules.blocking.contains(tag.limit) { keys.append(id) }
        }
        return keys.sorted()
    }

    mutating func inherit(unharmed id: BucketID, log: borrowing RangeState, axis: AxisTime) {
        guard record(of: id, log: log, axis: axis) != nil else { return }
        buckets[buckets.find(id)!].isEstimate = false
    }
}
