import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
public import MillraceLimiterCore
import MillraceOwners
import MillraceSlots

// What a node knows of busy keys, for operators.

extension NodeRuntime {
    /// The keys with the highest recent decision rate at this node: of one rule, or of all rules in force if `rule` is
    /// nil. Up to `refused` of them are those with the most refusals.
    public mutating func hotKeys(_ count: Int, refused: Int = 0, rule: String?, now: ClockTime) -> [HotKey] {
        guard let directory else { return [] }
        var hash: UInt64?
        if let rule {
            guard let at = directory.rules.place(ofRule: rule) else { return [] }
            hash = directory.ruleHashes[at]
        }
        var keys = hotKeys(count, refused: refused, now: now) { bucket in
            hash.map { bucket.ruleHash == $0 } ?? !directory.isTried(bucket)
        }
        for (pool, entry) in recentSlotKeys(now: now) {
            guard rule == nil || rule == entry.rule, let shown = figures(of: entry, pool, now: now) else { continue }
            // The keys with tokens are at the front.
            if let at = keys.prefix(count).firstIndex(where: { $0.key == shown.key && $0.rule == shown.rule }) {
                keys[at] = shown
            } else {
                keys.append(shown)
            }
        }
        keys.sort { $0.admittedPerSecond + $0.refusedPerSecond > $1.admittedPerSecond + $1.refusedPerSecond }
        return keys.busiest(count, keeping: refused, by: \.refusedPerSecond)
    }

    /// A key whose slots are asked for. If its rule has no rate, free slots take the place of tokens.
    private mutating func figures(of entry: SlotKeys.Entry, _ pool: BucketID, now: ClockTime) -> HotKey? {
        guard let at = replica.state.rules.place(ofRule: entry.rule),
            let slots = replica.state.rules[at].rule.concurrency?.slots,
            var shown = key(KeyText.text(of: entry.key), ofRule: entry.rule, now: now)
        else { return nil }
        shown.refusedPerSecond += entry.perSecond.refused
        if replica.state.rules[at].rule.limitsTokens {
            // A request that takes both tokens and a slot counts once.
            shown.admittedPerSecond = max(shown.admittedPerSecond, entry.perSecond.admitted)
        } else {
            shown.admittedPerSecond = entry.perSecond.admitted
            shown.tokens = Int64(max(0, slots - replica.state.slots.usage(of: pool).held))
            shown.limit = Int64(slots)
        }
        return shown
    }

    /// The keys that trial rules would refuse most often.
    public mutating func keysRefusedByTrials(_ count: Int, now: ClockTime) -> [HotKey] {
        guard let directory, directory.rules.contains(where: { $0.rule.tries != nil }) else { return [] }
        let refused = hotKeys(.max, now: now) { directory.isTried($0) }.filter { $0.refusedPerSecond > 0 }
        return Array(refused.sorted { $0.refusedPerSecond > $1.refusedPerSecond }.prefix(count))
    }

    private mutating func hotKeys(
        _ count: Int, refused: Int = 0, now: ClockTime, where matches: (RequestedBucket) -> Bool
    ) -> [HotKey] {
        guard let directory else { return [] }
        return busiestKeys(count, refused: refused, now: now, where: matches).map { hot in
            let (tokens, limit, holders) = nearestLimit(of: hot.bucket, key: hot.key, known: hot.tokens, now: now)
            // An account keeps its identity, and so its entry, when its rule changes.
            let rule: String? =
                directory.ruleName(of: hot.bucket)
                ?? (hot.bucket.asksAccount ? directory.rule(of: hot.bucket)?.name : nil)
            let key = HotKey(
                key: KeyText.text(of: hot.key),
                rule: rule ?? RuleDirectory.earlierVersionName,
                tokens: tokens, limit: limit, holders: holders,
                perSecond: (admitted: hot.admittedPerSecond, refused: hot.refusedPerSecond))
            return located(key, in: hot.bucket.range)
        }
    }

    /// One key of a rule as this node knows it, busy or not; nil if there is no such rule.
    ///
    /// The key is written as in the list of busy keys, where `\xff` stands for one byte.
    public mutating func key(_ key: String, ofRule rule: String, now: ClockTime) -> HotKey? {
        let (name, bytes) = (Array(rule.utf8), directory?.name(of: KeyText.key(of: key), inRule: rule) ?? [])
        guard var bucket = directory?.bucket(rule: name.span.bytes, key: bytes.span.bytes) else { return nil }
        if bucket.isAccount, !bucket.isInLog {
            let account: AccountAnswer = replica.look(at: bucket, key: bytes, in: directory, now: now)
            bucket = directory?.rate(of: bucket, key: bytes, plan: account.plan) ?? bucket
        }
        let rates = traffic(of: bucket.id, now: now)
        let (tokens, limit, holders) = nearestLimit(
            of: bucket, key: bytes, known: bucket.with(.critical).burst, now: now)
        let found = HotKey(
            key: key, rule: rule, tokens: tokens, limit: limit, holders: holders,
            perSecond: (admitted: rates.admitted, refused: rates.refused))
        return located(found, in: bucket.range)
    }

    /// The key with its range, and with the node that owns the range now.
    public func located(_ key: HotKey, in range: RangeID) -> HotKey {
        var key = key
        key.range = range.index
        key.owner = replica.state.owner(of: range).map { Int($0.node.rawValue) }
        return key
    }

    /// For each rule, the smallest fraction of the burst that any key has left. Only keys that this node remembers
    /// count.
    public func smallestShares(now: ClockTime) -> [(rule: String, share: Double)] {
        guard let directory else { return [] }
        var shares: [String: Double] = [:]
        holder.forEachKey(now: now) { bucket, key, known in
            let (tokens, burst, _) = nearestLimit(of: bucket, key: key, known: known, now: now)
            guard burst > 0, let rule = directory.ruleName(of: bucket) else { return }
            shares[rule] = min(shares[rule] ?? 1, Double(max(0, tokens)) / Double(burst))
        }
        return shares.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// The limit of a key that has the fewest tokens left: its bucket, or one of its quotas. `known` is what the bucket
    /// had at the last decision.
    private func nearestLimit(
        of bucket: RequestedBucket, key: [UInt8], known: Int64, now: ClockTime
    ) -> (tokens: Int64, limit: Int64, holders: Int) {
        let (tokens, holders) = bucket.asksAccount ? (nil, 0) : tokensLeft(in: bucket, key: key, now: now)
        var nearest = (tokens: tokens ?? known, limit: bucket.with(.critical).burst, holders: holders)
        guard bucket.asksAccount || bucket.ruleHash != 0 else { return nearest }
        let answer: AccountAnswer = replica.look(at: bucket, key: key, in: directory, now: now)
        if let rate = answer.rate {
            (nearest.tokens, nearest.limit) = (rate.terms.tokens(in: rate.terms.tolerance - rate.usage), rate.burst)
        }
        for (i, window) in answer.windows.enumerated() {
            let quota = LimitStanding(quota: window, answer.particulars?[i], after: 0, at: answer.time)
            let (limit, left): (Int64, Int64) =
                quota.overage?.isUnlimited == true ? quota.prepaid : (quota.limitWithCredits, quota.remaining)
            guard bucket.isAccount && i == 0 && answer.rate == nil || left < nearest.tokens else { continue }
            (nearest.tokens, nearest.limit) = (left, limit)
        }
        if answer.blockedUntil > 0 { nearest.tokens = 0 }
        return nearest
    }

    /// The tokens left in a bucket and the number of its holders. Its owner knows both. Others know the `tat` that they
    /// last heard, or nothing.
    private func tokensLeft(in bucket: RequestedBucket, key: [UInt8], now: ClockTime) -> (tokens: Int64?, holders: Int)
    {
        let terms = bucket.terms
        let identity: KeyIdentity? = holder.identity(of: bucket, key: KeyBytes(key))
        if let known = owner.inspect(bucket, key: identity, state: replica.state, at: now) {
            return (terms.tokens(in: terms.tolerance - max(0, known.tat - known.axis)), known.holders)
        }
        let scaled = holder.drift.longest(now.ns)
        guard let heard = store.withTable(for: bucket.id, { $0.standing(bucket.id, scaled: scaled) }),
            heard.tat != .never
        else { return (nil, 0) }
        let ahead = max(0, heard.tat - heard.axis) - heard.held
        return (terms.tokens(in: terms.tolerance - max(0, ahead)), 0)
    }

    /// The largest gap between one of this node's brackets and the last reading of its axis, in nanoseconds.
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
