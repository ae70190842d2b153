import NIOCore

extension SocketAddress {
    /// The maximum length of an IP address as text, in bytes.
    private static let maximumLiteralBytes = 45

    /// Reads an IP address without a port, brackets or a zone.
    init?(literal bytes: some Collection<UInt8>) {
        // For a zone, NIO would ask the system about its interfaces. And it stops reading at a zero.
        guard bytes.count <= SocketAddress.maximumLiteralBytes,
            !bytes.contains(where: { $0 == UInt8(ascii: "%") || $0 == 0 }),
            let address = try? SocketAddress(ipAddress: String(decoding: bytes, as: UTF8.self), port: 0)
        else { return nil }
        self = address
    }

    /// The IP address as a number. An IPv4 address counts as `::ffff:a.b.c.d`, as sockets for both families have it.
    var bits: UInt128? {
        // On all systems, `sockaddr_in` and `sockaddr_in6` have the address in these bytes.
        switch self {
        case .v4(let v4): withUnsafeBytes(of: v4.address) { $0[4..<8].reduce(0xFFFF) { $0 << 8 | UInt128($1) } }
        case .v6(let v6): withUnsafeBytes(of: v6.address) { $0[8..<24].reduce(0) { $0 << 8 | UInt128($1) } }
        case .unixDomainSocket: nil
        }
    }
}
