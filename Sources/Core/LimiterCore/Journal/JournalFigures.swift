/// The figures of the journal, for operators. Times are in nanoseconds.
public struct JournalFigures: Hashable, Sendable {
    /// How far one reader is behind.
    public struct Reader: Hashable, Sendable {
        public var name: String
        /// The lines that it has not acknowledged, and how long the oldest of them has waited.
        public var waiting: UInt64
        public var oldestAge: Int64

        public init(name: String, waiting: UInt64, oldestAge: Int64) {
            (self.name, self.waiting, self.oldestAge) = (name, waiting, oldestAge)
        }
    }

    /// Whether any rule has a journal.
    public var isInUse: Bool = false
    /// How many lines there have been, and how many of them have gone before all readers have acknowledged them.
    public var lines: UInt64 = 0
    public var dropped: UInt64 = 0
    /// How many lines the outbox has.
    public var waiting: UInt64 = 0
    /// The used part of the outbox. At 1 it is full, and charges may take it beyond that.
    public var used: Double = 0
    /// How long the oldest line has waited.
    public var oldestAge: Int64 = 0
    /// When the outbox will be full if lines come as they have lately, and none is freed; nil if it has none.
    public var timeLeft: Int64?
    public var whenFull: JournalChange.WhenFull = .refuse
    /// By name.
    public var readers: [Reader] = []

    public init() {}
}
