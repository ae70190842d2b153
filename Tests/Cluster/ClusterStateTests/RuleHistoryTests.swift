@testable import MillraceClusterState
import MillraceLimiterCore
import Raft
import TestSupport
import Testing

/// Who changed which rule, and the way back.
struct RuleHistoryTests {
    private static func rule(_ name: String, _ burst: Int64, overrides: [Rule.Override] = []) -> Rule {
        try! Rule(name: name, limit: Limit(tokens: 1, per: 1_000_000_000, burst: burst)).overriding(overrides)
    }

    private static func origin(_ author: String) -> ChangeOrigin { ChangeOrigin(author: author, wallTimeMs: 5) }

    /// Applies changes, and returns why they were refused.
    private func change(
        _ state: inout ReplicatedState, _ changes: RuleChange..., by author: String = "ann", at index: LogIndex
    ) -> String? {
        let request = RequestID(incarnation: 1, number: index)
        let effects = state.apply(.rules(changes, request, by: Self.origin(author)), at: index)
        for case .done(request, let refusal) in effects { return refusal }
        return "not done"
    }

    /// a: 1 (version 2), 2 (version 3), deleted (version 5). b: 1 (version 3).
    private func state() -> ReplicatedState {
        var state = ReplicatedState()
        _ = change(&state, .put(Self.rule("a", 1)), at: 2)
        _ = change(&state, .put(Self.rule("a", 2)), .put(Self.rule("b", 1)), by: "bob", at: 3)
        _ = change(&state, .put(Self.rule("a", 2)), at: 4)
        _ = change(&state, .delete("a"), at: 5)
        return state
    }

    @Test("Overrides count towards the size of the rules, also after they were changed or deleted")
    func size() {
        let hundredBytes = [Rule.Override(key: String(repeating: "k", count: 36), limit: Self.rule("a", 1).limit)]
        let (a, b) = (Self.rule("a", 1, overrides: hundredBytes), Self.rule("b", 1, overrides: hundredBytes))
        var state = ReplicatedState()
        for (index, step) in zip(LogIndex(2)..., [RuleChange.put(a), .put(Self.rule("a", 2)), .delete("a")]) {
            _ = change(&state, step, at: index)
            let atLimit = state.refusal(ofSize: [.put(b)], maximum: 200)
            let pastLimit = state.refusal(ofSize: [.put(b)], maximum: 199)
            let nothingLarge = state.refusal(ofSize: [step, .put(Self.rule("c", 1))], maximum: 0)
            #expect(atLimit == nil && pastLimit != nil && nothingLarge == nil)
        }
    }

    @Test("The history has each change with its author, newest first, and survives a snapshot")
    func changes() throws {
        let (a1, a2, b1) = (Self.rule("a", 1), Self.rule("a", 2), Self.rule("b", 1))
        let expected = [
            PastRuleChange(version: 5, name: "a", origin: Self.origin("ann"), before: a2, after: nil),
            PastRuleChange(version: 3, name: "b", origin: Self.origin("bob"), before: nil, after: b1),
            PastRuleChange(version: 3, name: "a", origin: Self.origin("bob"), before: a1, after: a2),
            PastRuleChange(version: 2, name: "a", origin: Self.origin("ann"), before: nil, after: a1),
        ]
        var state = state()
        #expect(state.ruleChanges == expected)
        let copy = try ReplicatedState(snapshot: state.snapshotAfterSwitch())
        #expect(copy.ruleChanges == expected)
        #expect(copy.snapshot() == state.snapshot())
    }

    @Test("The rules go back to any version, and forward again")
    func backAndForth() {
        let cases: [(version: UInt64, bursts: [String: Int64])] = [
            (2, ["a": 1]), (3, ["a": 2, "b": 1]), (4, ["a": 2, "b": 1]), (5, ["b": 1]), (0, [:]),
        ]
        for (version, bursts) in cases {
            var state = state()
            #expect(change(&state, .rollBack(to: version, prefix: ""), at: 6) == nil)
            let found = Dictionary(uniqueKeysWithValues: state.rules.map { ($0.rule.name, $0.rule.limit.burst) })
            #expect(found == bursts, "back to version \(version)")
            #expect(change(&state, .rollBack(to: 5, prefix: ""), at: 7) == nil)
            #expect(state.rules.map(\.rule) == [Self.rule("b", 1)])
        }
    }

    /// A rule that comes back remembers the versions whose tokens count under the new one.
    @Test("Going back refills no bucket")
    func refillsNothing() {
        var state = ReplicatedState()
        _ = change(&state, .put(Self.rule("a", 1)), at: 1)
        _ = change(&state, .put(Self.rule("a", 2)), at: 2)
        _ = change(&state, .rollBack(to: 1, prefix: ""), at: 3)
        #expect(state.rules.map(\.version) == [3])
        #expect(state.rules[0].previous.map(\.version) == [2, 1])
        _ = change(&state, .delete("a"), at: 4)
        _ = change(&state, .rollBack(to: 3, prefix: ""), at: 5)
        #expect(state.rules.map(\.version) == [3])
    }

    @Test("Only the rules with the prefix go back")
    func prefix() {
        var state = state()
        #expect(change(&state, .rollBack(to: 0, prefix: "b"), at: 6) == nil)
        #expect(state.rules.isEmpty)
        #expect(change(&state, .rollBack(to: 3, prefix: "a"), at: 7) == nil)
        #expect(state.rules.map(\.rule) == [Self.rule("a", 2)])
    }

    @Test("The future and what is forgotten are refused", .long)
    func refusals() {
        var state = state()
        #expect(change(&state, .rollBack(to: 6, prefix: ""), at: 6)?.contains("no version 6 yet") == true)
        #expect(change(&state, .rollBack(to: .max, prefix: ""), at: 7)?.contains("yet") == true)
        // All rules change as often as the history can hold: it keeps the last of these changes.
        let names = (0..<RuleHistory.maximumChanges).map { "r\($0)" }
        let request = RequestID(incarnation: 1, number: 1)
        _ = state.apply(.rules([.delete("b")], request), at: 8)
        _ = state.apply(.rules(names.map { .put(Self.rule($0, 1)) }, request), at: 9)
        #expect(state.history.entries.count == RuleHistory.maximumChanges && state.history.forgotten == 8)
        _ = change(&state, .put(Self.rule("r0", 2)), at: 10)
        #expect(state.history.entries.count == RuleHistory.maximumChanges && state.history.forgotten == 9)
        let refusal = change(&state, .rollBack(to: 8, prefix: ""), at: 11)
        #expect(refusal == "the rules of version 8 are forgotten: the oldest version that can come back is 9")
        #expect(change(&state, .rollBack(to: 9, prefix: ""), at: 12) == nil)
        #expect(state.rules.first { $0.rule.name == "r0" }?.rule == Self.rule("r0", 1))
    }

    @Test("Large rules are forgotten earlier, so that the history stays small")
    func memory() {
        let limit = Self.rule("x", 1).limit
        let overrides = (0..<Rule.maximumOverrides).map {
            Rule.Override(key: "\($0)" + String(repeating: "k", count: 1_000), limit: limit)
        }
        var state = ReplicatedState()
        for index in 1...10 {
            _ = change(&state, .put(Self.rule("a", Int64(index), overrides: overrides)), at: UInt64(index))
        }
        #expect(state.history.entries.map(\.version) == [8, 9, 10])
        #expect(state.history.entries.reduce(0) { $0 + $1.bytes } <= RuleHistory.maximumBytes)
    }

    @Test("An author's name is cut at the limit")
    func longAuthor() {
        let most = String(repeating: "a", count: ChangeOrigin.maximumAuthorBytes)
        #expect(Self.origin(most).author == most)
        #expect(Self.origin(most + "b").author == most)
        #expect(Self.origin(String(most.dropLast()) + "é").author == String(most.dropLast()))
    }
}
