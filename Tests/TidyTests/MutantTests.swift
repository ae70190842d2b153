import MillraceMutants
import TestSupport
import Testing

/// The planted bugs of `Simulations/Tools/Mutants` replace texts of the sources. These tests notice if somebody has
/// edited such a text.
@Suite struct MutantTests {
    @Test func everyPlantedBugStillFitsTheSources() throws {
        let planting = Planting { try? Repository.text(of: $0) }
        for problem in planting.problems { Issue.record("\(problem)") }
    }

    @Test func plantedBugsHaveDifferentNames() {
        #expect(Mutant.all.count == Set(Mutant.all.map(\.name)).count, "two planted bugs have the same name")
    }
}
