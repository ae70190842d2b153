import MillraceHolders
import MillraceNodeRuntime
import MillraceOwners

// A message has only one encoding, except that some kinds have reserved fields, which are skipped.

extension PeerMessage {
    /// Whether it says all that these bytes do.
    func isFaithful(to bytes: [UInt8]) -> Bool {
        let again: [UInt8] = PeerCodec.encode(self)
        switch self {
        case .coordination(.report), .coordination(.answer), .coordination(.verdicts):
            return again.count <= bytes.count && (try? PeerCodec.decode(again[...])) == self
        default: return again == bytes
        }
    }
}

extension ClientMessage {
    /// Whether it says all that these bytes do.
    func isFaithful(to bytes: [UInt8]) -> Bool {
        let again: [UInt8] = ClientCodec.encode(self)
        switch self {
        case .report, .answer, .verdicts, .callReply:
            return again.count <= bytes.count && (try? ClientCodec.decode(again[...])) == self
        default: return again == bytes
        }
    }
}
