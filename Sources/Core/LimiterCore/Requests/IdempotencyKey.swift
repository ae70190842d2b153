package import MillraceBasics

/// The id under which a call counts once, however often and wherever it is repeated. Only its hash is kept.
public struct IdempotencyKey: Hashable, Sendable, BitwiseCopyable {
    package let high: UInt64
    package let low: UInt64

    /// The longest id, in bytes.
    public static let maximumBytes: Int = 255
    /// How long a rule can remember ids, in nanoseconds: from five minutes to 31 days.
    public static let lives: ClosedRange<Int64> = 300_000_000_000...31 * 86_400_000_000_000
    /// How long it does by default: a day.
    public static let defaultLife: Int64 = 86_400_000_000_000
    /// How long an automatic id lasts unless it is released: an hour.
    package static let lifeOfAutomatic: Int64 = 3_600_000_000_000
    /// The ids of grants last a week at least, since payment services repeat their notices for days.
    public static let lifeOfGrants: Int64 = 7 * 86_400_000_000_000

    /// The id with this text, with or without quotes; nil unless it has 1 to ``maximumBytes`` bytes.
    public init?(_ text: RawSpan) {
        let isQuoted: Bool = text.withUnsafeBytes { $0.count > 1 && $0.first == 0x22 && $0.last == 0x22 }
        let id: RawSpan = text.extracting(isQuoted ? 1..<text.byteCount - 1 : 0..<text.byteCount)
        guard (1...IdempotencyKey.maximumBytes).contains(id.byteCount) else { return nil }
        // The log hashes it again, with its account and the cluster's secret.
        var state = SipState((0, 0))
        state.absorb(id)
        (high, low) = state.finish128()
    }

    /// The same for a string.
    public init?(_ text: String) {
        var text: String = text
        guard let key = text.withUTF8({ IdempotencyKey(UnsafeRawBufferPointer($0).bytes) }) else { return nil }
        self = key
    }
}

extension IdempotencyKey {
    /// The ``low`` word of all automatic ids. So they travel and are stored like any other.
    private static let automaticMark: UInt64 = 0x6175_746f_6d61_7469

    /// The automatic id with the same text. A client draws such an id for one call, and releases it afterwards.
    public var automatic: IdempotencyKey { IdempotencyKey(automatic: high) }

    package var isAutomatic: Bool { low == IdempotencyKey.automaticMark }

    package init(automatic number: UInt64) { (high, low) = (number, IdempotencyKey.automaticMark) }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        (high, low) = (try reader.read(), try reader.read())
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(high)
        writer.write(low)
    }
}
