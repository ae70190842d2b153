import MillraceConnections
import Synchronization
import Testing

@Suite struct BufferBudgetTests {
    /// Counts how often a connection had to free its memory.
    final class Evictions: Sendable {
        private let value = Atomic(0)
        var count: Int { value.load(ordering: .relaxed) }
        var action: @Sendable () -> Void { { self.value.add(1, ordering: .relaxed) } }
    }

    @Test func smallRequestsNeedNoShare() {
        let budget = BufferBudget(maximumBytes: 0)
        let evictions = Evictions()
        var allotment = BufferBudget.Allotment(of: budget)
        let isFree = allotment.hold(BufferBudget.freeBytes) { evictions.action }
        #expect(isFree)
        let isMore = allotment.hold(BufferBudget.freeBytes + 1) { evictions.action }
        #expect(!isMore)
        #expect(evictions.count == 0, "the result says enough")
    }

    @Test func theLargestShareIsRemovedOnce() {
        let budget = BufferBudget(maximumBytes: 100)
        let (greedy, modest) = (Evictions(), Evictions())
        let free = BufferBudget.freeBytes
        var first = BufferBudget.Allotment(of: budget)
        var second = BufferBudget.Allotment(of: budget)
        let isFirstHeld = first.hold(free + 90) { greedy.action }
        let isSecondHeld = second.hold(free + 20) { modest.action }
        #expect(isFirstHeld && isSecondHeld)
        #expect(greedy.count == 1 && modest.count == 0)
        #expect(budget.heldBytes == 20)
        // It may report again before it knows that it has lost its allotment.
        let isHeldAgain = first.hold(free + 30) { greedy.action }
        #expect(!isHeldAgain)
        #expect(greedy.count == 1)
        #expect(budget.heldBytes == 20)
    }

    @Test func sharesEndWhenTheyAreDestroyed() {
        let budget = BufferBudget(maximumBytes: 100)
        do {
            var allotment = BufferBudget.Allotment(of: budget)
            _ = allotment.hold(BufferBudget.freeBytes + 100) { {} }
            #expect(budget.heldBytes == 100)
        }
        #expect(budget.heldBytes == 0)
    }
}
