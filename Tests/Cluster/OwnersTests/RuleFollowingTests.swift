import MillraceBasics
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceClusterState
@testable import MillraceLimiterCore
@testable import MillraceOwners

/// A change of rules reuses what was made of the other rules. That must give the same as making everything anew.
struct RuleFollowingTests {
    private static let hash = KeyedHash(secret: (1, 2))
    private static let names: [String] = [
        "a", "api", "b.a-name-of-more-than-15-bytes", "c", "d", "e", "f", "g", "h", "z",
    ]
    /// The last two are equal strings, but different keys.
    private static let keys: [String] = ["ann", "bob", "\u{e9}", "e\u{301}"]

    private func rule(named name: String, _ random: inout SplitMix64) throws -> Rule {
        let limits: [Limit] = try [1, 5, 70].map { try Limit(tokens: $0, per: 1_000_000_000, burst: 2 * $0) }
        let periods: [Period] = [.calendar(.day), .calendar(.month), .sliding(60_000_000_000)]
        let overrides: [Rule.Override] = [Self.keys[0], Self.keys[1], random.pick([Self.keys[2], Self.keys[3]])]
            .filter { _ in random.chance(oneIn: 3) }.map { Rule.Override(key: $0, limit: random.pick(limits)) }
        let plans: [Plan] = try ["free", "pro"].filter { _ in random.chance(oneIn: 3) }
            .map { try Plan(name: $0, limit: random.pick(limits)) }
        let quotas: [Quota] = random.chance(oneIn: 3) ? [try Quota(tokens: 100, per: random.pick(periods))] : []
        let rule: Rule = try Rule(name: name, limit: random.pick(limits)).overriding(overrides)
            .with(quotas: quotas, plans: plans).trying(beside: name != "api" && random.chance(oneIn: 8) ? "api" : nil)
        return random.chance(oneIn: 8) ? rule.withSecretKeys : rule
    }

    /// Applies random changes, and shows each state that has new rules.
    private func play(seed: UInt64, _ check: (borrowing ReplicatedState) throws -> Void) throws {
        var (random, changes) = (SplitMix64(seed: seed), 0)
        var state = ReplicatedState.newest()
        let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
        _ = state.apply(.genesis(genesis), at: 1)
        for index in LogIndex(2)...40 {
            let next: [RuleChange] = try (0...random.below(3)).map { _ in
                if random.chance(oneIn: 12) { return .rollBack(to: UInt64(random.below(Int(index))), prefix: "") }
                let name: String = random.pick(Self.names)
                return random.chance(oneIn: 5) ? .delete(name) : .put(try rule(named: name, &random))
            }
            let effects: [Effect] = state.apply(.rules(next, RequestID(incarnation: 7, number: index)), at: index)
            guard effects.contains(.rulesChanged) else { continue }
            changes += 1
            try check(state)
        }
        #expect(changes > 10)
    }

    private func directory(_ rules: [VersionedRule], after earlier: RuleDirectory?) -> RuleDirectory {
        RuleDirectory(rules: rules, hash: Self.hash, drift: DriftBound(partsPerBillion: 1), index: nil, after: earlier)
    }

    /// The buckets of all keys, each followed by those of its plans.
    private func buckets(of directory: RuleDirectory) -> [RequestedBucket] {
        directory.rules.enumerated().flatMap { index, rule in
            Self.keys.map { Array($0.utf8) }.flatMap { key in
                let name: [UInt8] = Array(rule.rule.name.utf8)
                return [directory.bucket(rule: name.span.bytes, key: key.span.bytes)!]
                    + directory.rates(ofRule: index, key: key)
            }
        }
    }

    @Test(arguments: 0..<3 as Range<UInt64>)
    func aDirectoryDoesNotDependOnTheOneBefore(seed: UInt64) throws {
        var last: RuleDirectory?
        try play(seed: seed) { state in
            let (next, anew) = (directory(state.housedRules, after: last), directory(state.housedRules, after: nil))
            #expect("\(next.compiled) \(next.templates)" == "\(anew.compiled) \(anew.templates)")
            #expect(buckets(of: next).map(\.id) == buckets(of: anew).map(\.id))
            #expect(buckets(of: next).map(\.terms) == buckets(of: anew).map(\.terms))
            for (rule, policy) in zip(next.rules, next.policies) {
                #expect(policy.name == rule.rule.name && policy.periods == rule.rule.periods)
            }
            last = RuleDirectory(next, isRecorded: state.applied % 2 == 0)
        }
    }

    @Test func onlyTheChangedRuleIsCompiled() throws {
        var random = SplitMix64(seed: 1)
        var rules: [VersionedRule] = try Self.names.map {
            VersionedRule(rule: try rule(named: $0, &random), version: 1)
        }
        let old: RuleDirectory = directory(rules, after: nil)
        rules[4].version = 2
        let new: RuleDirectory = directory(Array(rules.dropFirst()), after: old)
        #expect(new.rules.indices.filter { new.policies[$0] !== old.policies[$0 + 1] } == [3])
    }

    @Test func keysThatAreEqualStringsDiffer() throws {
        let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 1)
        let lists: [[VersionedRule]] = try Self.keys.suffix(2).map { key in
            let rule: Rule = try Rule(name: "api", limit: limit).overriding([Rule.Override(key: key, limit: limit)])
            return [VersionedRule(rule: rule, version: 1)]
        }
        #expect(RuleDifference.all(from: lists[0], to: lists[1]) == [RuleDifference(old: 0, new: 0)])
    }

    @Test(arguments: 0..<3 as Range<UInt64>)
    func theAccountsHaveWhatASnapshotGivesThem(seed: UInt64) throws {
        try play(seed: seed) { state in
            let bytes: [UInt8] = state.snapshot()
            let copy = try ReplicatedState(snapshot: bytes)
            let (own, anew): (Rulebook, Rulebook) = (state.accounts.books.rules, copy.accounts.books.rules)
            #expect(copy.snapshot() == bytes)
            #expect(own.policies.count == anew.policies.count && own.overrides.count == anew.overrides.count)
            for rule in anew.policies.keys() {
                #expect(own.policies[rule]?.periods == anew.policies[rule]?.periods)
                #expect(own.policies[rule]?.tiers.map(\.limit) == anew.policies[rule]?.tiers.map(\.limit))
            }
            for key in anew.overrides.keys() { #expect(own.overrides[key] == anew.overrides[key]) }
        }
    }

    @Test(arguments: 0..<3 as Range<UInt64>)
    func anOwnerHasTheRatesThatANewOneGets(seed: UInt64) throws {
        var own = RulesInForce()
        try play(seed: seed) { state in
            let next: RuleDirectory = directory(state.housedRules, after: nil)
            var anew = RulesInForce()
            own.follow(next)
            anew.follow(next)
            #expect(RangeID.all.map(own.overriddenKeys) == RangeID.all.map(anew.overriddenKeys))
            for rule in Self.names.map({ state.accounts.hash(ofRule: $0) }) {
                let tag = LimitTag(limit: LimitTag.limit(ofRule: rule), emissionInterval: 1, unit: 1)
                for key in Self.keys.map({ Array($0.utf8) }) {
                    let id: BucketID = Self.hash.bucket(rule: rule, key: key.span.bytes, identity: (0, 0), tau: 0).1
                    let rates: [[BucketTerms?]] = [own, anew].map { rules in
                        [PlanID.none, PlanID(name: "pro")].map { rules.rate(of: id, writtenIn: tag, plan: $0)?.terms }
                    }
                    #expect(rates[0] == rates[1])
                }
            }
        }
    }
}
