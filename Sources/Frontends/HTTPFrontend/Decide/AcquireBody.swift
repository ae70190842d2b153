import MillraceLimiterCore
import MillraceRuleFiles

/// The parsed body of `POST /v1/acquire`. Strings are ranges of the body, so that nothing is copied unless one has
/// escapes.
struct AcquireBody {
    typealias Text = JSONScanner.Text

    /// What the expiry of a reservation bills.
    enum OnExpiry: String { case all, progress }

    var rule: Text
    var key: Text
    /// The number of tokens; 0 only looks.
    var cost: Int64
    /// The plan by which to decide, unless the key has a stored one; nil if the caller names none.
    var plan: Text?
    /// The priority of the request with all its permits.
    var priority = Priority.normal
    /// How long the caller is willing to wait, in milliseconds; nil if it does not say.
    var waitMs: Int64?
    /// How long a reservation may stay open, in milliseconds; nil if the caller does not say.
    var ttlMs: Int64?
    var onExpiry: OnExpiry?
    /// Valid labels for the journal; nil if there are none.
    var labels: [CallNote.Label]?
    /// Whether the answer lists all limits of the key, or of each permit.
    var wantsDetails: Bool = false
    /// Several permits, of which the caller wants all or none. If there are any, they have the rules, keys and costs.
    var permits: [AcquireBody] = []

    /// The maximum number of permits in one request.
    static let maximumPermits = 16
    /// The maximum length of a body, in bytes.
    static let maximumBytes = 64 << 10
}
