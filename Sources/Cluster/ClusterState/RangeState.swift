package import MillraceBasics
package import MillraceLimiterCore

/// What the log says about one range. It is the same on every node that has applied the same entries (design, section
/// 3).
package struct RangeState: ~Copyable {
    /// The log index of the assignment in force; 0 before the first.
    var epoch: UInt64 = 0
    /// Nil before the first assignment and after a release.
    var owner: NodeProcessID?
    /// The highest horizon of earlier epochs. They may have handed out spans up to `floor + slack`.
    package internal(set) var floor: AxisTime = .never
    /// The same for the epochs from before ``Format/keys``, which had the wide slack.
    package internal(set) var wideFloor: AxisTime = .never
    /// Whether the epoch began before ``Format/keys``. It keeps the rules of its format until it ends.
    package internal(set) var isLegacy = true
    /// How many bounds of this epoch have been applied: see ``Cover/firstBound``.
    package internal(set) var appliedBounds: UInt64 = 0
    /// The last epoch that had a cover; 0 if none is known. Outages are measured on its axis.
    package internal(set) var coveredEpoch: UInt64 = 0
    /// How far that axis is behind earlier ones, if its owner knew.
    var axisLag: AxisLag?
    /// What nodes have measured of that axis with their wall clocks, in the order of the nodes.
    var estimates: [Estimate] = []
    /// The newest known reading of the range's axis.
    var stamp = AxisTime(ns: 0)
    /// The axis time until which the owner may hand out slack.
    package internal(set) var horizon: AxisTime = .never
    package internal(set) var bounds: BoundTable
    package internal(set) var queues = LoggedQueues()
    /// The bounds have the changes of keys' plans up to this entry. The next owner must make the later ones.
    package internal(set) var followed: LogIndex = 0
    /// The parts of a release that have been applied so far.
    var release: PartialRelease?
    private let inPlace = InPlace()

    struct Estimate: Hashable, Sendable {
        var node: NodeID
        var axis: AxisTime
    }

    /// A release of which some parts have arrived. They may come in any order, since each is proposed on its own.
    struct PartialRelease: Hashable, Sendable {
        var count: UInt32
        /// The numbers of the parts that have arrived, in ascending order.
        var received: [UInt32] = []
        var tats: [Bound] = []
        /// The floors, once the last part has arrived.
        var floors: [AxisTime] = []
    }

    init(capacity: Int) { bounds = BoundTable(capacity: capacity) }

    func image() -> StateImage.Range {
        StateImage.Range(
            epoch: epoch, owner: owner, floor: floor, stamp: stamp, horizon: horizon, bounds: bounds.image,
            release: release,
            wideFloor: wideFloor, isLegacy: isLegacy,
            appliedBounds: appliedBounds, coveredEpoch: coveredEpoch, axisLag: axisLag, estimates: estimates,
            queues: queues, followed: followed)
    }

    /// Begins a new tenure, unless another assignment came first. Returns whether it did.
    mutating func assign(_ assignment: Assignment, index: LogIndex, format: Format) -> Bool {
        guard assignment.replaces == epoch else { return false }
        floor = max(floor, horizon)
        if isLegacy { wideFloor = floor }
        (epoch, isLegacy, appliedBounds) = (index, format < .keys, 0)
        owner = NodeProcessID(node: assignment.node, incarnation: assignment.incarnation)
        release = nil
        return true
    }

    /// Takes a cover. Returns whether it counted.
    ///
    /// A bound counts until the axis is `margin` beyond it. A former owner's clock may be that far behind, and may
    /// still hand out the rest.
    mutating func cover(_ cover: Cover, margin: Int64) -> Bool {
        // A cover of another epoch comes from a former owner. It would not break the promise, since that owner has
        // applied its end by now. But it must not use up the new owner's tokens.
        guard cover.epoch == epoch, owner != nil else { return false }
        if coveredEpoch != epoch { (coveredEpoch, axisLag, estimates) = (epoch, cover.axisLag, []) }
        let sweeps = dropsBounds(at: cover.stamp, in: cover.range)
        stamp = max(stamp, cover.stamp)
        horizon = max(horizon, cover.horizon)
        if sweeps {
            bounds.dropPassed(stamp - margin)
            queues.dropPassed(stamp - margin, bounds: bounds)
        }
        if isLegacy {
            for bound in cover.bounds { bounds.raise(bound.id, to: bound.time, axis: stamp - margin) }
        } else if cover.firstBound == appliedBounds {
            for bound in cover.bounds { bounds.set(bound, axis: stamp - margin) }
            for queue in cover.queues where !cover.bounds.isEmpty { queues.set(queue) }
            followed = max(followed, cover.followed)
            appliedBounds += UInt64(cover.bounds.count)
        }
        return true
    }

    /// Whether a cover with this stamp makes the table drop the bounds that it has passed.
    package func dropsBounds(at axis: AxisTime, in range: RangeID) -> Bool {
        period(of: axis, in: range) > period(of: stamp, in: range)
    }

    /// Bounds that the axis has passed are dropped whenever it enters a new period. That happens at the same entry on
    /// every node. A period has 17 s, and the ranges take turns, because a large table takes milliseconds.
    private func period(of axis: AxisTime, in range: RangeID) -> Int64 {
        isLegacy ? axis.ns >> 36 : (axis.ns + Int64(range.index) << 28) >> 34
    }

    /// Begins ``Format/keys``. Earlier snapshots lack the covered epoch, so all replicas derive it from what those
    /// have.
    mutating func beginMeasuring() { coveredEpoch = horizon > floor || owner == nil ? epoch : 0 }

    /// Takes what a node has measured across an outage.
    ///
    /// A wall clock may be wrong, so unless the reading is certain, the stamp moves only as far as a majority has
    /// measured.
    mutating func measure(
        _ measured: Stamp, by node: NodeID, isCertain: Bool, among members: ClusterMembers
    ) -> [Effect] {
        guard let axis = onCoveredAxis(measured), members[node] != nil else { return [] }
        estimates.removeAll { $0.node == node || members[$0.node] == nil }
        estimates.append(Estimate(node: node, axis: axis))
        estimates.sort { $0.node < $1.node }
        let agreed = estimates.map(\.axis).sorted(by: >).dropFirst(members.all.count / 2).first ?? .never
        let reached = isCertain ? max(agreed, axis) : agreed
        guard reached > stamp else { return [] }
        stamp = reached
        guard coveredEpoch != epoch, owner != nil else { return [.stamped(measured.range)] }
        // This tenure may have begun below the new stamp. It has no cover, so it has handed out nothing and can end.
        (owner, release) = (nil, nil)
        return [.stamped(measured.range), .released(measured.range)]
    }

    /// What a reading proves of the covered epoch's axis, which may have begun below earlier ones.
    private func onCoveredAxis(_ reading: Stamp) -> AxisTime? {
        guard reading.epoch != 0, reading.epoch <= coveredEpoch else { return nil }
        if reading.epoch == coveredEpoch { return reading.axis }
        guard let axisLag, reading.epoch >= axisLag.since else { return nil }
        return max(stamp, reading.axis - axisLag.time)
    }

    /// Takes a part of a release. Returns whether the release is complete.
    mutating func release(_ chunk: ReleaseChunk, margin: Int64) -> Bool {
        guard chunk.epoch == epoch, owner != nil, chunk.chunk < chunk.count else { return false }
        var partial = release ?? PartialRelease(count: chunk.count)
        // A repeated part is ignored.
        guard chunk.count == partial.count, !partial.received.contains(chunk.chunk) else { return false }
        partial.received.insert(
            chunk.chunk, at: partial.received.firstIndex { $0 > chunk.chunk } ?? partial.received.count)
        partial.tats += chunk.tats
        if !chunk.floors.isEmpty { partial.floors = chunk.floors }
        stamp = max(stamp, chunk.stamp)
        guard partial.received.count == partial.count else {
            release = partial
            return false
        }
        if isLegacy {
            bounds.replace(bounds: partial.tats, floors: partial.floors, axis: stamp - margin)
        } else {
            for bound in partial.tats { bounds.set(bound, axis: stamp - margin) }
        }
        queues.openAll()
        followed = max(followed, chunk.handover?.followed ?? 0)
        horizon = .never
        owner = nil
        release = nil
        return true
    }
}
