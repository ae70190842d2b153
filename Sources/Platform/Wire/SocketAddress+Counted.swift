package import NIOCore

extension SocketAddress {
    /// The IP address as limits count it. One IPv6 host usually has a whole /64 network, so that network counts as one
    /// address.
    package var countedAddress: String? {
        guard case .v6(let v6) = self else { return ipAddress }
        // On all systems, `sockaddr_in6` has the address in these bytes.
        let bytes = withUnsafeBytes(of: v6.address) { Array($0[8..<24]) }
        // A socket for both families reports IPv4 callers as ::ffff:a.b.c.d.
        if bytes.starts(with: repeatElement(0, count: 10) + [0xFF, 0xFF]) {
            return bytes.suffix(4).map { String($0) }.joined(separator: ".")
        }
        let groups = stride(from: 0, to: 8, by: 2).map { String(Int(bytes[$0]) << 8 | Int(bytes[$0 + 1]), radix: 16) }
        return groups.joined(separator: ":") + "::/64"
    }
}
