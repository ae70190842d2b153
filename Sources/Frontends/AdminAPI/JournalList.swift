/// The answer to `GET /v1/journal`. Times have the form of RFC 3339, in UTC.
package struct JournalList: Codable, Equatable, Sendable {
    /// Oldest first.
    package var lines: [Line]
    /// The value of `after` for the next call.
    package var next: String
    /// True if the cluster has dropped lines that the caller has not read; otherwise nil.
    package var missed: Bool?
    /// See ``JournalStatus/outboxUsed``.
    package var outboxUsed: Double?

    /// One change of a key's usage, credits or terms, an erasure, or a break.
    ///
    /// In `key`, `id` and `labels`, `\xff` stands for one byte.
    package struct Line: Codable, Equatable, Sendable {
        /// The value of `after` that continues right behind this line.
        package var cursor: String
        /// The lines of all rules are numbered together, from 1.
        package var number: UInt64
        /// With microseconds.
        package var at: String
        /// Such as `call`, `commit` or `break`. Later versions may add more.
        package var kind: String
        package var rule: String?
        package var key: String?
        /// The caller's idempotency key.
        package var id: String?
        package var labels: [String: String]?
        /// Who has changed the key.
        package var by: String?
        /// The start of the window, as in an export.
        package var window: String?
        /// The plan of the row that the line changes, which is null for the rule's own limits. Lines without a window,
        /// and those that version 0.5 has written, lack the field.
        package var plan: Nullable<String>?
        /// The change of the window's usage, and the usage after it.
        package var tokens: Int64?
        package var usedAfter: Int64?
        /// The change of the balance, and the balance after it.
        package var credits: Int64?
        package var creditsAfter: Int64?
        /// The changes of the row's `overage` and `fromCredits`. Lines that version 0.6 has written lack these, and the
        /// next six.
        package var overage: Int64?
        package var fromCredits: Int64?
        /// The row's limit after the line, and what a grant has added to it.
        package var limit: Int64?
        package var granted: Int64?
        /// The change of the overage that a higher limit has paid for.
        package var forgiven: Int64?
        /// The window's start to the nanosecond, if that differs from `window`.
        package var exactStart: String?
        package var windowEnd: String?
        /// When the key has left the row's plan, if it has.
        package var leftAt: String?
        /// The cause of a break.
        package var reason: String?
        /// True if the line has lost its key, id and labels because the key was erased; otherwise nil.
        package var erased: Bool?
    }
}
