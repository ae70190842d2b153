import MillraceBasics
@testable import MillraceClusterState
import MillraceLimiterCore
import Raft
import TestSupport
import Testing

/// Which changes of a rule make new buckets, and what refuses a change.
struct RuleVersionTests {
    private func limit(_ burst: Int64) -> Limit { try! Limit(tokens: 1, per: 1_000_000_000, burst: burst) }

    private func rule(_ name: String = "api", burst: Int64 = 10) -> Rule { try! Rule(name: name, limit: limit(burst)) }

    private let axis = AxisTime(ns: 1_000_000_000)
    /// When the buckets of a version that ends at ``axis`` have refilled: ten tokens take ten seconds, and there are
    /// two hours to spare.
    private let refilled = AxisTime(ns: 7_211_000_000_000)

    @Test("A change that does not affect the arithmetic keeps the version, and so the buckets")
    func kept() {
        let before = VersionedRule(rule: rule(), version: 5)
        for change in [
            { (rule: inout Rule) in rule.onLimit = .delay(1_000) }, { $0.onIsolation = .allow }, { $0.shadow = true },
        ] {
            var changed = rule()
            change(&changed)
            let after = before.changed(to: changed, version: 9, axis: axis, format: .slots)
            #expect(after == VersionedRule(rule: changed, version: 5))
        }
    }

    @Test("A change of the limit, the overrides or exactness makes a new version, which remembers the old one")
    func renewed() throws {
        let before = VersionedRule(rule: rule(), version: 5)
        let earlier = VersionedRule.Earlier(version: 5, limit: limit(10), overrides: [], refilled: refilled)
        let override = Rule.Override(key: "vip", limit: limit(99))
        for changed in [
            rule(burst: 11), try Rule(name: "api", limit: limit(10), exact: true),
            try Rule(name: "api", limit: limit(10)).overriding([override]),
        ] {
            #expect(
                before.changed(to: changed, version: 9, axis: axis, format: .slots)
                    == VersionedRule(rule: changed, version: 9, previous: [earlier]))
        }
    }

    /// A rule that had a burst of 10 and 20 in turn, up to version 6.
    private func swinging(in format: Format) -> VersionedRule {
        (2...6).reduce(VersionedRule(rule: rule(burst: 10), version: 1)) { before, version in
            before.changed(
                to: rule(burst: version % 2 == 0 ? 20 : 10), version: UInt64(version), axis: axis, format: format)
        }
    }

    @Test("Earlier versions are remembered, newest first, and going back makes a new version too")
    func history() {
        let versioned = swinging(in: .slots)
        #expect(versioned.version == 6)
        #expect(versioned.previous.map(\.version) == [5, 4, 3, 2, 1])
        #expect(versioned.previous.map(\.limit.burst) == [10, 20, 10, 20, 10])
        // The memory survives a change that keeps the version.
        var shadowed = rule(burst: 20)
        shadowed.shadow = true
        let after = versioned.changed(to: shadowed, version: 7, axis: refilled, format: .slots)
        #expect(after.previous == versioned.previous)
    }

    @Test("A version is forgotten with the first change after its buckets have refilled")
    func forgotten() {
        let versioned = swinging(in: .slots)
        func next(_ axis: AxisTime) -> [UInt64] {
            versioned.changed(to: rule(burst: 5), version: 7, axis: axis, format: .slots).previous.map(\.version)
        }
        #expect(next(refilled - 1) == [6, 5, 4, 3, 2, 1])
        // Twenty tokens take twice as long.
        #expect(next(refilled) == [6, 4, 2])
        #expect(next(refilled + 10_000_000_000) == [6])
    }

    @Test("A log of the first format remembers three versions, and learns the rest when it gets the next format")
    func firstFormat() throws {
        #expect(swinging(in: .fixedMembers).previous.map(\.version) == [5, 4, 3])
        var state = ReplicatedState()
        for index in 1...6 { _ = change(&state, [.put(rule(burst: Int64(index)))], at: LogIndex(index)) }
        _ = change(&state, [.put(rule("b")), .delete("api")], at: 7)
        _ = state.apply(.upgrade(to: .slots), at: 8)
        _ = change(&state, [.put(rule(burst: 9))], at: 9)
        #expect(state.rules[0].previous.map(\.version) == [6, 5, 4, 3])
        #expect(state.rules[0].previous.allSatisfy { $0.refilled != VersionedRule.Earlier.unknown })
    }

    @Test("A rule can change 32 times before its buckets have refilled; the next change says when it is possible")
    func maximumPrevious() throws {
        var state = ReplicatedState()
        _ = state.apply(.upgrade(to: .slots), at: 1)
        _ = state.apply(.assign([Assignment(range: RangeID(7), replaces: 0, node: NodeID(1), incarnation: 1)]), at: 2)
        cover(&state, axis: 1, at: 3)
        let first: LogIndex = 10
        let last = first + LogIndex(VersionedRule.maximumPrevious)
        for index in first...last {
            #expect(change(&state, [.put(rule(burst: Int64(index)))], at: index) == [.rulesChanged, done(index)])
        }
        #expect(state.rules[0].previous.count == VersionedRule.maximumPrevious)
        let refusal =
            "the limits of rule 'api' have changed 32 times, and its buckets have not refilled since: another change would "
            + "refill them. Try again in 121 minutes"
        #expect(change(&state, [.put(rule(burst: 1))], at: last + 1) == [done(last + 1, refusal)])
        // Deleting the rule first is no way around it.
        let both: [RuleChange] = [.delete("api"), .put(rule(burst: 1))]
        #expect(change(&state, both, at: last + 2) == [done(last + 2, refusal)])
        cover(&state, axis: 7_211, at: last + 3)
        #expect(change(&state, both, at: last + 4) == [.rulesChanged, done(last + 4)])
        #expect(state.rules[0].previous.map(\.version) == Array((first + 1...last).reversed()))
    }

    // MARK: In the log

    private func change(_ state: inout ReplicatedState, _ changes: [RuleChange], at index: LogIndex) -> [Effect] {
        state.apply(.rules(changes, RequestID(incarnation: 1, number: index)), at: index)
    }

    private func done(_ number: UInt64, _ refusal: String? = nil) -> Effect {
        .done(RequestID(incarnation: 1, number: number), refusal: refusal)
    }

    /// Range 7 reads `axis`, in seconds. It was assigned by entry 2.
    private func cover(_ state: inout ReplicatedState, axis: Int64, at index: LogIndex) {
        let axis = AxisTime(ns: axis * 1_000_000_000)
        let cover = Cover(range: RangeID(7), epoch: 2, stamp: axis, horizon: axis, bounds: [])
        _ = state.apply(.covers([cover], RequestID(incarnation: 1, number: index)), at: index)
    }

    @Test("Changes come into force together, sorted by name; the version is the log index")
    func together() {
        var state = ReplicatedState()
        #expect(change(&state, [.put(rule("b")), .put(rule("a"))], at: 4) == [.rulesChanged, done(4)])
        #expect(state.rules.map(\.rule.name) == ["a", "b"] && state.rules.map(\.version) == [4, 4])
        #expect(change(&state, [.delete("a"), .put(rule("b", burst: 2))], at: 5) == [.rulesChanged, done(5)])
        #expect(state.rules.map(\.rule.name) == ["b"] && state.rules[0].version == 5)
        // The same rule once more changes nothing, so nothing is made anew.
        #expect(change(&state, [.put(rule("b", burst: 2))], at: 6) == [done(6)])
    }

    // MARK: Deleted rules

    @Test("A rule that is deleted and added again keeps its buckets, or remembers them if its limits are others")
    func addedAgain() throws {
        var state = ReplicatedState()
        _ = change(&state, [.put(rule("a")), .put(rule("b"))], at: 1)
        _ = change(&state, [.delete("a"), .delete("b")], at: 2)
        #expect(state.rules.isEmpty)
        // A node that starts from a snapshot remembers them too.
        state = try ReplicatedState(snapshot: state.snapshotAfterSwitch())
        #expect(change(&state, [.put(rule("a")), .put(rule("b", burst: 2))], at: 3) == [.rulesChanged, done(3)])
        #expect(state.rules.map(\.version) == [1, 3])
        #expect(state.rules.map { $0.previous.map(\.version) } == [[], [1]])
        #expect(state.deletedRules.entries.isEmpty)
    }

    @Test("Deleting a rule and adding it again in one entry is like changing it")
    func replaced() {
        var state = ReplicatedState()
        _ = change(&state, [.put(rule("a"))], at: 1)
        #expect(change(&state, [.delete("a"), .put(rule("a"))], at: 2) == [done(2)])
        _ = change(&state, [.delete("a"), .put(rule("a", burst: 2)), .put(rule("a", burst: 3))], at: 3)
        #expect(state.rules.map(\.version) == [3] && state.rules[0].previous.map(\.version) == [1])
    }

    @Test(
        "All rules can be deleted at once; one more can be deleted when the buckets of the others have refilled", .long)
    func maximumDeletedRules() throws {
        var state = ReplicatedState()
        let names = (0..<DeletedRules.maximumCount).map { "r\($0)" }
        _ = change(&state, names.map { .put(rule($0)) }, at: 1)
        #expect(change(&state, names.map { .delete($0) }, at: 2) == [.rulesChanged, done(2)])
        #expect(state.deletedRules.entries.count == DeletedRules.maximumCount)
        _ = change(&state, [.put(rule("one-more"))], at: 3)
        let refusal =
            "there would be 4097 deleted rules whose buckets have not refilled yet, and the maximum is 4096: "
            + "delete fewer at a time, or change rules instead of deleting them"
        #expect(change(&state, [.delete("one-more")], at: 4) == [done(4, refusal)])
        #expect(state.rules.map(\.rule.name) == ["one-more"])
        // Within one entry it is the result that counts.
        #expect(change(&state, [.delete("one-more"), .put(rule("r0"))], at: 5) == [.rulesChanged, done(5)])

        let processID = Assignment(range: RangeID(7), replaces: 0, node: NodeID(1), incarnation: 1)
        _ = state.apply(.assign([processID]), at: 6)
        let later = AxisTime(ns: 3 * 3_600_000_000_000)
        let cover = Cover(range: RangeID(7), epoch: 6, stamp: later, horizon: later, bounds: [])
        _ = state.apply(.covers([cover], RequestID(incarnation: 1, number: 1)), at: 7)
        #expect(change(&state, [.delete("r0")], at: 8) == [.rulesChanged, done(8)])
        #expect(state.deletedRules.entries.map(\.rule.rule.name) == ["r0"])
    }

    @Test("If one change is invalid, all are refused, with the reason")
    func refused() {
        var state = ReplicatedState()
        _ = change(&state, [.put(rule("a"))], at: 1)
        let before = state.rules
        #expect(change(&state, [.put(rule("b")), .delete("c")], at: 2) == [done(2, "there is no rule 'c'")])
        #expect(state.rules == before)
    }

    @Test("The maximum number of rules, and one more", .long)
    func maximumRules() {
        var state = ReplicatedState()
        let most = (0..<RuleDirectory.maximumRules).map { RuleChange.put(rule("r\($0)")) }
        #expect(change(&state, most, at: 1) == [.rulesChanged, done(1)])
        #expect(state.rules.count == RuleDirectory.maximumRules)
        #expect(
            change(&state, [.put(rule("one-more"))], at: 2)
                == [done(2, "there would be 4097 rules, and the maximum is 4096: delete some first")])
        #expect(state.rules.count == RuleDirectory.maximumRules)
        // Within one entry it is the result that counts.
        #expect(change(&state, [.put(rule("one-more")), .delete("r0")], at: 3) == [.rulesChanged, done(3)])
    }
}
