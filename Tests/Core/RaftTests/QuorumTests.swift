import MillraceBasics
import Raft
import TestSupport
import Testing

struct QuorumTests {
    /// The definition: there is a majority whose members have all reached the value.
    private func reachedByDefinition(_ values: [UInt64]) -> UInt64 {
        var best: UInt64 = 0
        for subset in 0..<(1 << values.count) where subset.nonzeroBitCount * 2 > values.count {
            let members = values.indices.filter { subset >> $0 & 1 == 1 }
            best = max(best, members.map { values[$0] }.min()!)
        }
        return best
    }

    @Test("The value that a majority has reached is the same as by trying all subsets", arguments: 1...7)
    func reached(members: Int) {
        var random = SplitMix64(seed: UInt64(members))
        for _ in 0..<500 {
            let values = (0..<members).map { _ in UInt64(random.below(5)) }
            #expect(Quorum(members: members).reached { values[$0] } == reachedByDefinition(values), "\(values)")
        }
    }

    @Test("An election is won, lost or open, the same as by trying all remaining votes", arguments: 1...7)
    func outcome(members: Int) {
        for granted in 0...members {
            for refused in 0...(members - granted) {
                let open = members - granted - refused
                let canWin = (granted + open) * 2 > members
                let hasWon = granted * 2 > members
                let expected: Quorum.Outcome = hasWon ? .won : canWin ? .open : .lost
                #expect(Quorum(members: members).outcome(granted: granted, refused: refused) == expected)
            }
        }
    }

    @Test("Any two quorums meet", arguments: 1...31)
    func intersection(members: Int) {
        #expect(Quorum(members: members).size * 2 > members)
        #expect((Quorum(members: members).size - 1) * 2 <= members)
    }
}
