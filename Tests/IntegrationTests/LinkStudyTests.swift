import Foundation
import Testing

extension SystemTests {
    /// Every scenario of ``BrokenNetworkTests`` with and without datagrams, while packets are lost as well.
    ///
    /// It runs with `MILLRACE_STUDY=links`, and prints a table of docs/decisions/0022-datagrams.md.
    @Suite(.timeLimit(.minutes(45)), .enabled(if: ProcessInfo.processInfo.environment["MILLRACE_STUDY"] == "links"))
    struct LinkStudyTests {
        private static let others =
            ["udp", "tcp"].map { kind in
                NetworkScenario("only \(kind.uppercased()) is cut", seconds: 2) { scene in
                    try scene.network.cut([(1, 2), (1, 3), (2, 3)], only: kind)
                    return kind == "tcp" ? [1, 2, 3] : []
                }
            } + [
                NetworkScenario("no UDP reaches the leader", seconds: 2) { scene in
                    try scene.network.deafen(scene.leader, only: "udp")
                    return []
                },
                NetworkScenario("the others hear the leader, and it does not hear them", seconds: 2) { scene in
                    try scene.network.deafen(scene.leader)
                    return [scene.leader]
                },
            ]

        @Test func table() throws {
            let known = BrokenNetworkTests.cuts + BrokenNetworkTests.losses + BrokenNetworkTests.failures
            let all = known.filter { !$0.name.hasSuffix("packets are lost") } + Self.others
            for (scenarios, nodes) in [(all, 3), ([BrokenNetworkTests.hub], 5)] {
                var columns: [[String]] = []
                for loss in [5, 20] {
                    for arguments in [[], ["--udp"]] {
                        columns.append(try column(scenarios, nodes: nodes, loss: loss, arguments: arguments))
                    }
                }
                for (i, scenario) in scenarios.enumerated() {
                    print("| \(scenario.name) | \(columns.map { $0[i] }.joined(separator: " | ")) |")
                }
            }
        }

        /// For each scenario, the longest pause of a hot key in seconds, and the percentage of requests that failed.
        private func column(_ scenarios: [NetworkScenario], nodes: Int, loss: Int, arguments: [String]) throws
            -> [String]
        {
            let network = try TestNetwork(nodes: nodes)
            return try ClusterHarness.run(nodes: nodes, in: network, with: arguments) { cluster in
                network.lastingLoss = loss
                network.delaysItself = true
                try network.heal()
                var cells: [String] = []
                for scenario in scenarios {
                    do {
                        let result = try scenario.run(BrokenNetworkTests.streams, on: cluster, in: network)
                        #expect(result.violations.isEmpty, "\(scenario.name)")
                        let longest = result.pause == 0 ? "-" : String(format: "%.1f s", Double(result.pause) / 1e9)
                        cells.append(longest + String(format: ", %.1f %%", 100 * result.failed))
                    } catch is TestNetwork.NotPossible {
                        cells.append("not possible")
                    }
                }
                #expect(try PromiseChecker.violations(cluster.admissions()).isEmpty)
                #expect(cluster.fallen.isEmpty)
                return cells
            }
        }
    }
}
