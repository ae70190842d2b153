public import Basics
import NIOCore

/// The networks of the reverse proxies whose `X-Forwarded-For` a node believes.
public struct TrustedProxies: Equatable, Sendable, CustomStringConvertible {
    /// The addresses whose first `length` bits equal those of `base`, in terms of ``SocketAddress/bits``.
    private struct Network: Equatable {
        var base: UInt128
        var length: Int
        var text: String

        func contains(_ bits: UInt128) -> Bool { (bits ^ base).leadingZeroBitCount >= length }
    }

    private let networks: [Network]

    /// The proxies on the node's own machine.
    public static let loopback = TrustedProxies([
        Network(base: 0xFFFF_7F00_0000, length: 96 + 8, text: "127.0.0.0/8"),
        Network(base: 1, length: 128, text: "::1"),
    ])
    /// The maximum number of networks. Each address in `X-Forwarded-For` is compared with all of them.
    public static let maximumNetworks = 256

    private init(_ networks: [Network]) { self.networks = networks }

    /// Reads addresses and networks that commas separate, such as `10.0.0.0/8, 192.0.2.7, fd00::/8`, or `none`.
    public init(parsing text: String) throws(InvalidValue) {
        let items = text.split { $0 == "," || $0.isWhitespace }
        guard (1...TrustedProxies.maximumNetworks).contains(items.count) else {
            throw InvalidValue(
                "write 1 to \(TrustedProxies.maximumNetworks) networks, such as 10.0.0.0/8,fd00::/8, or 'none'")
        }
        self.init(items == ["none"] ? [] : try items.map(TrustedProxies.network))
    }

    /// The text that ``init(parsing:)`` reads.
    public var description: String { networks.isEmpty ? "none" : networks.map(\.text).joined(separator: ",") }

    func contains(_ address: SocketAddress) -> Bool {
        guard let bits = address.bits else { return false }
        return networks.contains { $0.contains(bits) }
    }

    private static func network(_ text: Substring) throws(InvalidValue) -> Network {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count <= 2, let base = SocketAddress(literal: parts[0].utf8)?.bits else {
            throw InvalidValue(
                "'\(text.prefix(80))' is not an IP address or a network: write it like 192.0.2.7, 10.0.0.0/8 or fd00::/8"
            )
        }
        let width = parts[0].contains(":") ? 128 : 32
        guard let prefix = parts.count == 1 ? UInt8(width) : UInt8(parts[1]), prefix <= width else {
            throw InvalidValue("'\(text.prefix(80))' is not a network: the number after '/' must be 0 to \(width)")
        }
        return Network(base: base, length: 128 - width + Int(prefix), text: String(text))
    }
}
