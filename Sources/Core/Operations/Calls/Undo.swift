import MillraceBasics
package import MillraceLimiterCore

/// Says that one invocation of an acquire or a reservation must not be billed.
public struct Undo: Hashable, Sendable {
    /// One of the call's keys.
    package struct Key: Hashable, Sendable {
        package let account: BucketID
        /// The hash of its rule.
        package let rule: UInt64

        package init(account: BucketID, rule: UInt64) { (self.account, self.rule) = (account, rule) }
    }

    /// The id that the call has had as an acquire, and as a reservation. Both name the invocation.
    package var asAcquire: CallID
    package let asReservation: CallID
    /// Each key once.
    package let keys: [Key]
    package var note: CallNote?

    /// `request` is that of ``Call/init(undoing:key:attempt:)``, and `keys` has one for each of its permits.
    package init(of request: borrowing PendingRequest, keys: [Key]) {
        (asAcquire, asReservation) = CallID.candidates(forUndo: request)
        var seen: Set<Key> = []
        self.keys = keys.count == 1 ? keys : keys.filter { seen.insert($0).inserted }
        note = request.note
    }

    func encode(into writer: inout ByteWriter) {
        asAcquire.encode(into: &writer)
        asReservation.encode(into: &writer)
        writer.write(each: keys) { writer, key in
            writer.write(key.account)
            writer.write(key.rule)
        }
        CallNote.write(note, into: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        (asAcquire, asReservation) = try (CallID(from: &reader), CallID(from: &reader))
        keys = try reader.readEach(limit: JointCall.maximumPermits, bytesEach: 24) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Key in
            try Key(account: reader.readBucketID(), rule: reader.read())
        }
        note = try CallNote.read(from: &reader)
        guard !keys.isEmpty, Set(keys.map(\.account)).count == keys.count, asAcquire.attempt != 0 else {
            throw DecodingFailure("an undo without keys or without an attempt")
        }
    }
}
