import Foundation
import MillraceSimulator
import MillraceWorkloadFiles
import TestSupport
import Testing

/// Runs the schedules of `Simulations/Regressions`. Each one failed once because of a bug that has been fixed.
struct RegressionTests {
    static let folder = Repository.file("Simulations/Regressions")

    static var files: [String] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []
        return names.filter { $0.hasSuffix(".yaml") }.sorted()
    }

    @Test func thereAreSome() { #expect(!RegressionTests.files.isEmpty) }

    private static func text(of file: String) throws -> String {
        try Repository.text(of: "Simulations/Regressions/\(file)")
    }

    @Test(arguments: Tier.sample(RegressionTests.files, first: 3))
    func isWhatSaveWrites(file: String) throws {
        let text: String = try RegressionTests.text(of: file)
        #expect(try SavedScheduleTests.read(text).text() == text)
    }

    @Test(.slow, arguments: Tier.sample(RegressionTests.files, first: 1))
    func isFixed(file: String) throws {
        let result = try Run.run(SavedScheduleTests.read(RegressionTests.text(of: file)))
        #expect(result.isFine, "\(result.violations.prefix(3))")
    }
}
