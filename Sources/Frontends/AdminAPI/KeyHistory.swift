/// The answer to `GET /v1/keys/history`.
package struct KeyHistory: Codable, Equatable, Sendable {
    /// Newest first.
    package var changes: [Change]
    /// True if the node cannot be sure that it knows all changes.
    package var stale: Bool?

    package init(changes: [Change], stale: Bool? = nil) { (self.changes, self.stale) = (changes, stale) }

    /// One change of a key.
    package struct Change: Codable, Equatable, Sendable {
        package var version: UInt64
        package var atMs: Int64
        package var by: String
        package var rule: String
        /// `\xff` stands for one byte.
        package var key: String
        /// `reset`, `block`, `unblock`, `plan`, `removePlan`, `until`, `removeUntil`, `newWindow`, `grant`, `credit`,
        /// `setCredits`, `refund`, `startDay`, `startMonth`, `timeZone`, `quota`, `cap`, `used` or `delete`. Later
        /// versions may add more.
        package var action: String = ""
        package var blockFor: String?
        /// The plan that was stored, or the plan that follows at ``until``.
        package var plan: String?
        /// The planned end as the request named it: a duration, a time, or `windowEnd`.
        package var until: String?
        /// Whether a new window begins at ``until``; nil if the request has not said.
        package var thenNewWindow: Bool?
        package var tokens: Int64?
        /// The new terms. They are nil if the action has removed them.
        package var startDay: Int?
        package var startMonth: Int?
        package var timeZone: String?
        package var quota: [String]?
        package var cap: Int64?
        /// The period whose usage was set, if the request named one.
        package var per: String?
        /// The usage that a reset has forgotten, by period.
        package var forgotten: [String: Int64]?
        /// How many more changes the same request made.
        package var others: Int

        package init(version: UInt64, atMs: Int64, by: String, rule: String, key: String, others: Int) {
            (self.version, self.atMs, self.by) = (version, atMs, by)
            (self.rule, self.key, self.others) = (rule, key, others)
        }
    }
}
