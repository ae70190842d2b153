/// A quota that a caller brings with its request, as `INCREX` does. A key has one such window, whatever the numbers.
public struct CallerWindow: Hashable, Sendable, BitwiseCopyable {
    /// When the window ends, if this request opens it.
    public enum End: Hashable, Sendable, BitwiseCopyable {
        /// After so many nanoseconds.
        case after(Int64)
        /// At the next multiple of so many nanoseconds since 1970.
        case aligned(Int64)
        /// With this unit of the calendar, in UTC.
        case calendar(CalendarUnit)
        /// At this time, in nanoseconds since 1970.
        case at(Int64)
    }

    /// How other limiters count, where that differs from a rule's quota.
    public struct Options: OptionSet, Hashable, Sendable, BitwiseCopyable {
        public let rawValue: UInt8

        public init(rawValue: UInt8) { self.rawValue = rawValue }

        /// The tokens of refused requests count too, until the window is used up.
        public static let countsRefused = Options(rawValue: 1)
        /// A request that does not fit takes what is left, and is admitted.
        public static let saturates = Options(rawValue: 2)
        /// Each admitted request sets the end anew. Such requests get no allowances.
        public static let extends = Options(rawValue: 4)
        /// A request opens the window even if it takes nothing.
        public static let opensOnLook = Options(rawValue: 8)
        /// An open window ends as if it had been opened with this request's numbers.
        public static let followsEnd = Options(rawValue: 16)
        /// A request of any sign that would leave the counter below 0 or above the tokens is refused. With
        /// ``saturates``, the counter moves to the nearer bound instead, also downwards.
        public static let isBounded = Options(rawValue: 32)
    }

    /// The windows that can replace a rule's limits: those of Envoy's units. A reset of a key has to find them all.
    package static let endsInRules: [End] =
        ([1, 60, 3_600, 86_400, 30 * 86_400, 365 * 86_400] as [Int64]).map { .aligned($0 * 1_000_000_000) }
        + [.calendar(.month)]

    public let tokens: Int64
    public let end: End
    public let options: Options

    /// Throws if a number is out of range. A window may have 0 tokens.
    public init(tokens: Int64, end: End, options: Options = []) throws(LimitError) {
        guard (0...Quota.maximumTokens).contains(tokens) else {
            throw LimitError("a window can have 0 to \(Quota.maximumTokens) tokens, not \(tokens)")
        }
        switch end {
        case .after(let length) where !Period.lengths.contains(length),
            .aligned(let length) where !Period.lengths.contains(length):
            throw LimitError("a window must last from a millisecond to 36 years")
        case .at(let time) where !(1...Period.latestTime).contains(time):
            throw LimitError("a window must end between the years 1970 and 2116")
        case .after, .aligned, .calendar, .at: break
        }
        self.init(checked: tokens, end: end, options: options)
    }

    init(checked tokens: Int64, end: End, options: Options) {
        (self.tokens, self.end, self.options) = (tokens, end, options)
    }
}
