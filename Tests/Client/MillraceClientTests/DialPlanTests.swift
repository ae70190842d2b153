import MillraceBasics
import Testing

@testable import MillraceClient

/// The order and the times in which a client tries nodes.
@Suite struct DialPlanTests {
    private static let nodes = (1...3).map { NodeAddress(host: "10.0.0.\($0)", port: 7201) }
    private var generator = SplitMix64(seed: 1)

    @Test mutating func aLostNodeIsTriedLast() {
        for _ in 0..<50 {
            var plan = DialPlan()
            let first = plan.next(of: Self.nodes, using: &generator)!
            plan.answered(by: first)
            let others = (0..<2).map { _ in plan.next(of: Self.nodes, using: &generator)! }
            #expect(Set(others + [first]) == Set(Self.nodes))
            // All three nodes are down. A new round begins, but not with the node that has just failed.
            let next = plan.next(of: Self.nodes, using: &generator)
            #expect(next != others.last)
        }
    }

    @Test mutating func theOnlyNodeIsTriedAgainAndAgain() {
        var plan = DialPlan()
        let choices = (0..<3).map { _ in plan.next(of: [Self.nodes[0]], using: &generator) }
        #expect(choices == [Self.nodes[0], Self.nodes[0], Self.nodes[0]])
        let none = plan.next(of: [], using: &generator)
        #expect(none == nil)
    }

    /// Nodes are restarted one after the other. Each loses its clients, and both others get some of them.
    @Test mutating func theClientsOfARestartedNodeGoToAllOthers() {
        var arrivals: [NodeAddress: Int] = [:]
        for _ in 0..<300 {
            var plan = DialPlan()
            plan.answered(by: Self.nodes[0])
            arrivals[plan.next(of: Self.nodes, using: &generator)!, default: 0] += 1
        }
        #expect(arrivals[Self.nodes[0]] == nil)
        #expect(arrivals[Self.nodes[1]]! > 100 && arrivals[Self.nodes[2]]! > 100, "\(arrivals)")
    }

    /// So clients that choose again spread evenly, wherever they were.
    @Test mutating func aClientThatChoosesAgainMayStay() {
        var choices: [NodeAddress: Int] = [:]
        for _ in 0..<300 {
            var plan = DialPlan()
            plan.answered(by: Self.nodes[0])
            plan.chooseAmongAll()
            choices[plan.next(of: Self.nodes, using: &generator)!, default: 0] += 1
        }
        #expect(Self.nodes.allSatisfy { choices[$0, default: 0] > 60 }, "\(choices)")
    }

    /// The pauses grow until a node has answered, up to a limit, and are never longer than that.
    @Test mutating func pausesGrowUntilANodeHasAnswered() {
        var plan = DialPlan()
        func longest(of attempts: Int) -> [Int64] {
            var longest = Array(repeating: Int64(0), count: attempts)
            for _ in 0..<200 {
                plan.answered(by: Self.nodes[0])
                for i in 0..<attempts { longest[i] = max(longest[i], plan.pause(using: &generator)) }
            }
            return longest
        }
        let pauses = longest(of: 80)
        #expect(pauses[0] <= DialPlan.firstPause)
        #expect(pauses[3] > 2 * DialPlan.firstPause && pauses[3] <= 8 * DialPlan.firstPause)
        #expect(pauses[7...].allSatisfy { $0 > DialPlan.maximumPause / 2 && $0 <= DialPlan.maximumPause })
    }
}
