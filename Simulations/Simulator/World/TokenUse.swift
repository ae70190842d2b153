import MillraceLimiterCore

/// Tokens that a caller has got or given back. The caller cannot tell the moment, only that it lies between two times.
struct TokenUse {
    enum Kind {
        case take(Priority)
        /// It took effect when its turn came.
        case turn
        /// It took effect when its debt was paid.
        case charge
        case giveBack
    }

    var kind: Kind
    var tokens: Int64
    /// In true time. Without an answer, tokens that are given back may arrive at any later time.
    var earliest: Int64
    var latest: Int64
    /// Whether the caller knew that the rule was in the log, so that no owner has decided.
    var isOfLog: Bool = false
    /// What a reservation has not used, and when its caller said so.
    var rest: (tokens: Int64, since: Int64)?

    var isGiveBack: Bool { if case .giveBack = kind { true } else { false } }

    /// A reservation's rest counts too, in the intervals that end before the reservation does.
    func enter(into bucket: inout IdealBucket) {
        guard !isGiveBack else { return bucket.giveBack(.tokens(Double(tokens)), from: earliest, to: latest) }
        bucket.admit(.tokens(Double(tokens)), from: earliest, to: latest)
        if let rest { bucket.charge(.tokens(-Double(rest.tokens)), from: earliest, to: rest.since) }
    }
}
