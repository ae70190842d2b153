import MillraceBasics
import MillraceHolders
import MillraceLimiterCore

/// The messages of embedded clients of release d699631, which speak format 2.
///
/// Format 3 only added to it. So this uses ``ClientCodec``, omits the additions, and changes the first byte.
enum FirstReleaseCodec {
    private static let format: UInt8 = 2

    /// Encodes any message but the rules.
    static func encode(_ message: ClientMessage) -> [UInt8] {
        guard case .answer(var answer) = message else { return relabelled(ClientCodec.encode(message)) }
        // The client then does not ask for tokens that others give back. It may refuse more, and never admits more.
        for index in answer.items.indices { answer.items[index].mayFall = false }
        return relabelled(ClientCodec.encode(.answer(answer)))
    }

    static func encodeBeginning(of rules: ClientRules) -> [UInt8] { relabelled(ClientCodec.encodeBeginning(of: rules)) }

    /// The rules without limits of concurrency, which the client would treat as malformed.
    static func known(of rules: [VersionedRule]) -> [VersionedRule] {
        rules.map { versioned in
            var versioned = versioned
            versioned.rule.concurrency = nil
            return versioned
        }
    }

    static func decode(_ bytes: ArraySlice<UInt8>) throws(DecodingFailure) -> ClientMessage {
        guard bytes.first == format else { throw DecodingFailure("a message that is not of the client's format, 2") }
        return try ClientCodec.decode(([ClientCodec.formatVersion] + bytes.dropFirst())[...])
    }

    private static func relabelled(_ bytes: [UInt8]) -> [UInt8] {
        var bytes = bytes
        bytes[0] = format
        return bytes
    }
}
