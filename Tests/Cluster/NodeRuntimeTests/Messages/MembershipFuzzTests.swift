import MillraceBasics
import Raft
import TestSupport
import Testing

/// The members of a cluster travel in log entries and with snapshots.
@Suite struct MembershipFuzzTests {
    @Test func changedMembersNeverTrap() {
        let nodes = [NodeID(1), NodeID(2), NodeID(3), NodeID(4)]
        let members = nodes.map { Member(id: $0, disk: 7) }
        let corpus = [
            Membership(voters: nodes).encoded,
            Membership(voters: Array(members[1...]), outgoing: Array(members[..<3])).encoded,
            Membership(voters: Array(members[..<3]), learners: [nodes[3]], wanted: Roster(voters: nodes)).encoded,
        ]
        var (random, taken) = (SplitMix64(seed: 1), 0)
        for _ in FuzzRun("lists of members", usually: 2_000) {
            var bytes = random.pick(corpus)
            random.change(&bytes)
            if (try? Membership(encoded: bytes)) != nil { taken += 1 }
        }
        #expect(taken > FuzzRun.share(of: 20))
    }
}
