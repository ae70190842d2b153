import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What the benchmarks do when they cannot finish.
    @Suite(.timeLimit(.minutes(5)))
    struct BenchTests {
        @Test(arguments: [("regions", SIGINT), ("idle", SIGTERM)])
        func anInterruptedOneLeavesNothing(name: String, signal: Int32) throws {
            let (temporary, texts) = (try TemporaryFolder(), try TemporaryFolder())
            let bench = try ChildProcess(
                Binary.path(), ["bench", name], environment: ["TMPDIR": temporary.path], output: texts.file("output"),
                errors: texts.file("errors"))
            func files() -> [String] { FileManager.default.subpaths(atPath: temporary.path) ?? [] }
            try #require(eventually(within: 60) { files().contains { $0.contains("/3/") } })
            bench.send(signal)
            #expect(bench.wait(upTo: 30) == .exited(128 + signal))
            #expect(files() == [])
            #expect(!Binary.text(of: texts.file("errors")).lowercased().contains("error"))
            let hasEnded = try eventually(within: 10) {
                try !FileManager.default.contentsOfDirectory(atPath: "/proc").contains {
                    Binary.text(of: "/proc/\($0)/cmdline").contains(temporary.path)
                }
            }
            #expect(hasEnded)
        }

        @Test(arguments: [
            (["regions", "--program", "/nothing"], "there is no program at '/nothing'"),
            (["regions", "--program", "/bin/true"], "a node has ended with code 0"),
            (["increx", "--redis", "/nothing"], "there is no redis-server at '/nothing'"),
            (["increx", "--lone", "--baseline", "/bin/true"], "use either --lone or --baseline"),
            (["increx", "--seconds", "0"], "--seconds must be from 0.01 to 60"),
        ])
        func aMistakeIsNamed(arguments: [String], message: String) throws {
            let result = try Binary.run(program: Binary.path(), ["bench"] + arguments)
            #expect(result.code != 0 && result.errors.contains(message), "\(result.errors)")
        }
    }
}
