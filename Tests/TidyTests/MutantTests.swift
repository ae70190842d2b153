import Foundation
import Mutants
import Testing

/// The planted bugs of `Simulations/Mutants` replace texts of the sources. These tests notice if somebody has edited
/// such a text.
@Suite struct MutantTests {
    @Test func everyPlantedBugStillFitsTheSources() throws {
        let planting = Planting { path in
            try? String(contentsOf: RingTests.root.appending(path: path), encoding: .utf8)
        }
        for problem in planting.problems { Issue.record("\(problem)") }
    }

    @Test func theSimulationPageNamesEveryPlantedBug() throws {
        let page = try String(contentsOf: RingTests.root.appending(path: "docs/simulation.md"), encoding: .utf8)
        let named = Set(
            page.matches(of: #/(?m)^\| `((raft|coordination|limiter|node|slots|charges)\.[a-z-]+)` \|/#).map {
                String($0.1)
            })
        #expect(named == Set(Mutant.all.map(\.name)))
        #expect(Mutant.all.count == Set(Mutant.all.map(\.name)).count, "two planted bugs have the same name")
    }
}
