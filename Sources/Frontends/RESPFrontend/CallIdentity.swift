import MillraceLimiterCore

/// The `ID` of a request.
struct CallIdentity {
    let key: IdempotencyKey
    /// Its text, if the rule has a journal.
    var note: CallNote?
}
