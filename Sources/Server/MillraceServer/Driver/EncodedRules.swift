import MillraceHolders
import MillraceLimiterCore
import NIOCore

/// The rules as embedded clients get them. All clients share one copy of the bytes, whenever they connect.
struct EncodedRules {
    private var parts: [UInt16: (rules: [VersionedRule], bytes: ByteBuffer)] = [:]

    /// The size of all parts, in bytes.
    var count: Int { parts.values.reduce(0) { $0 + $1.bytes.readableBytes } }

    /// The bytes that follow ``ClientCodec/encodeBeginning(of:)``.
    mutating func bytes(of message: ClientRules) -> ByteBuffer {
        if let part = parts[message.part], part.rules == message.rules { return part.bytes }
        // The rules have changed, and may need fewer parts now.
        parts = parts.filter { $0.key < message.parts }
        let bytes = ByteBuffer(bytes: ClientCodec.encode(message.rules))
        parts[message.part] = (message.rules, bytes)
        return bytes
    }
}
