import MillraceLimiterCore
import MillraceWire
import NIOCore
import NIOHTTP1

/// Whom a reverse proxy asks about. It finds the visitor's key, and treats all header fields as the visitor's work.
///
/// Whoever asks is a proxy, wherever it runs. It could name any key in another call, so doubting it protects nothing.
struct Visitor {
    private let fields: HTTPHeaders
    let options: VisitorOptions
    /// Nil if the system does not tell it, as for a connection that has been reset.
    private(set) var address: CountedAddress?
    /// The field in which the proxy should have named an address, and has not.
    private(set) var faultyField: String?

    static let forwardedField: String = "X-Forwarded-For"
    /// The method of the proxy's own request says nothing: most always ask with GET or HEAD.
    static let methodField: String = "X-Forwarded-Method"

    /// Begins the key of a visitor that lacks the rule's header field. No value of that field makes such a key, so
    /// nobody can use up the tokens of another's address.
    private static let addressPrefix = "address:"

    init(fields: HTTPHeaders, peer: SocketAddress?, proxies: TrustedProxies, options: VisitorOptions = .standard) {
        (self.fields, self.options) = (fields, options)
        var named: SocketAddress?
        if let field = options.addressField {
            named = readAddress(from: field, behind: proxies)
            if named == nil { faultyField = field }
        }
        if named == nil { named = readAddress(from: Visitor.forwardedField, behind: proxies) }
        address = (named ?? peer)?.bits.map(CountedAddress.init)
    }

    /// Whether the rule counts this request. It does unless the proxy names a method that the rule omits.
    var isCounted: Bool {
        options.methods.isEmpty || lacksMethod
            || fields[Visitor.methodField].contains { options.counts(method: $0.utf8) }
    }

    /// Whether the rule needs the method, and the request does not name it.
    var lacksMethod: Bool { !options.methods.isEmpty && !fields.contains(name: Visitor.methodField) }

    /// The addresses that a key names, if any.
    static func range(in key: [UInt8]) -> AddressRange? {
        AddressRange(key.dropFirst(key.starts(with: addressPrefix.utf8) ? addressPrefix.utf8.count : 0))
    }

    /// The key of the visitors from an address that an operator has written; nil if that is no address, or is the key.
    static func key(meantBy text: [UInt8], in rule: Rule) -> String? {
        guard let range = range(in: text) else { return nil }
        let counted: String = CountedAddress(range.base).key(ipv6Prefix: rule.visitors.ipv6Prefix)
        guard range.length == 128 || AddressRange(counted.utf8)?.contains(range) == true else { return nil }
        let key: String = (rule.keySource == .address ? "" : addressPrefix) + counted
        return key.utf8.elementsEqual(text) ? nil : key
    }

    /// The key, of any length.
    func key(from source: KeySource, isSecret: Bool = false) -> [UInt8] {
        guard case .header(let name) = source else { return Array(countedAddress.utf8) }
        // Some proxies join repeated fields with commas. What a visitor appends must not give it a new key.
        let first = (fields.first(name: name) ?? "").utf8.prefix { $0 != UInt8(ascii: ",") }.trimmed
        guard !first.isEmpty else { return Array((Visitor.addressPrefix + countedAddress).utf8) }
        // Whoever has seen a fingerprint in a bill must not be counted as its owner.
        if first.starts(with: Visitor.addressPrefix.utf8) || isSecret && KeyFingerprint.isFingerprint(first) {
            return Array("header:".utf8) + first
        }
        return source.hasScheme ? KeySpelling.withUsualScheme(Array(first)) : Array(first)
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
        guard values.dropFirst().allSatisfy({ $0.elementsEqual(first) { $0.lowercased == $1.lowercased } }) else {
            return .ambiguous
        }
        return .named(String(decoding: first.prefix(Rule.maximumNameLength + 1).map(\.lowercased), as: UTF8.self))
    }

    private var countedAddress: String { address?.key(ipv6Prefix: options.ipv6Prefix) ?? "unknown" }

    /// Each proxy appends the address from which it got the request. So the entries are true from the right up to the
    /// first one that is no trusted proxy, and the visitor may have written the rest.
    private mutating func readAddress(from field: String, behind proxies: TrustedProxies) -> SocketAddress? {
        var address: SocketAddress?
        var entries = fields[field].flatMap {
            $0.utf8.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
        }
        while address.map(proxies.contains) ?? true, let entry = entries.popLast() {
            guard let next = Visitor.address(in: entry) else {
                faultyField = field
                break
            }
            address = next
        }
        return address
    }

    /// Reads one address. Some proxies add a port, with or without brackets, and a zone to an IPv6 address.
    private static func address(in entry: Substring.UTF8View) -> SocketAddress? {
        let host = entry.trimmed.prefix { $0 != UInt8(ascii: "%") }
        if host.first == UInt8(ascii: "[") {
            return SocketAddress(literal: host.dropFirst().prefix { $0 != UInt8(ascii: "]") })
        }
        return SocketAddress(literal: host)
            ?? host.lastIndex(of: UInt8(ascii: ":")).flatMap { SocketAddress(literal: host[..<$0]) }
    }
}

extension UInt8 {
    fileprivate var lowercased: UInt8 { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(self) ? self | 0x20 : self }
    fileprivate var isBlank: Bool { self == UInt8(ascii: " ") || self == UInt8(ascii: "\t") }
}

extension Substring.UTF8View {
    fileprivate var trimmed: Self {
        var rest = drop { $0.isBlank }
        while rest.last?.isBlank == true { rest = rest.dropLast() }
        return rest
    }
}
