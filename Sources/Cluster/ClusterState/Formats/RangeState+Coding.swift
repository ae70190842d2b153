import MillraceBasics
import MillraceLimiterCore

extension RangeState {
    /// Reads a range of a snapshot, as ``StateImage`` has written it.
    mutating func read(from reader: inout ByteReader, format: Format) throws(DecodingFailure) {
        epoch = try reader.read()
        let (node, incarnation) = (try reader.read(UInt32.self), try reader.read(UInt64.self))
        owner = node == 0 ? nil : NodeProcessID(node: NodeID(node), incarnation: incarnation)
        (floor, stamp, horizon) = (try reader.readPoint(), try reader.readPoint(), try reader.readPoint())
        bounds.reset(floors: try reader.readFloors())
        bounds.load(try reader.readBounds(format))
        let count = try reader.read(UInt32.self)
        let received = try reader.readEach(limit: Int(count), bytesEach: 4) {
            (reader: inout ByteReader) throws(DecodingFailure) -> UInt32 in try reader.read()
        }
        let (tats, floors) = (try reader.readBounds(format), try reader.readFloors())
        if count > 0 { release = PartialRelease(count: count, received: received, tats: tats, floors: floors) }
        wideFloor = floor
        guard format >= .keys else { return }
        (wideFloor, isLegacy, appliedBounds) = (try reader.readPoint(), try reader.readBool(), try reader.read())
        guard appliedBounds < 1 << 62 else { throw DecodingFailure("\(appliedBounds) bounds in one tenure") }
        (coveredEpoch, axisLag) = (try reader.read(), try reader.readAxisLag())
        estimates = try reader.readEach(limit: ClusterMembers.maximumCount, bytesEach: 12) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Estimate in
            Estimate(node: try reader.readNode(), axis: try reader.readPoint())
        }
        guard format >= .calls else { return }
        for queue in try reader.readQueues(limit: .max) { queues.set(queue) }
        followed = try reader.read()
    }
}
