package import MillraceLimiterCore

/// A key that stands for a visitor. Visitors get no invoice, and would fill the memory if their windows were kept as
/// long as those of customers.
package enum VisitorKey: Sendable {
    /// An IP address, or a range of them.
    case address
    /// What middleware counts a request by if it has no key.
    case anonymous

    /// Nil for a customer's key.
    package init?(_ key: KeyBytes) {
        let kind: VisitorKey? = key.withBytes { bytes in
            if bytes.starts(with: "address:".utf8) { return .anonymous }
            // Most keys need no parser: an address has its first dot or colon among its first five bytes.
            guard bytes.prefix(5).contains(where: { $0 == UInt8(ascii: ".") || $0 == UInt8(ascii: ":") }) else {
                return nil
            }
            return AddressRange(bytes).map { _ in .address }
        }
        guard let kind else { return nil }
        self = kind
    }
}

extension Account {
    /// The policy whose spans say how long its windows are kept: that of its rule, or the one for the rule's visitors.
    /// `end` is that of its latest window.
    mutating func policy(_ policy: AccountPolicy, keeping end: Int64, as key: KeyBytes?) -> AccountPolicy {
        guard let brief = policy.ofVisitors, let kind = (key ?? name?.key).flatMap(VisitorKey.init) else {
            return policy
        }
        if kind == .address { effects.append(.keepBriefly(until: end)) }
        return brief
    }
}
