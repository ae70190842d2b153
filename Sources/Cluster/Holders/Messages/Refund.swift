import MillraceBasics
package import MillraceLimiterCore

/// Tells a key's owner that nobody waits for a turn any more. It is safe to repeat.
package struct Refund: Hashable, Sendable {
    /// The identities of the key, and of the bucket that has given the turn.
    package var key: BucketID
    package var bucket: BucketID
    /// The ``AdmissionID`` of the turn.
    package var turn: UInt64
    package var cost: Int64
    /// The range's epoch in its holder's log. An earlier tenure does not take it: a later one may have done so.
    package var epoch: UInt64 = 0
}

// The three fields after the cost are reserved: peers expect them, and ignore their values.

extension Refund {
    func encode(into writer: inout ByteWriter) {
        writer.write(key)
        writer.write(bucket)
        writer.write(turn)
        writer.write(varying: cost)
        writer.write(varying: cost)
        writer.write(AxisTime.never.ns)
        writer.write(varying: 0)
        writer.write(epoch)
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        try self.init(
            key: reader.readBucketID(), bucket: reader.readBucketID(), turn: reader.read(), cost: reader.readVarying())
        _ = try (reader.readVarying(), reader.read(Int64.self), reader.readVarying())
        epoch = try reader.read()
    }
}
