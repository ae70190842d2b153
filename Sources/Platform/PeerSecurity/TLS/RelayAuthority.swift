import Crypto
import Foundation
import MillraceBasics
import MillracePeerTransport
import NIOSSL
import SwiftASN1
import X509

/// Provides this node's credential for relayed messages, and verifies those of other nodes. It is built from the node's
/// certificate files.
final class RelayAuthority: Sendable {
    /// This node's credential, encoded.
    let credential: [UInt8]
    private let authorities: CertificateStore

    /// The signature algorithms for certificates, one for each kind of key.
    private static let algorithms: [Certificate.SignatureAlgorithm] = [
        .ecdsaWithSHA256, .sha256WithRSAEncryption, .ed25519,
    ]

    /// - Parameters:
    ///   - key: this process's key for relayed messages.
    ///   - certificates: the node's own first.
    ///   - pem: the private key of the first certificate.
    init(
        key: Curve25519.Signing.PublicKey, certificates: [NIOSSLCertificate], pem: String,
        authorities: [NIOSSLCertificate]
    ) throws {
        // Some tools write the parameters of a curve before its key.
        guard let document = try PEMDocument.parseMultiple(pemString: pem).first(where: { $0.isPrivateKey }) else {
            throw RelayFault("there is no private key")
        }
        let own = try Certificate.PrivateKey(pemDocument: document)
        guard let algorithm = own.supportedSignatureAlgorithms.first(where: Self.algorithms.contains) else {
            throw RelayFault("the private key has an unknown kind")
        }
        let raw = Array(key.rawRepresentation)
        let credential = RelayCredential(
            key: raw, certificates: try certificates.map { try $0.toDERBytes() },
            signature: try own.sign(bytes: RelayCredential.signedBytes(raw), signatureAlgorithm: algorithm)
                .rawRepresentation)
        self.credential = credential.encoded()
        self.authorities = CertificateStore(try authorities.map { try Certificate(derEncoded: $0.toDERBytes()) })
    }

    /// Whether other nodes will read the credential.
    var isWithinLimits: Bool {
        credential.count <= RelayCredential.maximumBytes && (try? RelayCredential.read(credential)) != nil
    }

    /// Checks the credential of the node at `host`.
    func check(_ credential: [UInt8], ofNodeAt host: String) async -> CheckedCredential {
        let result: Result<CheckedCredential.Key, RelayFault>
        do throws(RelayFault) {
            result = .success(try await key(in: .read(credential), ofNodeAt: host))
        } catch {
            result = .failure(error)
        }
        return CheckedCredential(credential: credential, host: host, authority: self, result: result)
    }

    /// Why another node with the same authority would refuse this one at `host`; nil if it would not.
    func ownFault(at host: String) async -> RelayFault? {
        guard case .failure(let fault) = await check(credential, ofNodeAt: host).result else { return nil }
        return fault
    }

    private func key(
        in credential: RelayCredential, ofNodeAt host: String
    ) async throws(RelayFault) -> CheckedCredential.Key {
        guard let chain = try? credential.certificates.map({ try Certificate(derEncoded: $0) }), let leaf = chain.first,
            let certificate = try? NIOSSLCertificate(bytes: credential.certificates[0], format: .der)
        else { throw RelayFault("its certificate cannot be read") }
        if let objection = CertificateName.objection(to: certificate, for: host) { throw RelayFault(objection) }
        var verifier = Verifier(rootCertificates: authorities) {
            RFC5280Policy()
            NodePurposePolicy()
        }
        let result = await verifier.validate(leaf: leaf, intermediates: CertificateStore(chain.dropFirst()))
        guard case .validCertificate(let validated) = result else {
            throw RelayFault(certificate.fault(at: Date()).text)
        }
        let signed = RelayCredential.signedBytes(credential.key)
        guard
            Self.algorithms.contains(where: {
                leaf.publicKey.isValidSignature(credential.signature, for: signed, signatureAlgorithm: $0)
            }), let key = try? Curve25519.Signing.PublicKey(rawRepresentation: credential.key)
        else { throw .forged }
        return CheckedCredential.Key(key: key, expires: validated.map(\.notValidAfter).min() ?? leaf.notValidAfter)
    }
}

/// The result of checking a credential.
struct CheckedCredential {
    struct Key {
        var key: Curve25519.Signing.PublicKey
        /// When the first of the certificates expires.
        var expires: Date
    }

    let credential: [UInt8]
    let host: String
    let authority: RelayAuthority
    let result: Result<Key, RelayFault>

    /// Whether this result still applies to the node. If not, the credential must be checked again.
    func isValid(at host: String, _ authority: RelayAuthority) -> Bool {
        self.host == host && self.authority === authority
    }
}

/// Certificates of nodes must be issued for servers and for clients, because nodes are both.
private struct NodePurposePolicy: VerifierPolicy {
    /// ``CertificateName`` compares the names.
    let verifyingCriticalExtensions: [ASN1ObjectIdentifier] = [
        .X509ExtensionID.extendedKeyUsage, .X509ExtensionID.subjectAlternativeName,
    ]

    func chainMeetsPolicyRequirements(chain: UnverifiedCertificateChain) -> PolicyEvaluationResult {
        do {
            guard let purposes = try chain.leaf.extensions.extendedKeyUsage, !purposes.contains(.any),
                !purposes.contains(.serverAuth) || !purposes.contains(.clientAuth)
            else { return .meetsPolicy }
        } catch {
            return .failsToMeetPolicy(reason: "\(error)")
        }
        return .failsToMeetPolicy(reason: "the certificate is not for servers and clients")
    }
}

extension PEMDocument {
    fileprivate var isPrivateKey: Bool { discriminator.hasSuffix("PRIVATE KEY") }
}
