import MillraceJudge
import MillraceLimiterCore

/// The rules in force as accounts need them, by their hashes.
struct Rulebook: Sendable {
    private(set) var policies = WorkTable<UInt64, AccountPolicy>()
    /// The keys that have a rate of their own, by their accounts.
    private(set) var overrides = WorkTable<BucketID, Limit>()
    /// Whether any rule says `notifyAt` or `notifyAtCredits`.
    private(set) var hasNotices: Bool = false
    var homes = RuleHomes()
    var pastPeriods = PastPeriods()
    /// The rules whose keys may still have old rates. They get the new ones with the next batches, because only a batch
    /// has a time. That goes in the order of their accounts, and has come as far as `lastConverted`.
    var changed: Set<UInt64> = []
    var lastConverted: BucketID?
    /// For the rules with addresses among their keys, the latest end of a window that is kept only briefly.
    var briefUntil: [UInt64: Int64] = [:]
    /// What ``policies`` and ``overrides`` were made of.
    private var source: Source?

    private struct Source {
        let rules: [VersionedRule]
        let semantics: Semantics
        let hash: KeyedHash
    }

    /// Takes the rules in force. Returns the hashes of those that it has not had in this form.
    mutating func follow(_ rules: [VersionedRule], at now: Moment) -> [UInt64] {
        var ended: [(rule: UInt64, counters: [UInt64])] = []
        var fresh: [Rule] = []
        // A snapshot from another node could have two rules with the same name.
        if let source, source.semantics == now.semantics, source.hash.secret == now.hash.secret,
            source.rules.count == policies.count
        {
            let differences: [RuleDifference] = RuleDifference.all(from: source.rules, to: rules)
            ended = differences.compactMap(\.old).compactMap { remove(source.rules[$0].rule, at: now) }
            fresh = differences.compactMap(\.new).map { rules[$0].rule }
        } else {
            ended = policies.keys().map { ($0, policies[known: $0].counters) }
            (policies, overrides, fresh) = (WorkTable(), WorkTable(), rules.map(\.rule))
        }
        source = Source(rules: rules, semantics: now.semantics, hash: now.hash)
        let added: [UInt64] = fresh.compactMap { add($0, at: now) }
        if briefUntil.count > 4 * RuleDirectory.maximumRules {
            briefUntil = briefUntil.filter { policies[$0.key] != nil }
        }
        hasNotices = rules.indices.contains { rules[$0].rule.bookkeeping.hasNotices }
        notePeriods(of: fresh, at: now)
        guard !now.semantics.lacksUndo else { return added }
        ended = ended.filter { policies[$0.rule]?.counters != $0.counters }.sorted { $0.rule < $1.rule }
        pastPeriods.end(ended, at: now.time)
        return added
    }

    /// Returns the rule's hash; nil if there is such a rule already.
    private mutating func add(_ rule: Rule, at now: Moment) -> UInt64? {
        guard case let hash = now.hash(ofRule: rule.name), policies[hash] == nil else { return nil }
        let policy = AccountPolicy(
            rule, keepsLong: !now.semantics.keepsFewWindows, countsAllPlans: !now.semantics.skipsPlansWithoutQuotas,
            reportsCaps: !now.semantics.ignoresReachedCaps)
        policies.insert(policy, as: hash)
        for override in rule.overrides {
            let id: BucketID = now.account(of: override, rule: hash)
            if overrides[id] == nil { overrides.insert(override.limit, as: id) }
        }
        return hash
    }

    /// Returns the rule's hash, and the counters that it has had.
    private mutating func remove(_ rule: Rule, at now: Moment) -> (rule: UInt64, counters: [UInt64])? {
        let hash: UInt64 = now.hash(ofRule: rule.name)
        for override in rule.overrides { overrides.removeValue(forKey: now.account(of: override, rule: hash)) }
        return policies.removeValue(forKey: hash).map { (hash, $0.counters) }
    }

    /// Remembers rules and their periods, so that an erasure finds all counters of a key.
    mutating func notePeriods(of rules: [Rule], at now: Moment) {
        guard !now.semantics.erasesInPart else { return }
        for rule in rules { pastPeriods.add(AccountPolicy(rule).periods, to: now.hash(ofRule: rule.name)) }
        pastPeriods.makeRoom(keeping: policies)
    }

    /// The periods in which a rule's keys may have counters, although the rule does not have them now.
    func otherPeriods(of rule: UInt64, _ policy: AccountPolicy) -> [Period] {
        let foreign: [Period] = policy.foreignPeriods
        let past: [Period] = (pastPeriods[rule] ?? []).filter { old in
            !policy.counters.contains(old.counter) && !foreign.contains { $0.counter == old.counter }
        }
        return foreign + past
    }
}

extension Moment {
    func hash(ofRule name: String) -> UInt64 {
        var name: String = name
        return name.withUTF8 { hash.seed(ofRule: $0.span.bytes) }
    }

    fileprivate func account(of override: Rule.Override, rule: UInt64) -> BucketID {
        let key: [UInt8] = Array(override.key.utf8)
        return account(of: key.span.bytes, rule: rule)
    }
}
