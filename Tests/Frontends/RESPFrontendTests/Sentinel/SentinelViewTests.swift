import MillraceBasics
import MillraceRESPFrontend
import Testing

@Suite struct SentinelViewTests {
    private static let wait = SentinelView.electionTime

    @Test(arguments: [1, 3] as [UInt32])
    func thePrimaryMovesOnceWhenItDies(own: UInt32) {
        var view = SentinelView(.three(at: own, leader: 2))
        #expect(view.update(.three(at: own, leader: 2, down: [2]), now: 0) == nil)
        #expect(view.update(.three(at: own, leader: nil, down: [2]), now: Self.wait - 1) == nil)
        #expect(view.primary?.id == NodeID(2) && view.primary?.isUp == false)
        let move = view.update(.three(at: own, leader: 3, down: [2]), now: Self.wait)
        #expect(move?.from.id == NodeID(2) && move?.to.id == NodeID(3))
        #expect(view.update(.three(at: own, leader: 3), now: 9 * Self.wait) == nil, "it stays when the node returns")
    }

    @Test func aStoppingPrimaryStaysUntilItHandsOver() {
        var view = SentinelView(.three(leader: 2))
        for now in [0, 2 * Self.wait] {
            #expect(view.update(.three(leader: 2, down: [2]), now: now) == nil)
            #expect(view.primary?.isUp == true)
        }
        #expect(view.update(.three(leader: 3, down: [2]), now: 3 * Self.wait)?.to.id == NodeID(3))
    }

    @Test func anElectionAloneDoesNotDisturbClients() {
        var view = SentinelView(.three(leader: 2))
        for start in [0, 5 * Self.wait] {
            #expect(view.update(.three(leader: nil), now: start) == nil)
            #expect(view.primary?.isUp == true)
            #expect(view.update(.three(leader: 2), now: start + 1) == nil)
        }
    }

    @Test func aNodeWithoutAMajorityNamesItselfInTheEnd() {
        let alone = Topology.three(at: 3, leader: nil, down: [1, 2])
        var view = SentinelView(.three(at: 3, leader: 2))
        #expect(view.update(alone, now: 0) == nil)
        #expect(view.update(alone, now: Self.wait)?.to.id == NodeID(3))
        #expect(view.update(alone, now: 2 * Self.wait) == nil)
        #expect(view.update(.three(at: 3, leader: 1), now: 3 * Self.wait)?.to.id == NodeID(1))
    }

    @Test(arguments: [2, 3] as [UInt32])
    func allNameTheSameStandInForALeaderWithoutAPort(own: UInt32) {
        let topology = Topology.three(at: own, leader: 1, withoutPort: [1])
        var view = SentinelView(topology)
        #expect(view.update(topology, now: 0) == nil && view.primary == nil)
        #expect(view.update(topology, now: Self.wait)?.to.id == NodeID(2))
    }

    @Test func aPrimaryThatHasLeftTheClusterIsDown() {
        var view = SentinelView(.three(leader: 2))
        var topology = Topology.three(leader: nil)
        topology.others.removeAll { $0.id == NodeID(2) }
        #expect(view.update(topology, now: 0) == nil)
        #expect(view.primary?.isUp == false)
    }
}
