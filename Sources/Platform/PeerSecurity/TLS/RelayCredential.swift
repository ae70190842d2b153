import Foundation
import MillraceBasics

/// Shows that a key for relayed messages belongs to the node that a certificate names.
///
/// Each process signs with a fresh key of its own, because a signature by the certificate's key may take a millisecond.
/// The certificate's key only signs the fresh one. (TLS has the same idea: RFC 9345, delegated credentials.)
///
///     key           32 bytes  the public key, Ed25519
///     certificates  UInt32, then each counted: DER, the node's own first, then those between it and the authority
///     signature     counted   of the key, by the key of the node's own certificate
struct RelayCredential: Equatable {
    var key: [UInt8]
    var certificates: [[UInt8]]
    var signature: [UInt8]

    static let keyBytes = 32
    /// The maximum length of an encoded credential, in bytes.
    static let maximumBytes = 16 << 10
    /// The maximum number of certificates. The more there are, the longer a check takes.
    static let maximumCertificates = 4

    /// What the certificate's key signs.
    static func signedBytes(_ key: [UInt8]) -> [UInt8] { Array("Millrace key for relayed messages".utf8) + key }

    func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: key)
        writer.write(each: certificates) { $0.write(counted: $1) }
        writer.write(counted: signature)
        return writer.bytes
    }

    static func read(_ bytes: [UInt8]) throws(RelayFault) -> RelayCredential {
        var reader = ByteReader(bytes)
        do {
            let credential = RelayCredential(
                key: Array(try reader.read(rawCount: keyBytes)),
                certificates: try reader.readEach(limit: maximumCertificates, bytesEach: 4) {
                    reader throws(DecodingFailure) in Array(try reader.readCounted())
                }, signature: Array(try reader.readCounted()))
            try reader.finish()
            return credential
        } catch {
            throw .malformed(error)
        }
    }
}
