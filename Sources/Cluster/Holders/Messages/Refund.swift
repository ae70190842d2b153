import MillraceBasics
package import MillraceLimiterCore

/// Tokens that a key's owner has admitted, and that were not used: the rest of a reservation, those of a call that
/// the log has refused afterwards, or a turn that was given up.
package struct Refund: Hashable, Sendable {
    /// The identities of the key, and of the bucket that they were taken from.
    package var key: BucketID
    package var bucket: BucketID
    /// The id of their reservation, or the ``AdmissionID`` of their turn; otherwise 0.
    package var reservation: UInt64
    package var cost: Int64
    package var unused: Int64
    package var takenAt: AxisTime
    /// How long the whole cost takes to drain at least, in nanoseconds. If it is 0, the owner takes back only a
    /// reservation or a turn that it knows, which is safe to repeat.
    package var drainTime: Int64
    /// The range's epoch in its holder's log. An earlier tenure takes no repeat: a later one may have had the first.
    package var epoch: UInt64 = 0

    package var isRepeat: Bool { drainTime <= 0 }
}

extension Refund {
    func encode(into writer: inout ByteWriter) {
        writer.write(key)
        writer.write(bucket)
        writer.write(reservation)
        writer.write(varying: cost)
        writer.write(varying: unused)
        writer.write(takenAt.ns)
        writer.write(varying: drainTime)
        writer.write(epoch)
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        self.init(
            key: try reader.readBucketID(), bucket: try reader.readBucketID(), reservation: try reader.read(),
            cost: try reader.readVarying(), unused: try reader.readVarying(), takenAt: AxisTime(ns: try reader.read()),
            drainTime: try reader.readVarying(), epoch: try reader.read())
    }
}
