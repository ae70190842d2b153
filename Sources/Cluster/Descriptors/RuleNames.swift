import MillraceBasics
import MillraceLimiterCore

/// The names of the rules that the limits of a ``Domain`` become: `envoy.DOMAIN.PATH`, as in `envoy.web.user_vip`.
///
/// Rule names are shorter than Envoy's names and use a smaller character set. If a name has to be altered, a hash keeps
/// it unique.
extension Domain {
    /// The name prefix of all rules that come from domains.
    public static let ruleNamePrefix: String = AccountPolicy.prefixOfDomains
    /// The maximum length of a rule's name.
    static let maximumRuleNameLength = 64
    private static let maximumPartLength = 24

    /// The name prefix of this domain's rules.
    public var ruleNamePrefix: String { Domain.ruleNamePrefix(of: name) }

    public static func ruleNamePrefix(of domain: String) -> String {
        ruleNamePrefix + plain([domain], maximumLength: maximumPartLength) + "."
    }

    /// The name of the rule for a limit. `path` has the keys and values from the top of the tree down.
    public static func ruleName(domain: String, path: [(key: String, value: String)]) -> String {
        let prefix = ruleNamePrefix(of: domain)
        let parts = path.map { $0.value.isEmpty ? $0.key : $0.key + "_" + $0.value }
        return prefix + plain(parts, maximumLength: maximumRuleNameLength - prefix.utf8.count)
    }

    /// The parts, joined with dots, in characters that a rule's name may have.
    private static func plain(_ parts: [String], maximumLength: Int) -> String {
        let bytes = Array(parts.map { Array($0.utf8.map(plain)) }.joined(separator: [UInt8(ascii: ".")]))
        let isUnchanged = zip(parts, bytes.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false))
            .allSatisfy { $0.utf8.elementsEqual($1) }
        if isUnchanged, (1...maximumLength).contains(bytes.count) { return String(decoding: bytes, as: UTF8.self) }
        let digits = String(hash(parts), radix: 16)
        let suffix = "-" + String(repeating: "0", count: hashDigits - digits.count) + digits
        return String(decoding: bytes.prefix(maximumLength - suffix.utf8.count), as: UTF8.self) + suffix
    }

    private static func plain(_ byte: UInt8) -> UInt8 {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"): byte
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): byte | 0x20
        default: UInt8(ascii: "-")
        }
    }

    private static let hashDigits = 12

    /// A hash of 48 bits. It needs no secret, because the file's author chooses all its names.
    private static func hash(_ parts: [String]) -> UInt64 {
        // The byte 0xff never occurs in UTF-8, so it marks the end of a part.
        let bytes: [UInt8] = parts.flatMap { Array($0.utf8) + [0xff] }
        return FNV1a.hash(bytes) >> 16
    }
}
