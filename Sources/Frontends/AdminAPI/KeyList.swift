/// One page of `GET /v1/rules/{rule}/keys` or `GET /v1/rules/{rule}/usage`. It has either keys or usage.
package struct KeyList: Codable, Equatable, Sendable {
    package var keys: [KeyStatus]?
    package var usage: [UsageRow]?
    /// The value of `after` for the next page; nil at the end.
    @Nullable package var next: String?
    /// True if the rule has accounts without a name, which no page has.
    package var incomplete: Bool?
    /// Set if more usage was asked for than is kept: windows that ended up to this time may be missing.
    package var missingUntil: String?
    /// Set if a window of the export may lack calls, because the cluster was restored from a backup.
    package var restored: Restored?

    /// The calls between these times are in no row.
    package struct Restored: Codable, Equatable, Sendable {
        package var backupAt: String
        package var at: String

        /// The value of ``KeyList/restoredField``.
        package var interval: String { "\(backupAt)/\(at)" }

        package init(backupAt: String, at: String) { (self.backupAt, self.at) = (backupAt, at) }
    }

    /// Header fields that say the same, since a table cannot. The progress goes from 0 to 1.
    package static let nextField: String = "Millrace-Next"
    package static let incompleteField: String = "Millrace-Incomplete"
    package static let missingField: String = "Millrace-Missing-Until"
    package static let restoredField: String = "Millrace-Restored"
    package static let progressField: String = "Millrace-Progress"

    package init(next: String?, isIncomplete: Bool) {
        (_next, incomplete) = (Nullable(wrappedValue: next), isIncomplete ? true : nil)
    }
}
