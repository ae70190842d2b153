/// A request to a token bucket that a library's script keeps. Each library rounds in its own way.
///
/// It computes in floating point, as the scripts do. IEEE 754 fixes the results, so all replicas agree.
package struct LibraryBucket: Hashable, Sendable {
    package enum Style: UInt8, Sendable {
        /// It gains whole tokens for whole seconds, and each admission drops the fraction.
        case wholeTokens
        /// The same, but it stores what is used.
        case leaking
        /// It gains tokens for whole seconds, and a refusal renews it too.
        case wholeSeconds
        /// It gains tokens all the time, at a rate per microsecond, and goes into debt for up to ``longestWait``.
        case borrowing
        /// The generic cell rate algorithm: it stores the seconds until it is full.
        case cellRate
        /// The same, but a request takes what there is, from one token up.
        case cellRateInPart
    }

    package let style: Style
    /// Tokens a second.
    package let rate: Double
    package let capacity: Double
    package let cost: Double
    /// The caller's time in microseconds since 1970; 0 for the cluster's clock.
    package var time: Int64 = 0
    /// Only for ``Style/borrowing``: in microseconds, and its time to live in milliseconds.
    package var longestWait: Double = 0
    package var life: Int64 = 0

    /// Nil unless the rate is above 0, and all numbers are small enough to keep the arithmetic finite.
    package init?(_ style: Style, rate: Double, capacity: Double, cost: Double) {
        guard (1e-30...1e30).contains(rate), abs(capacity) <= 1e30, abs(cost) <= 1e30 else { return nil }
        (self.style, self.rate, self.capacity, self.cost) = (style, rate, capacity, cost)
    }

    /// The tokens in a bucket that was stored with `level` at the time `then`.
    package func tokens(level: Double, then: Int64, now: Int64) -> Double {
        let (passed, seconds) = (Double(max(0, now - then)), Double(max(0, now / 1_000_000 - then / 1_000_000)))
        switch style {
        case .wholeTokens: return min(capacity, level + (seconds * rate).rounded(.down))
        case .leaking: return capacity - max(0, level - (seconds * rate).rounded(.down))
        case .wholeSeconds: return min(capacity, level + seconds * rate)
        case .borrowing: return min(capacity, level + passed * rate)
        case .cellRate, .cellRateInPart:
            // Requests of one batch have the same time. A rounding error must not cost them the last token.
            let used: Double = max(0, level - passed / 1e6) * rate
            return capacity - (abs(used - used.rounded()) <= used * 1e-14 ? used.rounded() : used)
        }
    }

    /// What the request takes from so many tokens; nil if it is refused.
    package func taken(from tokens: Double) -> Double? {
        switch style {
        case .borrowing: tokens >= cost || (cost - tokens) / rate <= longestWait ? cost : nil
        case .cellRateInPart: tokens >= 1 ? min(tokens, cost) : nil
        case .wholeTokens, .leaking, .wholeSeconds, .cellRate: tokens >= cost ? cost : nil
        }
    }

    /// What to store after the request, and for how many milliseconds; nil if the key stays as it is.
    package func stored(from tokens: Double) -> (level: Double, life: Int64)? {
        let taken: Double? = taken(from: tokens)
        let rest: Double = tokens - (taken ?? 0)
        let twoFillings = Int64(saturating: (2 * (capacity / rate)).rounded(.down) * 1_000)
        switch style {
        case .wholeTokens: return taken == nil ? nil : (rest, twoFillings)
        // The library's script forgets the expiry of a new key. A second later, such a bucket is empty anyway.
        case .leaking: return taken == nil ? nil : (capacity - rest, max(1_000, twoFillings))
        case .wholeSeconds: return twoFillings > 0 ? (rest, twoFillings) : nil
        case .borrowing: return (rest, life)
        case .cellRate, .cellRateInPart:
            let seconds: Double = (capacity - rest) / rate
            return taken ?? 0 != 0 && seconds > 0 ? (seconds, Int64(saturating: seconds.rounded(.up) * 1_000)) : nil
        }
    }
}
