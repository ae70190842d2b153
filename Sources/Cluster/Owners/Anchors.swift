import LimiterCore

/// The stamp of each range, with the local clock time at which this process learnt it. A new owner continues the axis
/// from there (design, section 4).
///
/// They belong to one process, and are never stored or sent.
struct Anchors {
    private struct Anchor {
        var epoch: UInt64
        var stamp: AxisTime
        var clock: ClockTime
    }

    private var anchors: [Anchor?] = Array(repeating: nil, count: RangeID.count)

    /// A cover of `epoch` was applied; `stamp` is the range's newest one, and `clock` was read after the entry arrived.
    mutating func covered(_ range: RangeID, epoch: UInt64, stamp: AxisTime, clock: ClockTime) {
        // A cover of a newer tenure replaces the anchor even if the stamp is the same. The new axis may have fallen
        // back, so what our clock has counted since the old anchor proves nothing.
        if let known = anchors[range.index], known.stamp >= stamp, known.epoch == epoch { return }
        anchors[range.index] = Anchor(epoch: epoch, stamp: stamp, clock: clock)
    }

    /// Records the epoch and stamp from an adopted snapshot.
    mutating func restored(_ range: RangeID, epoch: UInt64, stamp: AxisTime, clock: ClockTime) {
        if let known = anchors[range.index], known.epoch == epoch, known.stamp == stamp { return }
        // Epoch 0: the stamp may come from an earlier tenure, so the next cover of any epoch has to replace this
        // anchor.
        anchors[range.index] = Anchor(epoch: 0, stamp: stamp, clock: clock)
    }

    /// Forgets all anchors, because the clock cannot be trusted. Only what the log says still counts.
    mutating func forgetAll() { anchors = Array(repeating: nil, count: RangeID.count) }

    /// The last tenure whose cover this process saw applied.
    func epoch(of range: RangeID) -> UInt64? { anchors[range.index]?.epoch }

    /// A reading that the range's axis has certainly reached: the last stamp, plus what our clock has counted since,
    /// less the drift. `stamp` is the range's newest stamp in the log.
    func axis(of range: RangeID, stamp: AxisTime, at now: ClockTime, drift: DriftBound) -> AxisTime {
        guard let anchor = anchors[range.index] else { return stamp }
        return max(stamp, anchor.stamp + drift.shortest(max(0, now - anchor.clock)))
    }
}
