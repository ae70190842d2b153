import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Testing

@Suite struct BracketWidthTests {
    @Test func oldReadingsDoNotCount() throws {
        let cluster = cluster(seed: 1, [try Rule(name: "r", limit: limit(10, burst: 10))])
        _ = cluster.decide(0, rule: "r", key: cluster.key("k", rule: "r", ownedBy: 1))
        let widths = cluster.act(0) { runtime, now in
            [runtime.widestBracket(now: now + 59 * second), runtime.widestBracket(now: now + 61 * second)]
        }
        #expect(widths[0] > 0 && widths[1] == 0)
    }
}
