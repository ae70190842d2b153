import LimiterCore
import NIOCore
import NIOHTTP1
import Wire

/// Whom a reverse proxy asks about. It finds the visitor's key, and treats all header fields as the visitor's work.
struct Visitor {
    let fields: HTTPHeaders
    /// Where the connection comes from. If that is no trusted proxy, it counts as the visitor.
    let peer: SocketAddress?
    let proxies: TrustedProxies

    static let forwardedField = "X-Forwarded-For"

    /// Begins the key of a visitor that lacks the rule's header field. No value of that field makes such a key, so
    /// nobody can use up the tokens of another's address.
    private static let addressPrefix = "address:"

    /// The key, of any length.
    func key(from source: KeySource) -> [UInt8] {
        guard case .header(let name) = source else { return Array(countedAddress.utf8) }
        // Some proxies join repeated fields with commas. What a visitor appends must not give it a new key.
        let first = (fields.first(name: name) ?? "").utf8.prefix { $0 != UInt8(ascii: ",") }.trimmed
        guard !first.isEmpty else { return Array((Visitor.addressPrefix + countedAddress).utf8) }
        if first.starts(with: Visitor.addressPrefix.utf8) { return Array("header:".utf8) + first }
        return name.lowercased() == "authorization" ? Visitor.credentials(first) : Array(first)
    }

    /// Whether the field with the key has several different values. The application might read any of them.
    func isAmbiguous(for source: KeySource) -> Bool {
        guard case .header(let name) = source else { return false }
        let values = fields[name]
        return values.dropFirst().contains { !$0.utf8.elementsEqual(values[0].utf8) }
    }

    /// What a header field says about the visitor's plan.
    enum NamedPlan: Equatable {
        case absent
        case named(String)
        /// It has different values. One may be the proxy's, and nobody knows which.
        case ambiguous
    }

    func plan(in field: String) -> NamedPlan {
        let values: [Substring.UTF8View] = fields[field].flatMap { $0.utf8.split(separator: UInt8(ascii: ",")) }
            .map(\.trimmed).filter { !$0.isEmpty }
        guard let first = values.first else { return .absent }
        guard values.dropFirst().allSatisfy({ $0.elementsEqual(first) }) else { return .ambiguous }
        return .named(String(decoding: first.prefix(Rule.maximumNameLength + 1), as: UTF8.self))
    }

    /// Whether the sender of the request is a proxy that the node does not trust, or pretends to be one.
    var hasUntrustedProxy: Bool {
        peer.map { !proxies.contains($0) } == true && fields.contains(name: Visitor.forwardedField)
    }

    /// Each proxy appends the address from which it got the request. So the entries are true from the right up to the
    /// first one that is no trusted proxy, and the visitor may have written the rest.
    private var countedAddress: String {
        var address = peer
        var entries = fields[Visitor.forwardedField].flatMap {
            $0.utf8.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
        }
        while let proxy = address, proxies.contains(proxy), let next = entries.popLast().flatMap(Visitor.address) {
            address = next
        }
        // The system does not tell the address of a connection that has been reset.
        return address?.countedAddress ?? "unknown"
    }

    /// Reads an entry of `X-Forwarded-For`. Some proxies add a port, and brackets or a zone to an IPv6 address.
    private static func address(in entry: Substring.UTF8View) -> SocketAddress? {
        var host = entry.trimmed
        if host.first == UInt8(ascii: "[") {
            host = host.dropFirst().prefix { $0 != UInt8(ascii: "]") }
        } else if host.count(where: { $0 == UInt8(ascii: ":") }) == 1 {
            host = host.prefix { $0 != UInt8(ascii: ":") }
        }
        return SocketAddress(literal: host.prefix { $0 != UInt8(ascii: "%") })
    }

    /// One spelling, such as `Bearer abc`, for all values of `Authorization` that HTTP takes for the same.
    private static func credentials(_ value: Substring.UTF8View) -> [UInt8] {
        let scheme = value.prefix { !$0.isBlank }
        guard scheme.endIndex < value.endIndex else { return Array(value) }
        let spelled = scheme.enumerated().map { i, byte -> UInt8 in
            guard (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20) else { return byte }
            return i == 0 ? byte & ~0x20 : byte | 0x20
        }
        return spelled + [UInt8(ascii: " ")] + value[scheme.endIndex...].trimmed
    }
}

extension UInt8 {
    fileprivate var isBlank: Bool { self == UInt8(ascii: " ") || self == UInt8(ascii: "\t") }
}

extension Substring.UTF8View {
    fileprivate var trimmed: Self {
        var rest = drop { $0.isBlank }
        while rest.last?.isBlank == true { rest = rest.dropLast() }
        return rest
    }
}
