import LimiterCore

/// For each key, the part of its usage that is there only because a crashed owner may have handed it out without a
/// bound. It drains first, and stays time under a slower rate (docs/internals/proof.md, "Rules that change").
///
/// It has only keys that were opened within six seconds of a crash, and only for that long.
struct CrashCosts {
    private var ends: [BucketID: AxisTime] = [:]
    private var lastEnd: AxisTime = .never

    func time(of id: BucketID, at axis: AxisTime) -> Int64 {
        axis < lastEnd ? max(0, (ends[id] ?? axis) - axis) : 0
    }

    mutating func add(_ time: Int64, to id: BucketID, at axis: AxisTime) {
        guard time > 0 else { return }
        let end: AxisTime = axis + self.time(of: id, at: axis) + time
        (ends[id], lastEnd) = (end, max(lastEnd, end))
    }

    mutating func shorten(of id: BucketID, to end: AxisTime) {
        if let old = ends[id] { ends[id] = min(old, end) }
    }

    mutating func expire(at axis: AxisTime) {
        if axis >= lastEnd { ends = [:] }
    }
}
