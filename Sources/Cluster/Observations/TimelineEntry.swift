/// Something that happened to the cluster and that operators want to see.
public struct TimelineEntry: Equatable, Sendable {
    /// The kind of an event; the raw value is its byte in messages.
    public enum Kind: UInt8, Sendable, CaseIterable {
        case leader, takeover, rules, members, connection, clock, disk

        /// Its machine-readable name.
        public var name: String { "\(self)" }
    }

    /// The node's wall-clock time, in milliseconds since 1970.
    public var wallTimeMs: Int64
    public var kind: Kind
    /// A one-sentence description. The same text from several nodes counts as one event.
    public var text: String

    /// The latest possible time, in the year 10,000.
    static let maximumTimeMs: Int64 = 253_402_300_800_000
    /// The maximum length of ``text``, in bytes.
    static let maximumTextBytes = 512

    public init(wallTimeMs: Int64, kind: Kind, text: String) {
        self.wallTimeMs = min(max(0, wallTimeMs), TimelineEntry.maximumTimeMs)
        self.kind = kind
        self.text = text.shortened(toBytes: TimelineEntry.maximumTextBytes)
    }
}

extension String {
    /// The text, truncated and marked if it exceeds the limit.
    func shortened(toBytes limit: Int) -> String {
        guard utf8.count > limit else { return self }
        var part = utf8.prefix(limit - "…".utf8.count)
        // The cut may lie inside a character.
        while true {
            if let beginning = String(validating: part, as: UTF8.self) { return beginning + "…" }
            part = part.dropLast()
        }
    }
}
