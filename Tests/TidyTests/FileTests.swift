import Foundation
import TestSupport
import Testing

/// Rules for files that neither the compiler nor the formatter checks.
@Suite struct FileTests {
    @Test func topLevelIsFixed() throws {
        let allowed: Set<String> = ["Package.swift", "Sources", "Tests", "Simulations", "docs", "README.md", "LICENSE"]
        for entry in try FileManager.default.contentsOfDirectory(atPath: Repository.root.path)
        where !entry.hasPrefix(".") && entry != "Package.resolved" {
            #expect(allowed.contains(entry), "\(entry) does not belong at the top level")
        }
    }

    /// The formatter wraps code, and leaves comments alone.
    @Test func commentsFitTheFormattersWidth() {
        for file in SourceFile.all {
            for line in file.lines where line.utf8.count > 120 && line.isComment {
                #expect(line.count <= 120, "\(file.path): \(line)")
            }
        }
    }

    @Test func theLogsFormatsAreReadInOnePlace() {
        for file in SourceFile.ofProduct where file.target == "ClusterState" && !file.path.contains("/Formats/") {
            let hasBytes = file.lines.contains { $0.has("ByteReader") || $0.has("ByteWriter") }
            #expect(!hasBytes, "the code in \(file.path) that reads or writes bytes belongs in the folder Formats")
        }
    }

    /// All tests share one process. `ChildProcess` says why the two ways to start a program do not mix.
    @Test func testsStartProgramsInOneWay() {
        let starts = [" ", "("].map { $0 + "Process()" }
        for file in SourceFile.all where file.path.hasPrefix("Tests/") {
            let usesFoundation = file.lines.contains { starts.contains(where: $0.has) }
            #expect(!usesFoundation, "\(file.path) must use ChildProcess instead of Foundation's Process")
        }
    }
}
