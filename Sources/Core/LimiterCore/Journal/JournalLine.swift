/// One change of a bill or of a balance. Times are nanoseconds since 1970.
///
/// A line with ``figures`` continues the one before it: `after = before + change`, for its window's usage and for its
/// key's credits.
public struct JournalLine: Hashable, Sendable {
    /// What has happened.
    public enum Kind: UInt8, CaseIterable, Sendable {
        case call, charge, reserve, commit, cancel, expire, undo, refund, borrow, `return`, credits, set, erase
        /// Sums across this line are not promised. Its ``JournalLine/reason`` says why.
        case `break`
        /// A request has named a key's plan or terms.
        case terms
        /// A line that a restore had lost was put back.
        case replay
        /// A request or a planned end has ended a window early, or has begun one.
        case window
        /// A row has got another limit, or the key has left the row's plan.
        case limit
        /// Tokens were granted for one window.
        case grant
        /// A plan has reached its planned end. The line has the key's new terms.
        case planEnd
    }

    /// The reason for a break.
    public enum Reason: UInt8, CaseIterable, Sendable {
        /// A rule has got a journal, has lost it, or names another period.
        case started = 1, stopped, period
        /// An operator has set the clock.
        case clock
        /// The cluster has begun from a backup. It has lost the lines that had this line's number or a later one.
        case restore
        /// A key's new window has begun in the same second as the one before it. Lines with a ``Row`` need no
        /// such break.
        case window
        /// The rule's keys have become fingerprints, also in the lines that still wait.
        case hashed
    }

    /// What has changed, and what the key has afterwards.
    public struct Figures: Hashable, Sendable {
        /// The start of the window as an export shows it, in whole seconds.
        public var window: Int64
        public var tokens: Int64
        /// The usage of the whole window, under all plans.
        public var usedAfter: Int64
        public var credits: Int64
        public var creditsAfter: Int64
        /// The plan whose row gets the tokens; empty for the rule's own limits. Lines before log format 15 have none.
        public var plan: String?
        /// Lines before log format 16 have none.
        public var row: Row?

        public init(
            window start: Int64, tokens: Int64, usedAfter: Int64, credits: Int64, creditsAfter: Int64,
            plan: String? = nil
        ) {
            (window, self.plan) = (Figures.rounded(start), plan)
            (self.tokens, self.usedAfter, self.credits, self.creditsAfter) = (tokens, usedAfter, credits, creditsAfter)
        }

        package static func rounded(_ start: Int64) -> Int64 { (start + 999_999_999) / 1_000_000_000 * 1_000_000_000 }
    }

    public var kind: Kind
    public var at: Int64
    /// Empty for a break that concerns all rules.
    public var rule: String
    package var keyBytes: KeyBytes?
    public var note: CallNote?
    /// The author of an operator's change; otherwise empty.
    public var by: String = ""
    /// Nil for an erasure, a break, terms or a planned end.
    public var figures: Figures?
    public var terms: Terms?
    public var reason: Reason?
    /// Whether its key was erased while it waited. It has lost its key, its note and its terms.
    public var isErased: Bool = false

    public init(_ kind: Kind, at: Int64, rule: String) { (self.kind, self.at, self.rule) = (kind, at, rule) }

    /// Nil for most breaks, and once it ``isErased``.
    public var key: [UInt8]? {
        get { keyBytes?.array }
        set { keyBytes = newValue.map { KeyBytes($0) } }
    }
}
