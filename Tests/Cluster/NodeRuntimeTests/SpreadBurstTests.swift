import MillraceLimiterCore
import MillraceSimulator
import TestSupport
import Testing

/// A burst that comes to all nodes in turn.
struct SpreadBurstTests {
    /// Each node wants an allowance and gets too little. That is no reason to close the last token.
    @Test(arguments: Tier.sample([2, 0] as [Int64])) func allOfItPasses(millisecondsBetween: Int64) throws {
        let cluster = cluster(seed: 1, [try rule("r", 60, per: 60 * second)])
        cluster.run(for: 7 * second)
        for key in (0..<6).map({ "k\($0)" }) {
            let admitted = (0..<61).map { i in
                cluster.run(for: millisecondsBetween * millisecond)
                return cluster.decide(i % 3, rule: "r", key: key)?.isAllowed
            }
            #expect(admitted.firstIndex(of: false) == 60)
        }
    }
}
