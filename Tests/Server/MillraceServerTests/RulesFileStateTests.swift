import Testing

@testable import MillraceServer

struct RulesFileStateTests {
    @Test func aClusterWithoutRulesGetsTheFileOnce() {
        var state = RulesFileState(watches: false)
        #expect(state.next(clusterHasRules: false) == .apply)
        #expect(state.next(clusterHasRules: false) == .apply, "there was no answer")
        state.answered(isApplied: true)
        #expect(state.next(clusterHasRules: false) == .none, "an operator has deleted the rules")
    }

    @Test func aDifferenceAtTheStartIsLoggedOnceAndAReloadAppliesIt() {
        var state = RulesFileState(watches: false)
        #expect(state.next() == .warn)
        #expect(state.next() == .none)
        state.asked()
        #expect(state.next() == .apply)
    }

    @Test func aFileThatWasEditedBeforeTheStartIsApplied() {
        var state = RulesFileState(watches: false, wereEdited: true)
        #expect(state.next() == .apply)
    }

    @Test func aRefusalEndsOnceTheFileIsInForce() {
        var state = RulesFileState(watches: true)
        #expect(state.next() == .apply)
        state.answered(isApplied: false)
        #expect(state.next() == .none && state.isRefused)
        #expect(state.next(differs: false) == .none && !state.isRefused, "an operator has forced it")
    }

    @Test func aReloadBeforeTheFirstComparisonCounts() {
        var state = RulesFileState(watches: false)
        state.asked()
        #expect(state.next() == .apply)
    }

    @Test func aReloadLeavesLaterChangesOfTheRules() {
        var state = RulesFileState(watches: false)
        #expect(state.next(differs: false) == .none)
        state.asked()
        #expect(state.next() == .none && state.isSettled)
    }

    @Test func anEditIsLoggedAndAReloadAppliesIt() {
        var state = RulesFileState(watches: false)
        #expect(state.next(differs: false) == .none)
        state.edited()
        #expect(state.next() == .warn && !state.isSettled)
        #expect(state.next() == .none)
        state.asked()
        #expect(state.next() == .apply)
    }

    @Test func aWatchedFileIsAppliedAtTheStartAndAfterEachEditOnly() {
        var state = RulesFileState(watches: true)
        #expect(state.next() == .apply)
        state.answered(isApplied: true)
        #expect(state.next() == .none, "another node has a newer file")
        state.edited()
        #expect(state.next(differs: false) == .none, "another node was first")
        #expect(state.next() == .none)
        state.edited()
        #expect(state.next() == .apply)
    }

    @Test func aRefusedFileIsTriedAgainOnlyOnRequest() {
        var state = RulesFileState(watches: true)
        #expect(state.next() == .apply)
        state.answered(isApplied: false)
        #expect(state.next() == .none)
        state.asked()
        #expect(state.next() == .apply)
    }
}

extension RulesFileState {
    fileprivate mutating func next(differs: Bool = true, clusterHasRules: Bool = true) -> Action {
        compared(differs: differs, clusterHasRules: clusterHasRules)
    }
}
