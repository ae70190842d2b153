import ClusterState
import Holders
import LimiterCore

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
    }
}

extension Tenure {
    /// What a bucket's verdicts say of that. Holders of earlier formats can read only one value. `blamesTurns`
    /// says that callers who have left their turns may have caused a refusal.
    func doubt(of id: BucketID, isEstimate: Bool, blamesTurns: Bool, in format: Format, axis: AxisTime) -> Verdict.Doubt
    {
        guard format >= .calls else { return .refill }
        if blamesTurns || crashCosts.hasTokens(of: id, at: axis) { return .all }
        return isEstimate ? .refill : .nothing
    }

    /// The same for a look.
    func doubt(ofLook group: WaitingGroup, at bucket: OwnedBucket, in format: Format, axis: AxisTime) -> Verdict.Doubt {
        let blamesTurns: Bool =
            hasWaitingTurns(bucket.id, axis: axis)
            && group.refusedTime.map { time in
                fitsInPlaceOfTurns(max(time, turns.refused[bucket.id] ?? 0), for: group, in: bucket, axis: axis)
            } != false
        return doubt(
            of: bucket.id, isEstimate: bucket.record.isEstimate, blamesTurns: blamesTurns, in: format, axis: axis)
    }

    /// The same for a look at a key that has another rate, or no record.
    func doubt(ofLookAt id: BucketID, in format: Format, axis: AxisTime) -> Verdict.Doubt {
        let isEstimate: Bool = buckets.find(id).map { buckets[$0].isEstimate } ?? true
        return doubt(
            of: id, isEstimate: isEstimate, blamesTurns: hasWaitingTurns(id, axis: axis), in: format, axis: axis)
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
