import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Holds the simulator against real nodes, with the scenarios that users get as examples.
    @Suite(.timeLimit(.minutes(15)))
    struct ScenarioTests {
        private static let folder: URL = Repository.file("docs/examples/scenarios")
        private static let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []

        @Test func fiveAreShipped() { #expect(Self.names.count == 5) }

        @Test(arguments: names.sorted())
        func theSimulatorAndRealNodesAgreeOnWhatFails(name: String) throws {
            let file: String = Self.folder.appending(path: name).path
            let simulated = try Binary.run(program: Binary.path(of: "simulate"), ["run", "--workload", file])
            #expect(simulated.code == 0, "its expectations are not met: \(simulated.output)\(simulated.errors)")

            let both = try Binary.run(
                program: Binary.path(),
                ["bench", "scenarios", file, "--rounds", "1", "--repository", Repository.root.path], within: 240)
            try #require(both.code == 0, "\(both.errors)")
            // The columns are the load, the failed calls, the admissions over the limit, and the wrongly billed tokens.
            let rows = both.output.matches(of: #/\| (\w+) \| (\d+) / (\d+) \| (\d+) / (\d+) \| ([^|]*) \|/#)
            #expect(rows.map(\.1) == ["search", "api"], "\(both.output)")
            for row in rows {
                let losesMajority: Bool = name == "lost-majority.yaml"
                let (fails, exceeds) = (losesMajority && row.1 == "api", losesMajority && row.1 == "search")
                #expect([row.2, row.3].map { $0 != "0" } == [fails, fails], "\(both.output)")
                #expect([row.4, row.5].map { $0 != "0" } == [exceeds, exceeds], "\(both.output)")
                #expect(row.6 == (row.1 == "api" ? "0 / 0" : ""), "\(both.output)")
            }
        }
    }
}
