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

    mutating func follow(_ rules: [Rule], at now: Moment) {
        let old: [(rule: UInt64, counters: [UInt64])] = policies.keys().sorted().map {
            ($0, policies[known: $0].counters)
        }
        (policies, overrides) = (WorkTable(), WorkTable())
        for rule in rules {
            guard case let hash = now.hash(ofRule: rule.name), policies[hash] == nil else { continue }
            let policy = AccountPolicy(
                rule, keepsLong: !now.semantics.keepsFewWindows, countsAllPlans: !now.semantics.skipsPlansWithoutQuotas)
            policies.insert(policy, as: hash)
            for override in rule.overrides {
                let key: [UInt8] = Array(override.key.utf8)
                let id: BucketID = now.account(of: key.span.bytes, rule: hash)
                if overrides[id] == nil { overrides.insert(override.limit, as: id) }
            }
        }
        if briefUntil.count > 4 * RuleDirectory.maximumRules {
            briefUntil = briefUntil.filter { policies[$0.key] != nil }
        }
        hasNotices = rules.contains { $0.bookkeeping.hasNotices }
        notePeriods(of: rules, at: now)
        guard !now.semantics.lacksUndo else { return }
        pastPeriods.end(old.filter { policies[$0.rule]?.counters != $0.counters }, at: now.time)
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
        let bytes: [UInt8] = Array(name.utf8)
        return hash.seed(ofRule: bytes.span.bytes)
    }
}
