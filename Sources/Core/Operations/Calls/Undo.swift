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
        self.keys = keys.withoutRepeats
        note = request.note
    }

    func encode(into writer: inout ByteWriter) {
        asAcquire.encode(into: &writer)
        asReservation.encode(into: &writer)
        writer.write(keys)
        CallNote.write(note, into: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        (asAcquire, asReservation) = try (CallID(from: &reader), CallID(from: &reader))
        keys = try reader.readKeysOfCall()
        note = try CallNote.read(from: &reader)
        guard asAcquire.attempt != 0 else { throw DecodingFailure("an undo without an attempt") }
    }
}

extension [Undo.Key] {
    var withoutRepeats: [Undo.Key] {
        var seen: Set<Undo.Key> = []
        return count == 1 ? self : filter { seen.insert($0).inserted }
    }
}

extension ByteWriter {
    mutating func write(_ keys: [Undo.Key]) {
        write(each: keys) { writer, key in
            writer.write(key.account)
            writer.write(key.rule)
        }
    }
}

extension ByteReader {
    mutating func readKeysOfCall() throws(DecodingFailure) -> [Undo.Key] {
        let keys: [Undo.Key] = try readEach(limit: JointCall.maximumPermits, bytesEach: 24) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Undo.Key in
            try Undo.Key(account: reader.readBucketID(), rule: reader.read())
        }
        guard !keys.isEmpty, Set(keys.map(\.account)).count == keys.count else {
            throw DecodingFailure("a call that is taken back has no keys, or has one twice")
        }
        return keys
    }
}
