import Basics
package import LimiterCore

/// What the log says about one range. It is the same on every node that has applied the same entries (design, section
/// 3).
package struct RangeState: ~Copyable {
    /// The log index of the assignment in force; 0 before the first.
    var epoch: UInt64 = 0
    /// Nil before the first assignment and after a release.
    var owner: Tenant?
    /// The highest horizon of earlier epochs. They may have handed out spans up to `floor + slack`.
    package internal(set) var floor: AxisTime = .never
    /// The newest known reading of the range's axis.
    var stamp = AxisTime(ns: 0)
    /// The axis time until which the owner may hand out slack.
    package internal(set) var horizon: AxisTime = .never
    package internal(set) var bounds: BoundTable
    /// The parts of a release that have been applied so far.
    var release: PartialRelease?
    private let inPlace = InPlace()

    /// A release of which some parts have arrived. They may come in any order, since each is proposed on its own.
    struct PartialRelease: Hashable, Sendable {
        var count: UInt32
        /// The numbers of the parts that have arrived, in ascending order.
        var received: [UInt32] = []
        var tats: [Bound] = []
        /// The floors, once the last part has arrived.
        var floors: [AxisTime] = []
    }

    /// Bounds that the axis has passed are dropped whenever it enters a new period of 2^36 ns, about 69 s. That happens
    /// at the same entry on every node: the contents of the table decide when it is full, and so which floors are
    /// raised.
    private static let sweepShift: Int64 = 36

    init(capacity: Int) { bounds = BoundTable(capacity: capacity) }

    func image() -> StateImage.Range {
        StateImage.Range(
            epoch: epoch, owner: owner, floor: floor, stamp: stamp, horizon: horizon, bounds: bounds.all(),
            boundFloors: bounds.floors, release: release)
    }

    /// Begins a new tenure, unless another assignment came first. Returns whether it did.
    mutating func assign(_ assignment: Assignment, index: LogIndex) -> Bool {
        guard assignment.replaces == epoch else { return false }
        floor = max(floor, horizon)
        epoch = index
        owner = Tenant(node: assignment.node, incarnation: assignment.incarnation)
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
        let sweeps = cover.stamp.ns >> RangeState.sweepShift > stamp.ns >> RangeState.sweepShift
        stamp = max(stamp, cover.stamp)
        horizon = max(horizon, cover.horizon)
        if sweeps { bounds.dropPassed(stamp - margin) }
        for bound in cover.bounds { bounds.prefetch(bound.id) }
        for bound in cover.bounds { bounds.raise(bound.id, to: bound.time, axis: stamp - margin) }
        return true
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
        bounds.replace(bounds: partial.tats, floors: partial.floors, axis: stamp - margin)
        horizon = .never
        owner = nil
        release = nil
        return true
    }
}
