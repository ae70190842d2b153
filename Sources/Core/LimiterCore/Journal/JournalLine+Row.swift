import MillraceBasics

extension JournalLine {
    /// What a line says of its row in the export, beside the plan and the tokens. Times are not rounded.
    public struct Row: Hashable, Sendable {
        /// The dates of the row's window. No other window of the key has the same start.
        public var start: Int64
        public var end: Int64
        /// When the key has left the row's plan; nil if that is still the window's plan.
        public var leftAt: Int64?
        /// The row's limit after the line; nil if its plan has no quota with this period.
        public var limit: Int64?
        /// The changes of the row's overage, and of the tokens that credits have paid for.
        public var overage: Int64 = 0
        public var fromCredits: Int64 = 0
        /// The tokens that a grant has added to the limit. A replay takes a repeated grant back with a negative number.
        public var granted: Int64 = 0
        /// The change of the tokens that were overage until the limit rose, and that a lower limit would take back.
        public var forgiven: Int64 = 0

        public init(start: Int64, end: Int64, limit: Int64?) {
            self.start = start
            self.end = end
            self.limit = limit
        }
    }
}

extension JournalLine.Row {
    /// The optional parts of an encoded row. An ordinary call in a month has none, and takes about eight bytes.
    private struct Parts: OptionSet {
        let rawValue: UInt8

        static let fractions = Parts(rawValue: 1)
        static let leftAt = Parts(rawValue: 2)
        static let changes = Parts(rawValue: 4)
    }

    private static let second: Int64 = 1_000_000_000
    /// The size of its encoding at most.
    static let maximumBytes: Int = 80

    /// `window` is the start that the line shows. Usually it is the exact one, which then takes no bytes.
    func encode(into writer: inout ByteWriter, window: Int64) {
        var parts: Parts = []
        if start != window || end < start || (end &- start) % Self.second != 0 { parts.insert(.fractions) }
        if leftAt != nil { parts.insert(.leftAt) }
        if overage != 0 || fromCredits != 0 || granted != 0 || forgiven != 0 { parts.insert(.changes) }
        writer.write(parts.rawValue)
        if parts.contains(.fractions) {
            writer.write(start)
            writer.write(end)
        } else {
            writer.write(varying: (end - start) / Self.second)
        }
        writer.write(varying: limit.map { $0 + 1 } ?? 0)
        if let leftAt { writer.write(leftAt) }
        guard parts.contains(.changes) else { return }
        let signs: UInt8 = (overage < 0 ? 1 : 0) | (fromCredits < 0 ? 2 : 0)
        writer.write(signs | (granted < 0 ? 4 : 0) | (forgiven < 0 ? 8 : 0))
        writer.write(varying: abs(overage))
        writer.write(varying: abs(fromCredits))
        writer.write(varying: abs(granted))
        writer.write(varying: abs(forgiven))
    }

    init(from reader: inout ByteReader, window: Int64) throws(DecodingFailure) {
        let parts = Parts(rawValue: try reader.read())
        if parts.contains(.fractions) {
            start = try reader.read()
            end = try reader.read()
        } else {
            start = window
            end = window &+ (try reader.readVarying(upTo: 1 << 33)) * Self.second
        }
        if case let number = try reader.readVarying(), number > 0 { limit = number - 1 }
        if parts.contains(.leftAt) { leftAt = try reader.read(Int64.self) }
        guard parts.contains(.changes) else { return }
        let signs: UInt8 = try reader.read()
        overage = try reader.readVarying() * (signs & 1 == 0 ? 1 : -1)
        fromCredits = try reader.readVarying() * (signs & 2 == 0 ? 1 : -1)
        granted = try reader.readVarying() * (signs & 4 == 0 ? 1 : -1)
        forgiven = try reader.readVarying() * (signs & 8 == 0 ? 1 : -1)
    }
}
