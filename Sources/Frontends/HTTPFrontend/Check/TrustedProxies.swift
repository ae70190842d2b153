public import MillraceBasics
import MillraceLimiterCore
import MillraceWire
import NIOCore

/// The networks of the proxies in front of the one that asks. A node passes over their addresses in `X-Forwarded-For`.
public struct TrustedProxies: Equatable, Sendable, CustomStringConvertible {
    private let networks: [AddressRange]

    /// The proxies on the node's own machine.
    public static let loopback = try! TrustedProxies(parsing: "127.0.0.0/8,::1")
    /// The maximum number of networks. Each address in `X-Forwarded-For` is compared with all of them.
    public static let maximumNetworks = 256

    private init(_ networks: [AddressRange]) { self.networks = networks }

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
    public var description: String { networks.isEmpty ? "none" : networks.map(\.description).joined(separator: ",") }

    func contains(_ address: SocketAddress) -> Bool {
        guard let bits = address.bits else { return false }
        return networks.contains { $0.contains(address: bits) }
    }

    private static func network(_ text: Substring) throws(InvalidValue) -> AddressRange {
        if let network = AddressRange(text.utf8) { return network }
        throw InvalidValue(
            "'\(text.prefix(80))' is not an IP address or a network: write it like 192.0.2.7, 10.0.0.0/8 or fd00::/8")
    }
}
