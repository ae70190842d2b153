import Holders
public import LimiterCore
import Owners

// What a node knows of busy keys, for operators.

extension NodeRuntime {
    /// The keys with the most recent decisions at this node: of one rule, or of all rules in force if `rule` is nil.
    public mutating func hotKeys(_ count: Int, rule: String?, now: ClockTime) -> [HotKey] {
        guard let directory else { return [] }
        var index: Int32?
        if let rule {
            guard let at = directory.rules.place(ofRule: rule) else { return [] }
            index = Int32(at)
        }
        return hotKeys(count, now: now) { bucket in
            index.map { bucket.ruleIndex == $0 } ?? !directory.isTried(bucket)
        }
    }

    /// The keys that the rules being tried would refuse most often.
    public mutating func keysRefusedByTrials(_ count: Int, now: ClockTime) -> [HotKey] {
        guard let directory, directory.rules.contains(where: { $0.rule.tries != nil }) else { return [] }
        let refused = hotKeys(.max, now: now) { directory.isTried($0) }.filter { $0.refusedPerSecond > 0 }
        return Array(refused.sorted { $0.refusedPerSecond > $1.refusedPerSecond }.prefix(count))
    }

    private mutating func hotKeys(
        _ count: Int, now: ClockTime, where matches: (RequestedBucket) -> Bool
    ) -> [HotKey] {
        guard let directory else { return [] }
        return holder.hotKeys(count, now: now, where: matches).map { hot in
            let (tokens, holders) = standing(of: hot.bucket, now: now)
            return HotKey(
                key: KeyText.text(of: hot.key),
                rule: directory.ruleName(of: hot.bucket) ?? RuleDirectory.earlierVersionName,
                tokens: tokens ?? hot.tokens, limit: hot.bucket.with(.critical).burst, holders: holders,
                admittedPerSecond: hot.admittedPerSecond, refusedPerSecond: hot.refusedPerSecond)
        }
    }

    /// One key of a rule as this node knows it, busy or not; nil if there is no such rule.
    ///
    /// The key is written as in the list of busy keys, where `\xff` stands for one byte.
    public mutating func key(_ key: String, ofRule rule: String, now: ClockTime) -> HotKey? {
        let (name, bytes) = (Array(rule.utf8), KeyText.key(of: key))
        guard let bucket = directory?.bucket(rule: name.span.bytes, key: bytes.span.bytes) else { return nil }
        let rates = holder.rates(of: bucket.id, now: now)
        let (tokens, holders) = standing(of: bucket, now: now)
        let burst = bucket.with(.critical).burst
        return HotKey(
            key: key, rule: rule, tokens: tokens ?? burst, limit: burst, holders: holders,
            admittedPerSecond: rates.admitted, refusedPerSecond: rates.refused)
    }

    /// The smallest part of its burst that a busy key of each rule has left, as far as this node knows.
    public func smallestShares(now: ClockTime) -> [(rule: String, share: Double)] {
        guard let directory else { return [] }
        var shares: [String: Double] = [:]
        holder.forEachBusyKey(now: now) { bucket, known in
            let burst = bucket.with(.critical).burst
            guard burst > 0, let rule = directory.ruleName(of: bucket) else { return }
            let tokens = standing(of: bucket, now: now).tokens ?? known
            shares[rule] = min(shares[rule] ?? 1, Double(max(0, tokens)) / Double(burst))
        }
        return shares.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// The tokens left in a bucket and the number of its holders. Its owner knows both. Others know the `tat` that they
    /// last heard, or nothing.
    private func standing(of bucket: RequestedBucket, now: ClockTime) -> (tokens: Int64?, holders: Int) {
        let terms = bucket.terms
        if let known = owner.inspect(bucket.id, in: bucket.range, at: now) {
            return (terms.tokens(in: terms.tolerance - max(0, known.tat - known.axis)), known.holders)
        }
        let scaled = holder.drift.longest(now.ns)
        guard let heard = store.withTable(for: bucket.id, { $0.standing(bucket.id, scaled: scaled) }),
            heard.tat != .never
        else { return (nil, 0) }
        let ahead = max(0, heard.tat - heard.axis) - heard.held
        return (terms.tokens(in: terms.tolerance - max(0, ahead)), 0)
    }

    /// How far this node's brackets were above the last readings of the axes, at most, in nanoseconds.
    ///
    /// Only readings of the last minute count. Otherwise one slow answer about a quiet range would show for ever.
    public func widestBracket(now: ClockTime) -> Int64 {
        let brackets = RangeID.all.compactMap { holder.bracket(of: $0) }
        return brackets.filter { now - $0.readAt < 60_000_000_000 }.map(\.width).max() ?? 0
    }

    /// What owners have decided for this node's callers and clients, by rule.
    public var decisionsByRule: [(rule: String, decisions: RuleDecisions)] {
        directory.map { holder.decisions.byRule(of: $0) } ?? []
    }
}
