import MillraceBasics
package import MillraceLimiterCore

/// Says that a node has given no verdict on its own attempt of an acquire or a reservation.
///
/// It is not an ``Undo``, since another node may have admitted a repeat. It names one attempt by its
/// ``CallID/serial``, so it does no harm if that attempt has never reached the log, or was withdrawn before.
public struct Withdrawal: Hashable, Sendable {
    package let id: CallID
    /// Each key once.
    package let keys: [Undo.Key]
    package let note: CallNote?

    /// Nil unless the operation is an attempt that can be withdrawn.
    package init?(of operation: AccountOperation) {
        let permits: [AccountRequest] =
            switch operation {
            case .request(let request): [request]
            case .call(let call): call.permits
            default: []
            }
        guard let id = permits.first?.id, id.serial != 0 else { return nil }
        self.id = id
        keys = permits.map { Undo.Key(account: $0.account, rule: $0.limits.rule ?? 0) }.withoutRepeats
        note = permits.lazy.compactMap(\.note).first
    }

    /// The same, but also nil if the outcome shows that the attempt has neither counted nor been replayed.
    package init?(of operation: AccountOperation, after outcome: AccountOutcome) {
        let answers: [AccountAnswer] =
            switch outcome {
            case .answer(let answer): [answer]
            case .call(let call): call.permits
            default: []
            }
        guard answers.contains(where: { $0.result == .admitted || $0.result == .replayed }) else { return nil }
        self.init(of: operation)
    }

    func encode(into writer: inout ByteWriter) {
        id.encode(into: &writer)
        writer.write(keys)
        CallNote.write(note, into: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        id = try CallID(from: &reader)
        keys = try reader.readKeysOfCall()
        note = try CallNote.read(from: &reader)
        guard id.serial != 0 else { throw DecodingFailure("a withdrawal without an attempt") }
    }
}
