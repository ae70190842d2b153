import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What hundreds of thousands of keys leave behind.
    @Suite(.long, .timeLimit(.minutes(15)))
    struct AfterManyKeysTests {
        @Test("More exhausted keys than a node's table holds take nothing from a key of another limit")
        func exhaustedKeys() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let client = try cluster.nodes[0].client()
                for batch in 0..<40 {
                    let commands = numberedKeys("spent-\(batch)", 10_000).map { Throttle.oncePerDay.command($0) }
                    #expect(try client.admitted(of: commands + commands) == commands.count)
                }
                let halfRate = Stream(name: "busy", tokens: 1_000, period: 1_000_000_000, burst: 1_000, perSecond: 500)
                let load = LoadGenerator([halfRate], at: [cluster.nodes[0]])
                pause(seconds: 12)
                let record = load.stop()
                print("  \(record.count(.refused)) of \(record.outcomes.count) requests are refused")
                #expect(record.count(.refused) == 0 && record.count(.admitted) > 3_000)
            }
        }

        @Test("Nodes are idle again after a million keys")
        func idleAfterwards() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let client = try cluster.nodes[0].client()
                // Each key gets a bound, which has passed when the silence ends.
                let limit = Throttle(tokens: 1, seconds: 55)
                for batch in 0..<100 {
                    let commands = numberedKeys("once-\(batch)", 10_000).map { limit.command($0) }
                    #expect(try client.admitted(of: commands) == commands.count)
                }
                pause(seconds: 85)
                let before = try cluster.nodes.map(processorSeconds)
                pause(seconds: 10)
                let percents = zip(try cluster.nodes.map(processorSeconds), before).map { Int(($0 - $1) * 10) }
                print("  the nodes use \(percents) % of a core")
                #expect(percents.allSatisfy { $0 < 5 })
            }
        }

        private func processorSeconds(of node: ClusterHarness.Node) throws -> Double {
            let text = try String(contentsOfFile: "/proc/\(try #require(node.process).pid)/stat", encoding: .utf8)
            // The 14th and 15th fields count the time in the program and in the kernel.
            let ticks = text.split(separator: " ")[13...14].compactMap { Double($0) }.reduce(0, +)
            return ticks / Double(sysconf(Int32(_SC_CLK_TCK)))
        }
    }
}
