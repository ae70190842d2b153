import Foundation
import MillraceSimulator
import TestSupport
import Testing

/// Runs the schedules of `Simulations/Regressions`. Each one failed once because of a bug that has been fixed.
struct RegressionTests {
    static let folder = Repository.file("Simulations/Regressions")

    static var files: [String] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
        return names.filter { $0.hasSuffix(".json") }.sorted()
    }

    @Test func thereAreSome() { #expect(!RegressionTests.files.isEmpty) }

    @Test(.slow, arguments: Tier.sample(RegressionTests.files, first: 1))
    func isFixed(file: String) throws {
        let data = try Data(contentsOf: RegressionTests.folder.appending(path: file))
        let result = try Run.run(try Schedule(json: data))
        #expect(result.isFine, "\(result.violations.prefix(3))")
    }
}
