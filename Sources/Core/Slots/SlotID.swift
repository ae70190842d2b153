import MillraceBasics

/// The name of a slot that a caller has, or waits for: 128 random bits, so that nobody can guess it.
public struct SlotID: Hashable, Comparable, Sendable, BitwiseCopyable, CustomStringConvertible {
    public let high: UInt64
    public let low: UInt64

    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Generates a random id.
    public init(from generator: inout some RandomNumberGenerator) {
        self.init(high: generator.next(), low: generator.next())
    }

    /// Reads what ``description`` writes: 32 hexadecimal digits.
    public init?(_ text: some StringProtocol) {
        guard text.utf8.count == 32, text.utf8.allSatisfy({ SlotID.digits.contains($0) }),
            let high = UInt64(text.prefix(16), radix: 16), let low = UInt64(text.dropFirst(16), radix: 16)
        else { return nil }
        self.init(high: high, low: low)
    }

    private static let digits = Set("0123456789abcdef".utf8)

    public static func < (a: SlotID, b: SlotID) -> Bool { a.high != b.high ? a.high < b.high : a.low < b.low }

    public var description: String { high.hexadecimal() + low.hexadecimal() }
}
