import MillraceLimiterCore

/// The part of each key's usage that is only the cost of a crash: the slack that the crashed owner may have handed out.
/// This part drains first, and takes no longer under a slower rate (docs/internals/proof.md, "Rules that change").
///
/// It lists only keys that were opened within six seconds of a crash, and only for that long.
struct CrashCosts {
    private var ends: [BucketID: AxisTime] = [:]
    private var lastEnd: AxisTime = .never

    func time(of id: BucketID, at axis: AxisTime) -> Int64 {
        axis < lastEnd ? max(0, (ends[id] ?? axis) - axis) : 0
    }

    mutating func add(_ time: Int64, to id: BucketID, at axis: AxisTime) {
        let end: AxisTime = axis + self.time(of: id, at: axis) + time
        (ends[id], lastEnd) = (end, max(lastEnd, end))
    }

    /// Notes that a key's own usage now begins at `start`.
    mutating func end(of id: BucketID, by start: AxisTime) {
        if let old = ends[id] { ends[id] = min(old, start) }
    }

    mutating func expire(at axis: AxisTime) { if axis >= lastEnd { ends = [:] } }
}
