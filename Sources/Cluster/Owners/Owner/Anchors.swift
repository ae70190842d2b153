import MillraceClusterState
import MillraceLimiterCore

/// Each range's last stamp, with this process's clock reading for it. A new owner continues the axis from there
/// (design, section 4). If the stamp was 100.0 two seconds ago, the new axis begins at 102.0, less the drift.
struct Anchors {
    private struct Anchor {
        var epoch: UInt64
        var stamp: AxisTime
        /// A time at which the axis had reached the stamp.
        var clock: ClockTime
        /// When the stamp's cover was applied; nil if it came in another way.
        var appliedAt: ClockTime?
    }

    private var anchors: [Anchor?] = Array(repeating: nil, count: RangeID.count)

    /// How far an anchor may be behind its axis without being renewed, in nanoseconds.
    static let maximumLag: Int64 = 200_000_000

    /// How often an anchor has begun a new epoch, has caught up, or was dropped.
    private(set) var changes: UInt64 = 0

    /// A cover of `epoch` was applied; `stamp` is the range's newest one, and `clock` was read after the entry arrived.
    mutating func covered(_ range: RangeID, epoch: UInt64, stamp: AxisTime, clock: ClockTime, drift: DriftBound) {
        // A cover of a newer tenure replaces the anchor even if the stamp is the same. The new axis may have fallen
        // back, so what our clock has counted since the old anchor proves nothing.
        if let known = anchors[range.index], known.stamp >= stamp, known.epoch == epoch { return }
        // An anchor from an entry that was applied late is behind by as much.
        let lag = anchors[range.index].map { stamp - $0.stamp - (clock - $0.clock) } ?? 0
        if anchors[range.index]?.epoch != epoch || lag > Anchors.maximumLag { changes += 1 }
        var anchor = Anchor(epoch: epoch, stamp: stamp, clock: clock, appliedAt: clock)
        // The last cover of a leader that has died is applied only after an election. The previous cover then tells
        // more exactly when the axis reached this stamp.
        if let known = anchors[range.index], known.epoch == epoch, let appliedAt = known.appliedAt {
            anchor.clock = min(clock, appliedAt + drift.longest(stamp - known.stamp))
        }
        anchors[range.index] = anchor
    }

    /// Takes a stamp that includes the length of an outage, unless this process's anchor is already as far.
    mutating func measured(_ stamp: Stamp, clock: ClockTime, drift: DriftBound) {
        guard
            epoch(of: stamp.range) != stamp.epoch
                || axis(of: stamp.range, stamp: .never, at: clock, drift: drift) < stamp.axis
        else { return }
        anchors[stamp.range.index] = Anchor(epoch: stamp.epoch, stamp: stamp.axis, clock: clock)
        changes += 1
    }

    /// Takes a reading that an owner has sent directly. It is fresher than a cover's stamp, which has waited for a
    /// commit.
    mutating func told(_ reading: Stamp, clock: ClockTime, drift: DriftBound) {
        if epoch(of: reading.range) == reading.epoch { measured(reading, clock: clock, drift: drift) }
    }

    /// Records the epoch and stamp from an adopted snapshot.
    mutating func restored(_ range: RangeID, epoch: UInt64, stamp: AxisTime, clock: ClockTime) {
        if let known = anchors[range.index], known.epoch == epoch, known.stamp == stamp { return }
        // Epoch 0: the stamp may come from an earlier tenure, so the next cover of any epoch has to replace this
        // anchor.
        anchors[range.index] = Anchor(epoch: 0, stamp: stamp, clock: clock)
        changes += 1
    }

    /// Handles a clock that may have stopped or jumped since `trusted`. Anchors keep the time up to that reading. If
    /// `trusted` is nil, they are dropped.
    mutating func distrustClock(since trusted: ClockTime?, now: ClockTime, drift: DriftBound) {
        anchors = anchors.map { anchor in
            guard let anchor, let trusted else { return nil }
            let stamp: AxisTime = anchor.stamp + drift.shortest(max(0, trusted - anchor.clock))
            return Anchor(epoch: anchor.epoch, stamp: stamp, clock: now)
        }
        changes += 1
    }

    /// The epoch of the range's anchor: the last one in which this process saw a cover applied, or an outage measured.
    func epoch(of range: RangeID) -> UInt64? { anchors[range.index]?.epoch }

    /// A reading that the range's axis has certainly reached: the last stamp, plus what our clock has counted since,
    /// less the drift. `stamp` is the range's newest stamp in the log.
    func axis(of range: RangeID, stamp: AxisTime, at now: ClockTime, drift: DriftBound) -> AxisTime {
        guard let anchor = anchors[range.index] else { return stamp }
        return max(stamp, anchor.stamp + drift.shortest(max(0, now - anchor.clock)))
    }
}
