/// A caller's IP address, as limits count it.
package struct CountedAddress: Equatable, Sendable {
    /// An IPv4 address is `::ffff:a.b.c.d`, even if it has come through NAT64.
    package let bits: UInt128

    /// The first 96 bits of an IPv4 address, and those that NAT64 gives it (RFC 6052).
    private static let (mapped, translated): (UInt128, UInt128) = (0xFFFF, 0x64_FF9B << 64)
    /// The first 48 bits of a network's own translators (RFC 8215). They may put the IPv4 address anywhere after them.
    private static let translatedLocally: UInt128 = 0x64_FF9B_0001

    package init(_ bits: UInt128) {
        self.bits = bits >> 32 == Self.translated ? Self.mapped << 32 | bits & 0xFFFF_FFFF : bits
    }

    /// An IPv4 address, or the network with the first 1 to 128 bits of an IPv6 address, such as `2001:db8:9:0::/64`.
    /// Usage is stored under this text, so its spelling must not change.
    package func key(ipv6Prefix: Int) -> String {
        guard bits >> 32 != Self.mapped else { return ipv4Text }
        let length: Int = bits >> 80 == Self.translatedLocally ? 128 : ipv6Prefix
        let network: UInt128 = bits & ~(UInt128.max >> length)
        let groups: [String] = stride(from: 0, to: length, by: 16).map { (start: Int) in
            String(UInt16(truncatingIfNeeded: network >> (112 - start)), radix: 16)
        }
        return groups.joined(separator: ":") + (groups.count < 8 ? "::" : "") + "/\(length)"
    }

    /// Each link of a proxy's chain needs it, so it allocates nothing.
    private var ipv4Text: String {
        String(unsafeUninitializedCapacity: 15) { text in
            var count: Int = 0
            func add(_ byte: UInt8) {
                text[count] = byte
                count += 1
            }
            for shift in stride(from: 24, through: 0, by: -8) {
                let number = UInt8(truncatingIfNeeded: bits >> shift)
                if number >= 100 { add(UInt8(ascii: "0") + number / 100) }
                if number >= 10 { add(UInt8(ascii: "0") + number / 10 % 10) }
                add(UInt8(ascii: "0") + number % 10)
                if shift > 0 { add(UInt8(ascii: ".")) }
            }
            return count
        }
    }
}
