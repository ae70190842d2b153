@testable import MillraceClusterState
import MillraceLimiterCore
@testable import MillraceOwners
import Raft
import Testing

/// Which nodes the leader gives ranges to, and which it asks for them.
struct AssignerTests {
    /// Node 1 of three. It leads and has formed the cluster. All nodes answer at every tick.
    private struct Leader: ~Copyable {
        var assigner = Assigner(node: NodeID(1), detectionTicks: 8, minimumMisses: 1_000)
        var state = ReplicatedState.newest()
        var index: LogIndex = 1
        /// The status of each node; nil for those that are silent.
        var statuses: [NodeID: NodeStatus] = [:]
        var silent: Set<NodeID> = []
        /// The nodes that answer, but apply nothing.
        var lagging: Set<NodeID> = []
        var term: Term = 1

        init() {
            let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
            _ = state.apply(.genesis(genesis), at: index)
            for node in 1...3 {
                statuses[NodeID(UInt32(node))] = NodeStatus(
                    incarnation: 7, applied: index, served: 0, isDraining: false)
            }
            while !tick().assignments.isEmpty || state.owner(of: RangeID(63)) == nil {}
        }

        func served(by node: NodeID) -> UInt64 {
            RangeID.all.reduce(0) { state.owner(of: $1)?.node == node ? $0 | $1.bit : $0 }
        }

        /// One tick. The leader's assignments are committed at once, and nodes serve their new ranges immediately.
        mutating func tick() -> Assigner.Plan {
            let plan = assigner.tick(term: term, commit: index, voters: (1...3).map { NodeID($0) }, state: state)
            if !plan.assignments.isEmpty {
                index += 1
                _ = state.apply(.assign(plan.assignments), at: index)
                for assignment in plan.assignments { statuses[assignment.node]!.served |= assignment.range.bit }
            }
            for node in statuses.keys.sorted() where !silent.contains(node) {
                if !lagging.contains(node) { statuses[node]!.applied = index }
                assigner.heard(statuses[node]!, from: node)
            }
            return plan
        }

        /// Ticks during which the nodes report these misses a second, and give back what they are asked for.
        mutating func run(ticks: Int, misses: [UInt32]) {
            for (i, count) in misses.enumerated() { statuses[NodeID(UInt32(i + 1))]!.misses = count }
            for _ in 0..<ticks { for handOver in tick().handOvers { release(handOver.range) } }
        }

        /// The number of ranges of each node.
        var counts: [Int] { (1...3).map { served(by: NodeID($0)).nonzeroBitCount } }

        /// The entry with which a node gives a range back.
        mutating func release(_ range: RangeID) {
            index += 1
            let chunk = ReleaseChunk(
                range: range, epoch: state.epoch(of: range), chunk: (0, of: 1), stamp: AxisTime(ns: 0), tats: [],
                floors: [])
            let effects = state.apply(.release(chunk), at: index)
            #expect(effects == [.released(range)])
        }
    }

    @Test func everyRangeHasAnOwnerAndEveryOwnerItsPart() {
        let leader = Leader()
        for node: UInt32 in 1...3 { #expect((21...22).contains(leader.served(by: NodeID(node)).nonzeroBitCount)) }
    }

    /// A draining node is asked for all its ranges at each tick until it has returned them. None goes back to it:
    /// neither while it still serves others, nor when an old status arrives late.
    @Test func aDrainingNodeIsAskedForItsRangesAndGetsNone() {
        var leader = Leader()
        let node = NodeID(2)
        let before = leader.statuses[node]!
        let mine = leader.served(by: node)
        leader.statuses[node]!.isDraining = true
        _ = leader.tick()  // hears it
        for range in RangeMask(mine) {
            let plan = leader.tick()
            #expect(plan.handOvers.filter { $0.to == node }.map(\.range) == Array(RangeMask(leader.served(by: node))))
            leader.release(range)
            leader.assigner.heard(before, from: node)
            let assignments = leader.tick().assignments
            #expect(assignments.map(\.range) == [range])
            #expect(assignments.allSatisfy { $0.node != node })
            leader.statuses[node]!.served &= ~range.bit
        }
        _ = leader.tick()
        #expect(leader.tick().handOvers.isEmpty)
        #expect(leader.served(by: node) == 0)
        for other: UInt32 in [1, 3] { #expect(leader.served(by: NodeID(other)).nonzeroBitCount == 32) }
        // A new process of the same node gets its part.
        leader.statuses[node] = NodeStatus(incarnation: 8, applied: leader.index, served: 0, isDraining: false)
        for _ in 0..<30 { for handOver in leader.tick().handOvers { leader.release(handOver.range) } }
        #expect(leader.served(by: node).nonzeroBitCount >= 4)
    }

    /// If all nodes stop together, nobody is left to take the ranges, but all may return them: then the log has their
    /// exact state.
    @Test func allMayDrainTogether() {
        var leader = Leader()
        for node: UInt32 in 1...3 { leader.statuses[NodeID(node)]!.isDraining = true }
        _ = leader.tick()
        let plan = leader.tick()
        #expect(Set(plan.handOvers.map(\.range)) == Set(RangeID.all))
        for handOver in plan.handOvers { leader.release(handOver.range) }
        #expect(leader.tick().assignments.isEmpty)
    }

    /// A range that is being returned still counts as served: assigning it before the log has its state would cost the
    /// owner's slack. A range that a node has silently stopped serving is assigned at once.
    @Test func onlyAbandonedRangesAreReassigned() {
        var leader = Leader()
        let node = NodeID(3)
        let range = RangeMask(leader.served(by: node)).first { _ in true }!
        for _ in 0..<20 { #expect(leader.tick().assignments.isEmpty) }
        leader.statuses[node]!.served &= ~range.bit
        _ = leader.tick()
        #expect(leader.tick().assignments.map(\.range) == [range])
    }

    @Test func aSilentNodeLosesItsRangesAfterTheDetectionTime() {
        var leader = Leader()
        let node = NodeID(3)
        let mine = leader.served(by: node)
        leader.silent = [node]
        for _ in 0..<7 { #expect(leader.tick().assignments.isEmpty) }
        #expect(Set(leader.tick().assignments.map(\.range)) == Set(RangeMask(mine)))
    }

    @Test("A node whose process has ended loses its ranges at once, also under a leader that never heard it")
    func ended() {
        for hasNewLeader in [false, true] {
            var leader = Leader()
            let node = NodeID(3)
            let mine = leader.served(by: node)
            leader.silent = [node]
            leader.assigner.processEnded(of: node)
            if hasNewLeader {
                leader.term = 2
                #expect(leader.tick().assignments.isEmpty, "nobody has answered yet")
            }
            #expect(Set(leader.tick().assignments.map(\.range)) == Set(RangeMask(mine)))
        }
    }

    /// Found by `simulate run --seed 1226090253 --profile all`: two nodes got ranges and lost them again and again.
    @Test("A node that has lagged gets ranges only after it has kept up for a while")
    func caughtUp() {
        var leader = Leader()
        let node = NodeID(3)
        leader.lagging = [node]
        leader.index += 1
        for _ in 0..<40 { _ = leader.tick() }
        #expect(leader.served(by: node) == 0)
        leader.lagging = []
        leader.statuses[node]!.served = 0
        for _ in 0..<leader.assigner.detection * Assigner.detectionsUntilSteady {
            #expect(leader.tick().handOvers.isEmpty)
        }
        #expect(!leader.tick().handOvers.isEmpty)
    }

    @Test func theRangesOfALostNodeGoToOneThatHasKeptUp() {
        var leader = Leader()
        leader.lagging = [NodeID(3)]
        leader.index += 1
        for _ in 0..<40 { _ = leader.tick() }
        (leader.lagging, leader.silent) = ([], [NodeID(2)])
        leader.statuses[NodeID(3)]!.served = 0
        for _ in 0..<20 { _ = leader.tick() }
        #expect(leader.counts == [64, 0, 0])
    }

    @Test("Load balancing waits for a node that lags, but not for a silent one")
    func noMovesWhileANodeLags() {
        var leader = Leader()
        leader.lagging = [NodeID(3)]
        leader.index += 1
        leader.run(ticks: 40, misses: [0, 0, 0])
        leader.run(ticks: 400, misses: [5_000, 0, 0])
        #expect(leader.counts == [32, 32, 0])
        leader.silent = [NodeID(3)]
        leader.run(ticks: 400, misses: [5_000, 0, 0])
        #expect(leader.counts == [64, 0, 0])
    }

    @Test("A node that is heard after all keeps its ranges")
    func refusedByAFirewall() {
        var leader = Leader()
        let node = NodeID(3)
        leader.assigner.processEnded(of: node)
        leader.assigner.heard(leader.statuses[node]!, from: node)
        for _ in 0..<20 { #expect(leader.tick().assignments.isEmpty) }
    }

    @Test(
        "A node gets all ranges from the minimum of misses on, and from seven eighths of all misses on",
        arguments: [
            ([0, 1_000, 0], true), ([0, 999, 0], false), ([500, 7_000, 500], true), ([500, 7_000, 501], false),
            ([.max, .max, .max], false),
        ] as [([UInt32], Bool)])
    func soleOwner(misses: [UInt32], isChosen: Bool) {
        var leader = Leader()
        let before = leader.counts
        leader.run(ticks: 100, misses: misses)
        #expect(leader.counts == (isChosen ? [0, 64, 0] : before))
    }

    @Test func shortBurstsMoveNoRanges() {
        var leader = Leader()
        let entries = leader.index
        for _ in 0..<10 {
            leader.run(ticks: 15, misses: [0, 5_000, 0])
            leader.run(ticks: 1, misses: [0, 0, 0])
        }
        #expect(leader.index == entries)
    }

    @Test func noMoreRangesMoveOnceABurstIsOver() {
        var leader = Leader()
        leader.run(ticks: 20, misses: [0, 5_000, 0])
        leader.run(ticks: 2, misses: [0, 0, 0])
        let counts = leader.counts
        #expect((25...32).contains(counts[1]))
        leader.run(ticks: 150, misses: [0, 0, 0])
        #expect(leader.counts == counts)
    }

    @Test func aNewLeaderLeavesTheRangesWithTheSoleOwner() {
        var leader = Leader()
        leader.run(ticks: 100, misses: [0, 5_000, 0])
        let entries = leader.index
        leader.term = 2
        leader.run(ticks: 100, misses: [0, 5_000, 0])
        #expect(leader.index == entries)
    }

    @Test func aSoleOwnerStaysWithTwoThirdsOfTheMisses() {
        var leader = Leader()
        leader.run(ticks: 100, misses: [0, 5_000, 0])
        leader.run(ticks: 500, misses: [250, 500, 0])
        #expect(leader.counts == [0, 64, 0])
        leader.run(ticks: 500, misses: [251, 500, 0])
        #expect(leader.counts.sorted() == [21, 21, 22])
    }

    @Test func aLoadThatMovesIsFollowedAfterAWhile() {
        var leader = Leader()
        leader.run(ticks: 100, misses: [0, 5_000, 0])
        leader.run(ticks: 190, misses: [0, 0, 5_000])
        #expect(leader.counts == [0, 64, 0])
        leader.run(ticks: 200, misses: [0, 0, 5_000])
        #expect(leader.counts == [0, 0, 64])
    }

    @Test func aSoleOwnerThatDrainsGivesAllRangesAway() {
        var leader = Leader()
        leader.run(ticks: 100, misses: [0, 5_000, 0])
        leader.statuses[NodeID(2)]!.isDraining = true
        leader.run(ticks: 100, misses: [0, 5_000, 0])
        #expect(leader.counts == [32, 0, 32])
    }
}
