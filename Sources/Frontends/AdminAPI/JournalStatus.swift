/// How far the journal's readers are behind: the answer to `GET /v1/journal/readers`, and a part of ``ClusterStatus``.
public struct JournalStatus: Codable, Equatable, Sendable {
    public struct Reader: Codable, Equatable, Sendable {
        public var name: String
        /// The lines that it has not acknowledged.
        public var waiting: Int
        /// The age of the oldest of them; 0 if there is none.
        public var oldestAgeMs: Int64

        public init(name: String, waiting: Int, oldestAgeMs: Int64) {
            (self.name, self.waiting, self.oldestAgeMs) = (name, waiting, oldestAgeMs)
        }
    }

    /// The lines that not all readers have acknowledged.
    public var waitingLines: Int
    /// The age of the oldest of them; 0 if there is none.
    public var oldestAgeSeconds: Int64
    /// The part of the outbox that they fill, rounded down to hundredths. Charges may take it beyond 1.
    public var outboxUsed: Double
    /// How many lines have ever gone unacknowledged, because the outbox was full.
    public var droppedLines: UInt64
    /// When the outbox will be full if no line is freed; nil if none waits.
    public var secondsLeft: Int64?
    /// `refuse` or `drop`. Nodes of version 0.5 lack these two fields.
    public var whenFull: String?
    public var readers: [Reader]?

    /// From this part of the outbox on, there is a warning. The alerts for Prometheus have the same thresholds.
    private static let halfFull: Double = 0.5
    /// There is an earlier one if a line has waited twice as long as the archive leaves it, and a day fills the outbox.
    private static let longWait: Int64 = 600
    private static let shortNotice: Int64 = 86_400

    public init(waitingLines: Int, oldestAgeSeconds: Int64, outboxUsed: Double, droppedLines: UInt64) {
        (self.waitingLines, self.oldestAgeSeconds) = (waitingLines, oldestAgeSeconds)
        (self.outboxUsed, self.droppedLines) = (outboxUsed, droppedLines)
    }

    /// How full the outbox is, and what follows from that.
    package var forecast: String {
        let effect: String =
            whenFull == "refuse" ? "new calls under a journal are refused" : "its oldest lines are dropped"
        guard outboxUsed < 1 else { return "The journal's outbox is full, so \(effect)." }
        let when: String =
            secondsLeft.map { "If no line is freed, it is full in \(Self.span($0)). Then" } ?? "When it is full,"
        return "The journal's outbox is \(Int((100 * max(0, outboxUsed)).rounded())) % full. \(when) \(effect)."
    }

    /// Nil unless it needs attention.
    var problem: String? {
        let isStalled: Bool = oldestAgeSeconds >= Self.longWait && secondsLeft ?? .max < Self.shortNotice
        guard outboxUsed >= Self.halfFull || isStalled else { return nil }
        guard let slowest = readers?.max(by: { $0.waiting < $1.waiting }) else {
            return "\(forecast) It has no reader: start one, such as 'millrace-archive copy', or run "
                + "'millrace journal when-full drop'."
        }
        return
            "\(forecast) The reader '\(slowest.name)' is \(Self.span(slowest.oldestAgeMs / 1_000)) behind: start it, "
            + "or run 'millrace journal readers --remove \(slowest.name)'."
    }

    /// A time in a unit of which it has at least two, such as "90 minutes".
    package static func span(_ seconds: Int64) -> String {
        let units: [(name: String, seconds: Int64)] = [("days", 86_400), ("hours", 3_600), ("minutes", 60)]
        return units.first { seconds >= 2 * $0.seconds }.map { "\(seconds / $0.seconds) \($0.name)" } ?? "\(seconds) s"
    }
}
