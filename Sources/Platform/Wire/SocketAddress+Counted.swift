package import NIOCore

extension SocketAddress {
    /// The IP address as limits count it. One IPv6 host usually has a whole /64 network, so that network counts as one
    /// address.
    package var countedAddress: String? { bits.map { CountedAddress($0).key(ipv6Prefix: 64) } }

    /// The IP address as a number. An IPv4 address counts as `::ffff:a.b.c.d`, as sockets for both families have it.
    package var bits: UInt128? {
        // On all systems, `sockaddr_in` and `sockaddr_in6` have the address in these bytes.
        switch self {
        case .v4(let v4): withUnsafeBytes(of: v4.address) { $0[4..<8].reduce(0xFFFF) { $0 << 8 | UInt128($1) } }
        case .v6(let v6): withUnsafeBytes(of: v6.address) { $0[8..<24].reduce(0) { $0 << 8 | UInt128($1) } }
        case .unixDomainSocket: nil
        }
    }
}
