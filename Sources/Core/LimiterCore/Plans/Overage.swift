package import MillraceBasics

/// What a key uses in one window beyond its quota and its credits, and how much of that it may use.
public struct Overage: Hashable, Sendable {
    /// Under all plans of the window. Charges can take it above ``allowed``.
    public var used: Int64
    /// The overage of the key's plan, or the key's ``KeyTerms/cap`` if that is lower.
    public var allowed: Int64

    /// The overage of a plan that refuses nothing.
    public static let unlimited: Int64 = Quota.maximumTokens

    public init(used: Int64, allowed: Int64) { (self.used, self.allowed) = (used, allowed) }

    public var isUnlimited: Bool { allowed >= Overage.unlimited }

    /// The tokens that may still be used.
    public var left: Int64 { isUnlimited ? Overage.unlimited : max(0, allowed - used) }
}

extension ByteWriter {
    package mutating func write(overage: Overage?) {
        write(overage != nil)
        guard let overage else { return }
        for tokens in [overage.used, overage.allowed] { write(varying: tokens) }
    }
}

extension ByteReader {
    package mutating func readOverage() throws(DecodingFailure) -> Overage? {
        try readBool() ? Overage(used: readVarying(), allowed: readVarying(upTo: Overage.unlimited)) : nil
    }
}
