import MillraceBasics

/// The number by which messages and the log name a plan. It follows from the name, so it survives changes of the rule.
public struct PlanID: Hashable, Sendable, BitwiseCopyable {
    package let rawValue: UInt64

    /// No plan: the rule's own limits.
    public static let none = PlanID(rawValue: 0)

    /// The rule's own limits, even if the key looks like an address in a plan's range. No name has this number.
    package static let outsideRanges = PlanID(rawValue: 1)

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// A short form for owners. It is never 0.
    package var number: UInt32 { UInt32(truncatingIfNeeded: rawValue ^ rawValue >> 32) | 1 << 31 }

    /// The plan with this name.
    public init(name: String) {
        // Requests name plans, so this must not allocate.
        var hash = FNV1a()
        for byte in name.utf8 { hash.combine(UInt64(byte)) }
        rawValue = hash.value | 1 << 63
    }
}
