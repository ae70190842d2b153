import MillraceLimiterCore
import MillraceRuleFiles

/// The parsed body of `POST /v1/acquire`. Strings are ranges of the body, so that nothing is copied unless one has
/// escapes.
struct AcquireBody {
    /// A string in the body.
    struct Text {
        /// The range of its bytes in the body, without the quotes.
        var range: Range<Int>
        /// The bytes without escapes; nil if the string has none.
        var unescaped: [UInt8]? = nil

        var byteCount: Int { unescaped?.count ?? range.count }

        /// The bytes of the string. `body` must be the body that was parsed.
        func bytes(in body: Span<UInt8>) -> [UInt8] {
            if let unescaped { return unescaped }
            var copy: [UInt8] = []
            copy.reserveCapacity(range.count)
            for i in range { copy.append(body[i]) }
            return copy
        }

        func string(in body: Span<UInt8>) -> String {
            let text = String(decoding: bytes(in: body), as: UTF8.self)
            // The truncated text is quick to compare, and still too long to be a valid name.
            return text.hasTooManyMarks ? String(text.unicodeScalars.prefix(Concurrency.maximumClientBytes + 1)) : text
        }
    }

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

/// Why a body is invalid, and where.
struct ScanError: Error, Equatable {
    /// The offset from the start of the body, in bytes.
    var offset: Int
    var message: String
    /// Whether the body has the right form, but a text in it names nothing, such as an unknown time zone.
    var isOfMeaning: Bool = false
}
