/// How a rule finds the address of a reverse proxy's visitor, and which of its requests it counts.
public struct VisitorOptions: Hashable, Sendable {
    /// The header field in which a trusted proxy names the address; nil for `X-Forwarded-For`.
    public let addressField: String?
    /// How many bits of an IPv6 address make a key.
    public let ipv6Prefix: Int
    /// The methods that count, sorted and in upper case; empty if all do.
    public let methods: [String]

    /// What a rule has unless it says otherwise.
    public static let standard = try! VisitorOptions()
    /// The possible values of ``ipv6Prefix``.
    public static let ipv6Prefixes: ClosedRange<Int> = 1...128
    /// The maximum number of methods.
    public static let maximumMethods: Int = 32
    /// The longest method, in bytes.
    public static let maximumMethodLength: Int = 32

    public init(addressField: String? = nil, ipv6Prefix: Int = 64, methods: [String] = []) throws(RuleError) {
        if let addressField, !KeySource.isHeaderName(addressField) {
            throw RuleError(
                "'\(addressField.prefix(80))' is not the name of a header: write only the name, such as X-Real-IP")
        }
        guard Self.ipv6Prefixes.contains(ipv6Prefix) else { throw RuleError("'ipv6Prefix' must be from 1 to 128") }
        guard methods.count <= Self.maximumMethods else {
            throw RuleError("\(methods.count) methods, and the maximum is \(Self.maximumMethods)")
        }
        if let other = methods.first(where: { !Self.isMethod($0.utf8) }) {
            throw RuleError("'\(other.prefix(80))' is not a method: write a list such as [POST, PUT]")
        }
        (self.addressField, self.ipv6Prefix) = (addressField, ipv6Prefix)
        self.methods = Set(methods.map { $0.uppercased() }).sorted()
    }

    /// Whether requests with this method count. Anything that is not a method does.
    public func counts(method: some Collection<UInt8>) -> Bool {
        methods.isEmpty || !Self.isMethod(method)
            || methods.contains { $0.utf8.elementsEqual(method) { $0 | 0x20 == $1 | 0x20 } }
    }

    private static func isMethod(_ text: some Collection<UInt8>) -> Bool {
        let letters: ClosedRange<UInt8> = UInt8(ascii: "a")...UInt8(ascii: "z")
        return (1...maximumMethodLength).contains(text.count)
            && text.allSatisfy { letters.contains($0 | 0x20) || $0 == UInt8(ascii: "-") }
    }
}
