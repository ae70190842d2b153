import Foundation
import NIOCore
import NIOSSL

/// One of the names for which a certificate was issued.
enum CertificateName: Equatable, CustomStringConvertible {
    case host(String)
    case address([UInt8])

    static func names(of certificate: NIOSSLCertificate) -> [CertificateName] {
        (certificate._subjectAlternativeNames()).compactMap { name in
            let contents = Array(name.contents)
            return switch name.nameType {
            case .dnsName: .host(String(decoding: contents, as: UTF8.self).lowercased())
            case .ipAddress: .address(contents)
            default: nil
            }
        }
    }

    /// Why a certificate cannot belong to the node at `host`; nil if it can.
    static func objection(to certificate: NIOSSLCertificate, for host: String) -> String? {
        let names = names(of: certificate)
        guard !names.contains(where: { $0.covers(host) }) else { return nil }
        return
            "its certificate is for \(names.isEmpty ? "no host" : names.map(\.description).joined(separator: ", ")), not for"
            + " '\(host)', which is its address in --cluster: give each node a certificate for its own host"
    }

    /// Whether a certificate with this name may be used at `host`, a name or a numeric address.
    func covers(_ host: String) -> Bool {
        switch self {
        case .address(let bytes): bytes == Self.bytes(ofAddress: host)
        case .host(let name):
            name == host.lowercased()
                // A wildcard matches one label of a name, and no part of an address.
                || name.hasPrefix("*.") && Self.bytes(ofAddress: host) == nil
                    && host.lowercased().drop(while: { $0 != "." }) == name.dropFirst()
        }
    }

    private static func bytes(ofAddress text: String) -> [UInt8]? {
        switch try? SocketAddress(ipAddress: text, port: 0) {
        case .v4(let address)?: withUnsafeBytes(of: address.address.sin_addr) { Array($0) }
        case .v6(let address)?: withUnsafeBytes(of: address.address.sin6_addr) { Array($0) }
        default: nil
        }
    }

    var description: String {
        switch self {
        case .host(let name): name
        case .address(let bytes) where bytes.count == 4: bytes.map(String.init).joined(separator: ".")
        case .address(let bytes): bytes.map { String($0, radix: 16) }.joined(separator: ":")
        }
    }
}
