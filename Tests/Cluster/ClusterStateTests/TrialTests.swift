@testable import MillraceClusterState
import MillraceLimiterCore
import Testing

/// Rules that are tried beside others, in the log.
@Suite struct TrialTests {
    private func rule(_ name: String, tries: String? = nil) throws -> Rule {
        try Rule(name: name, limit: Limit(tokens: 1, per: 1_000_000_000, burst: 5)).trying(beside: tries)
    }

    /// Applies changes, and returns why they were refused.
    private func change(_ state: inout ReplicatedState, _ changes: RuleChange...) -> String? {
        let index = state.applied + 1
        let request = RequestID(incarnation: 1, number: index)
        for case .done(request, let refusal) in state.apply(.rules(changes, request), at: index) { return refusal }
        return "not done"
    }

    @Test("A trial needs a rule in force, which has one trial at a time and stays as long as that")
    func refusals() throws {
        var state = ReplicatedState()
        _ = state.apply(.upgrade(to: .newest), at: 1)
        #expect(
            change(&state, .put(try rule("next", tries: "api")))
                == "rule 'next' is tried beside 'api', so there must be a rule 'api': "
                + "add or keep it, or delete 'next' first")
        // One entry may bring both, in any order.
        #expect(change(&state, .put(try rule("next", tries: "api")), .put(try rule("api"))) == nil)
        #expect(
            change(&state, .put(try rule("third", tries: "next")))
                == "rule 'third' cannot be tried beside 'next', which is itself a trial")
        #expect(
            change(&state, .put(try rule("other", tries: "api")))
                == "'next' is already being tried beside 'api': delete it before you try 'other'")
        #expect(change(&state, .delete("api"))?.contains("delete 'next' first") == true)
        let copy = try ReplicatedState(snapshot: state.snapshot())
        #expect(copy.rules == state.rules && copy.rules.map(\.rule.tries) == [nil, "api"])
        #expect(change(&state, .delete("api"), .delete("next")) == nil)
        #expect(state.rules.isEmpty)
    }

    @Test("The new limit can be put in force while it is tried, and no bucket is refilled")
    func promoted() throws {
        var state = ReplicatedState()
        _ = state.apply(.upgrade(to: .newest), at: 1)
        _ = change(&state, .put(try rule("api")), .put(try rule("next", tries: "api")))
        var new = try rule("api")
        new.limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 3)
        #expect(change(&state, .put(new), .delete("next")) == nil)
        #expect(state.rules.map(\.rule) == [new] && state.rules[0].previous.map(\.version) == [2])
    }

    @Test("Slots have no shadow mode and no trials, but stored rules of that kind block nothing")
    func slots() throws {
        func refusal(_ changes: RuleChange..., to rules: Rule...) -> String {
            let current: [VersionedRule] = rules.sorted { $0.name < $1.name }.map {
                VersionedRule(rule: $0, version: 1)
            }
            return IneffectiveRules.refusal(of: changes, to: current) ?? ""
        }
        let (rate, trial) = (try rule("api"), try rule("next", tries: "api"))
        let slots = try Rule(name: "api", limit: .unlimited).limiting(to: Concurrency(slots: 1))
        let shadow = try Rule(name: "dry", limit: rate.limit, shadow: true).limiting(to: Concurrency(slots: 1))
        #expect(refusal(.put(shadow)).contains("omit 'shadow' or 'concurrency'"))
        #expect(refusal(.put(trial), to: slots).contains("which has no rate"))
        #expect(refusal(.put(slots), to: rate, trial).contains("which has no rate"))
        #expect(refusal(.put(slots), .delete("next"), to: rate, trial) == "")
        #expect(refusal(.put(try rule("other")), .put(shadow), to: shadow, slots, trial) == "")
    }
}
