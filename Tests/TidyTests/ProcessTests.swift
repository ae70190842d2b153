import Foundation
import Testing

@Suite struct ProcessTests {
    /// All tests share one process. `ChildProcess` says why the two ways to start a program do not mix.
    @Test func testsStartProgramsInOneWay() throws {
        for (path, text) in try DesignPageTests.sources() where path.hasPrefix("Tests/") {
            let usesFoundation = [" ", "("].contains { text.contains($0 + "Process()") }
            #expect(!usesFoundation, "\(path) must use ChildProcess instead of Foundation's Process")
        }
    }
}
