import Crypto
import Foundation
import MillraceBasics

/// A message that a third node relays, with the signature of its origin.
///
///     format       UInt8     ``format``
///     incarnation  UInt64    of the origin
///     addressee    UInt64    the incarnation of the destination, as far as the origin knows it; otherwise 0
///     time         UInt64    microseconds since 1970 on the origin's clock, and more than in its last message
///     credential   counted   ``RelayCredential``; empty if the destination should have it already
///     signature    64 bytes  Ed25519, of everything but the credential, and of the ids of both nodes
///     message                the rest
struct SignedMessage: Equatable {
    var incarnation: UInt64
    var addressee: UInt64
    var time: UInt64
    var credential: ArraySlice<UInt8> = []
    var signature: ArraySlice<UInt8> = []
    var message: ArraySlice<UInt8>

    /// Messages without a signature begin with the number of their own format, which never gets this large. So a node
    /// that does not support signatures refuses a signed message as one from a newer version.
    static let format: UInt8 = 255
    static let signatureBytes = 64
    /// The number of bytes that are added to a message, without a credential.
    static let overheadBytes = 1 + 3 * 8 + 4 + signatureBytes
    /// The same with the longest credential.
    static let maximumOverheadBytes = overheadBytes + RelayCredential.maximumBytes

    /// What the origin signs. `ends` are the ids of the origin and the destination.
    func signedBytes(_ ends: (origin: NodeID, destination: NodeID)) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: "Millrace relayed message".utf8)
        writer.write(Self.format)
        writer.write(ends.origin.rawValue)
        writer.write(ends.destination.rawValue)
        for number in [incarnation, addressee, time] { writer.write(number) }
        // Ed25519 makes two slow passes over its input, so sign a hash instead.
        writer.write(raw: Array(SHA256.hash(data: message)))
        return writer.bytes
    }

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: Self.maximumOverheadBytes + message.count)
        writer.write(Self.format)
        for number in [incarnation, addressee, time] { writer.write(number) }
        writer.write(counted: credential)
        writer.write(raw: signature)
        writer.write(raw: message)
        return writer.bytes
    }

    static func read(_ body: ArraySlice<UInt8>) throws(RelayFault) -> SignedMessage {
        guard body.first == format else { throw .unsigned }
        var reader = ByteReader(slice: body.dropFirst())
        do {
            return SignedMessage(
                incarnation: try reader.read(), addressee: try reader.read(), time: try reader.read(),
                credential: try reader.readCounted(limit: RelayCredential.maximumBytes),
                signature: try reader.read(rawCount: signatureBytes),
                message: try reader.read(rawCount: reader.remaining))
        } catch {
            throw .malformed(error)
        }
    }
}
