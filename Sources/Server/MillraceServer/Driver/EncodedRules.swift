import Holders
import LimiterCore
import NIOCore

/// The rules as embedded clients get them. All clients share one copy of the bytes, whenever they connect.
struct EncodedRules {
    private struct Part {
        var rules: [VersionedRule]
        var bytes: ByteBuffer
        /// The rules without the features that older clients do not support.
        var older: ByteBuffer
        /// The same for clients of release d699631.
        var first: ByteBuffer
    }

    private var parts: [UInt16: Part] = [:]

    /// The size of all parts, in bytes.
    var count: Int { parts.values.reduce(0) { $0 + $1.bytes.readableBytes } }

    /// The bytes that follow ``ClientCodec/encodeBeginning(of:)``.
    mutating func bytes(of message: ClientRules, forOlderClient isOlder: Bool = false) -> ByteBuffer {
        let part = part(of: message)
        return isOlder ? part.older : part.bytes
    }

    /// The bytes that follow ``FirstReleaseCodec/encodeBeginning(of:)``.
    mutating func bytesForFirstRelease(of message: ClientRules) -> ByteBuffer { part(of: message).first }

    private mutating func part(of message: ClientRules) -> Part {
        if let part = parts[message.part], part.rules == message.rules { return part }
        // The rules have changed, and may need fewer parts now.
        parts = parts.filter { $0.key < message.parts }
        let bytes = ByteBuffer(bytes: ClientCodec.encode(message.rules))
        // An older client would treat a trial rule as a malformed message and close the connection.
        let known = message.rules.filter { $0.rule.tries == nil }
        let older = known.count == message.rules.count ? bytes : ByteBuffer(bytes: ClientCodec.encode(known))
        let plain = FirstReleaseCodec.known(of: known)
        let first = plain == known ? older : ByteBuffer(bytes: ClientCodec.encode(plain))
        let part = Part(rules: message.rules, bytes: bytes, older: older, first: first)
        parts[message.part] = part
        return part
    }
}
