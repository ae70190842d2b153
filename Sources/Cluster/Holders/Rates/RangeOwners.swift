import MillraceBasics
import MillraceLimiterCore

/// The process that answers for each range, as far as a holder knows: for a node the range's owner, for a client the
/// node that it is connected to.
struct RangeOwners {
    private var processes: [NodeProcessID?] = Array(repeating: nil, count: RangeID.count)
    /// When each range lost its owner; nil while it has one.
    private var lostAt: [ClockTime?] = Array(repeating: nil, count: RangeID.count)
    /// The newest epoch of each range in this node's own log; a client has none.
    private var epochs: [UInt64] = Array(repeating: 0, count: RangeID.count)

    subscript(range: RangeID) -> NodeProcessID? { processes[range.index] }
    func epoch(of range: RangeID) -> UInt64 { epochs[range.index] }
    func contains(_ process: NodeProcessID) -> Bool { processes.contains(process) }

    /// How long a range has had no owner, in nanoseconds.
    func timeWithoutOwner(of range: RangeID, now: ClockTime) -> Int64 { now - (lostAt[range.index] ?? now) }

    mutating func set(_ process: NodeProcessID?, epoch: UInt64, of range: RangeID) {
        (processes[range.index], epochs[range.index]) = (process, epoch)
    }

    /// Notes the time at which the owners of these ranges (one bit each) were set.
    mutating func changed(_ ranges: UInt64, now: ClockTime) {
        for range in RangeMask(ranges) { lostAt[range.index] = self[range] == nil ? lostAt[range.index] ?? now : nil }
    }
}
