package import MillraceBasics

/// Where a key stood with its rate when the log decided a request. All times are nanoseconds of virtual time.
package struct RateStanding: Hashable, Sendable, BitwiseCopyable {
    package let terms: BucketTerms
    /// The tokens in a full bucket.
    package let burst: Int64
    /// What was used before the request, including ``lent``.
    package var usage: Int64 = 0
    /// What holders have borrowed, and may still return.
    package var lent: Int64 = 0
    /// The part of the bucket that is kept for other holders, because this one has had more than its share.
    package var closed: Int64 = 0
    /// The tokens of the call's earlier permits for the same key. They must fit too.
    package var earlier: Int64 = 0
    /// How long an admitted request waits for its turn, or a charge leaves its key in debt.
    package var dueIn: Int64 = 0
    /// Whether the rate had too few tokens for a request.
    package var isShort: Bool = false

    /// After a refusal, a holder refuses alone for so long. Otherwise each request of a flood would cost a commit.
    private static let pause: Int64 = 10_000_000

    package init(terms: BucketTerms, burst: Int64) { (self.terms, self.burst) = (terms, burst) }

    /// The token bucket as a request to this account sees it.
    package func bucket(for account: borrowing RequestedBucket) -> RequestedBucket {
        RequestedBucket(id: account.id, range: account.range, terms: terms, burst: burst).with(account.priority)
    }

    /// The usage after so many more tokens, and after so much time.
    private func usage(after spent: Int64, elapsed: Int64) -> Int64 {
        let time: Int64 = spent.signum() * TokenTime(terms).time(of: Int64(clamping: spent.magnitude))
        return min(max(0, (Amount(usage) + time - elapsed).value), 2 * Limit.maximumTolerance)
    }

    /// Whether a holder may refuse a request without asking. It asked the log `age` nanoseconds ago.
    package func refuses(_ cost: Int64, by priority: Priority, after spent: Int64, age: Int64) -> Bool {
        guard let time = terms.time(of: cost, for: priority) else { return false }
        let room: Int64 = terms.room(for: priority) - time
        let isPaused: Bool = isShort && age < min(RateStanding.pause, terms.tolerance / 4)
        return isPaused
            ? usage(after: spent, elapsed: 0) + closed > room : usage(after: spent, elapsed: age) - lent > room
    }

    /// Whether a request does not fit after so many more tokens and so much time, unless lent tokens come back.
    package func lacks(_ cost: Int64, by priority: Priority, after spent: Int64, elapsed: Int64) -> Bool {
        guard let time = terms.time(of: cost, for: priority) else { return true }
        return usage(after: spent, elapsed: elapsed) + closed + time > terms.room(for: priority)
    }

    /// Whether the bucket will still have too few tokens after so many nanoseconds, unless some come back.
    package func staysShort(of cost: Int64, by priority: Priority, for time: Int64) -> Bool {
        terms.time(of: cost, for: priority).map { usage + closed + $0 - time > terms.room(for: priority) } ?? false
    }

    /// What the rate says to an admitted request. `spent` counts the tokens since the log's answer, and `tokens` those
    /// of this request among them.
    package func admission(of tokens: Int64, by bucket: RequestedBucket, after spent: Int64, elapsed: Int64) -> Decision
    {
        let used: Int64 = max(usage(after: spent, elapsed: elapsed), dueIn > 0 ? 0 : TokenTime(terms).time(of: tokens))
        return bucket.decision(allowed: true, cost: 0, tat: AxisTime(ns: used), at: AxisTime(ns: 0))
    }

    /// What the rate says to a request that it has too few tokens for.
    package func refusal(of cost: Int64, _ purpose: Purpose, by bucket: RequestedBucket, after spent: Int64) -> Decision
    {
        let (used, total): (Int64, Int64) = (usage(after: spent, elapsed: 0), (Amount(cost) + earlier).value)
        let time: Int64? = purpose == .charge ? terms.time(ofCharge: total) : bucket.time(of: total)
        let room: Int64 = bucket.room + (purpose == .charge ? terms.maximumDebt : 0)
        let wait: Wait? = time.map { .nanoseconds(max(1, shortened(used + closed + $0 - room, by: lent + closed))) }
        var remaining: Int64 = bucket.terms.tokens(in: bucket.room - used)
        // Tokens that are closed to this caller are not left for it.
        if closed > 0 { remaining = min(remaining, max(0, total - 1)) }
        return .refused(by: .rate, wait: wait ?? .forever, limit: bucket.burst, remaining: remaining, resetAfter: used)
    }

    /// How long a charge leaves its key in debt if all borrowed tokens come back.
    package var debt: Int64 { shortened(dueIn, by: lent) }

    /// A wait for tokens of which some may come back ends when that is known.
    private func shortened(_ wait: Int64, by borrowed: Int64) -> Int64 {
        max(wait - borrowed, min(wait, AccountAnswer.maximumLife))
    }
}

extension ByteWriter {
    package mutating func write(_ terms: BucketTerms) {
        for number in [terms.emissionInterval, terms.tolerance, terms.unit, terms.criticalReserve] {
            write(varying: number)
        }
    }

    package mutating func write(_ rate: RateStanding) {
        write(rate.terms)
        for number in [rate.burst, rate.usage, rate.lent, rate.closed, rate.earlier, rate.dueIn] {
            write(varying: number)
        }
        write(rate.isShort)
    }
}

extension ByteReader {
    /// The log has no use for ``BucketTerms/isExact``, so that is false.
    package mutating func readTerms() throws(DecodingFailure) -> BucketTerms {
        let terms = try BucketTerms(
            emissionInterval: readVarying(), tolerance: readVarying(), unit: readVarying(), isExact: false,
            criticalReserve: readVarying())
        do { try terms.validate() } catch { throw DecodingFailure("an invalid rate: \(error)") }
        return terms
    }

    package mutating func readRateStanding() throws(DecodingFailure) -> RateStanding {
        var rate = try RateStanding(terms: readTerms(), burst: readVarying(upTo: .max))
        let most: Int64 = 2 * Limit.maximumTolerance
        (rate.usage, rate.lent) = try (readVarying(upTo: most), readVarying(upTo: most))
        (rate.closed, rate.earlier) = try (readVarying(upTo: rate.terms.tolerance), readVarying())
        (rate.dueIn, rate.isShort) = try (readVarying(upTo: most), readBool())
        return rate
    }
}
