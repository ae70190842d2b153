import Crypto
import Foundation
import MillraceBasics
import NIOSSL
import SwiftASN1
import Testing
import X509
import _CryptoExtras

@testable import MillracePeerSecurity

@Suite("Credentials for relayed messages")
struct RelayCredentialTests {
    private let root = P256.Signing.PrivateKey()
    private let name = try! DistinguishedName { CommonName("authority") }
    private let relayKey = Curve25519.Signing.PrivateKey()

    private func authority() throws -> Certificate {
        try Certificate(
            version: .v3, serialNumber: .init(), publicKey: .init(root.publicKey), notValidBefore: Date() - 60,
            notValidAfter: Date() + 600, issuer: name, subject: name, signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
            },
            issuerPrivateKey: .init(root))
    }

    private func certificate(
        for key: Certificate.PrivateKey, purposes: [ExtendedKeyUsage.Usage] = [.serverAuth, .clientAuth]
    ) throws -> Certificate {
        try Certificate(
            version: .v3, serialNumber: .init(), publicKey: key.publicKey, notValidBefore: Date() - 60,
            notValidAfter: Date() + 600, issuer: name, subject: try DistinguishedName { CommonName("node") },
            signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                SubjectAlternativeNames([.dnsName("one")])
                Critical(try ExtendedKeyUsage(purposes))
            }, issuerPrivateKey: .init(root))
    }

    private func nio(_ certificate: Certificate) throws -> NIOSSLCertificate {
        try NIOSSLCertificate(bytes: Array(certificate.serializeAsPEM().pemString.utf8), format: .pem)
    }

    private func relays(_ chain: [Certificate], pem: String) throws -> RelayAuthority {
        try RelayAuthority(
            key: relayKey.publicKey, certificates: chain.map(nio), pem: pem, authorities: [nio(authority())])
    }

    enum Kind: CaseIterable { case p256, p384WithParameters, p521, rsa }

    @Test("Every kind of key that nodes use for TLS can sign", arguments: Kind.allCases)
    func kinds(_ kind: Kind) async throws {
        let key: Certificate.PrivateKey =
            switch kind {
            case .p256: .init(P256.Signing.PrivateKey())
            case .p384WithParameters: .init(P384.Signing.PrivateKey())
            case .p521: .init(P521.Signing.PrivateKey())
            case .rsa: .init(try _RSA.Signing.PrivateKey(keySize: .bits2048))
            }
        // As `openssl ecparam -genkey` writes it.
        let parameters = "-----BEGIN EC PARAMETERS-----\nBgUrgQQAIg==\n-----END EC PARAMETERS-----\n"
        let pem = (kind == .p384WithParameters ? parameters : "") + (try key.serializeAsPEM().pemString)
        let relays = try relays([certificate(for: key)], pem: pem)
        #expect(relays.isWithinLimits)
        let checked = await relays.check(relays.credential, ofNodeAt: "one")
        #expect(try checked.result.get().key.rawRepresentation == relayKey.publicKey.rawRepresentation)
    }

    @Test("A certificate that is only for clients is not enough")
    func purposes() async throws {
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let pem = try key.serializeAsPEM().pemString
        let relays = try relays([certificate(for: key, purposes: [.clientAuth])], pem: pem)
        let checked = await relays.check(relays.credential, ofNodeAt: "one")
        #expect(throws: RelayFault.self) { try checked.result.get() }
    }

    @Test("As many certificates as allowed can be read, and not one more; the same is true for their bytes")
    func limits() throws {
        func credential(_ certificates: [[UInt8]]) -> [UInt8] {
            RelayCredential(key: Array(repeating: 1, count: 32), certificates: certificates, signature: [2]).encoded()
        }
        let most = RelayCredential.maximumCertificates
        let good = try RelayCredential.read(credential(Array(repeating: [3], count: most)))
        #expect(good.certificates.count == most && good.signature == [2])
        #expect(throws: RelayFault.self) {
            try RelayCredential.read(credential(Array(repeating: [3], count: most + 1)))
        }

        func message(_ bytes: Int) -> [UInt8] {
            SignedMessage(
                incarnation: 1, addressee: 2, time: 3, credential: ArraySlice(repeating: 4, count: bytes),
                signature: ArraySlice(repeating: 5, count: SignedMessage.signatureBytes), message: [6]
            ).encoded()
        }
        let longest = message(RelayCredential.maximumBytes)
        #expect(longest.count == SignedMessage.maximumOverheadBytes + 1)
        #expect(try SignedMessage.read(longest[...]).message == [6])
        #expect(throws: RelayFault.self) { try SignedMessage.read(message(RelayCredential.maximumBytes + 1)[...]) }
    }
}
