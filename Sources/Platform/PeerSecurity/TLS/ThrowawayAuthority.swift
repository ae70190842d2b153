import Crypto
public import Foundation
import SwiftASN1
import X509

/// A temporary certificate authority for trying out TLS on this machine.
public struct ThrowawayAuthority: Sendable {
    private let key = P256.Signing.PrivateKey()
    private let name: DistinguishedName
    private let certificate: Certificate

    /// A certificate with its key, as PEM.
    public struct Made: Sendable {
        public var certificate: String
        public var key: String
    }

    /// - Parameter now: the certificates are valid for a month, starting an hour earlier.
    public init(now: Date = Date()) throws {
        name = try DistinguishedName { CommonName("Millrace throwaway authority") }
        certificate = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: .init(key.publicKey),
            notValidBefore: now.addingTimeInterval(-3_600), notValidAfter: now.addingTimeInterval(30 * 86_400),
            issuer: name, subject: name, signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
                Critical(KeyUsage(keyCertSign: true))
            }, issuerPrivateKey: .init(key))
    }

    /// The authority's own certificate, as PEM.
    public var pem: String { get throws { try certificate.serializeAsPEM().pemString } }

    /// Makes a certificate for names, `localhost` and 127.0.0.1 by default.
    public func make(
        for hosts: [String] = ["localhost"], addresses: [[UInt8]] = [[127, 0, 0, 1]], now: Date = Date(),
        lasting seconds: TimeInterval = 29 * 86_400
    ) throws -> Made {
        let key = P256.Signing.PrivateKey()
        let names =
            hosts.map { GeneralName.dnsName($0) }
            + addresses.map { .ipAddress(ASN1OctetString(contentBytes: $0[...])) }
        let certificate = try Certificate(
            version: .v3, serialNumber: .init(), publicKey: .init(key.publicKey),
            notValidBefore: now.addingTimeInterval(-3_000), notValidAfter: now.addingTimeInterval(seconds),
            issuer: name, subject: try DistinguishedName { CommonName("Millrace node") },
            signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.notCertificateAuthority)
                SubjectAlternativeNames(names)
                try ExtendedKeyUsage([.serverAuth, .clientAuth])
            }, issuerPrivateKey: .init(self.key))
        return Made(certificate: try certificate.serializeAsPEM().pemString, key: key.pemRepresentation)
    }
}
