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
            #expect(try eventually(within: 10) { try processes(with: "", in: temporary).isEmpty })
        }

        @Test func aServerThatDiesEndsItsRun() throws {
            let (temporary, texts) = (try TemporaryFolder(), try TemporaryFolder())
            let options = "--rows hot --driven one --depths 1 --seconds 60 --warm-up 0 --rounds 1"
            let bench = try ChildProcess(
                Binary.path(), ["bench", "increx", "--baseline", Binary.path()] + options.components(separatedBy: " "),
                environment: ["TMPDIR": temporary.path], output: texts.file("output"), errors: texts.file("errors"))
            // The keys of the second run. The first one only finds the rate.
            try #require(try eventually(within: 120) { try !processes(with: "2:__rand", in: temporary).isEmpty })
            // These get no load, so only the benchmark itself can notice their end.
            for node in try processes(with: "--node\u{0}3", in: temporary) { kill(node, SIGKILL) }
            #expect(bench.wait(upTo: 30) != nil)
            #expect(Binary.text(of: texts.file("output")).ranges(of: "failed: a server has ended").count == 2)
        }

        @Test func aReferenceOfSeveralRowsHasOneLine() throws {
            let options = "--rows both http --driven spread --depths 1 --seconds 0.1 --warm-up 0 --rounds 1"
            let result = try Binary.run(
                program: Binary.path(), ["bench", "increx"] + options.components(separatedBy: " "), within: 240)
            try #require(result.code == 0, "\(result.errors)")
            let lines: [ResultLine] = ResultLine.all(in: result.output)
            #expect(
                lines.map { $0.labels[2] } == ["Redis", "Millrace, spread", "Millrace, spread"], "\(result.output)")
            #expect(lines.allSatisfy { $0.hasLatencies }, "\(result.output)")
        }

        @Test func aFloodHasALineForEachLoadAndItsBooksAreChecked() throws {
            let result = try Binary.run(
                program: Binary.path(), ["bench", "overload", "--ways", "grpc", "--seconds", "0.2"], within: 240)
            try #require(result.code == 0, "\(result.errors)")
            let loads: [Substring] = result.output.matches(of: #/\| gRPC \| a \w+ \| (\d+)x/#).map(\.1)
            #expect(loads == ["1", "2", "10", "100", "1", "2", "10", "100"], "\(result.output)")
            #expect(result.output.contains(#/gRPC, a meter: usage [1-9]/#), "\(result.output)")
        }

        /// The processes that have this temporary folder, and `text` in their arguments.
        private func processes(with text: String, in temporary: TemporaryFolder) throws -> [pid_t] {
            try FileManager.default.contentsOfDirectory(atPath: "/proc").compactMap { pid_t($0) }.filter {
                Binary.text(of: "/proc/\($0)/environ").contains(temporary.path)
                    && (text.isEmpty || Binary.text(of: "/proc/\($0)/cmdline").contains(text))
            }
        }

        @Test(arguments: [
            (["regions", "--program", "/nothing"], "there is no program at '/nothing'"),
            (["regions", "--program", "/bin/true"], "a node has ended with code 0"),
            (["increx", "--redis", "/nothing"], "there is no redis-server at '/nothing'"),
            (["increx", "--lone", "--baseline", "/bin/true"], "use either --lone or --baseline"),
            (["increx", "--seconds", "0"], "--seconds must be from 0.01 to 60"),
            (["customers", "--millions", "2", "1"], "--millions takes up to nine numbers"),
            (["same-work", "--redis", "/nothing"], "there is no redis-server at '/nothing'"),
            (["same-work", "--postgres", "/nothing"], "there is no PostgreSQL in '/nothing'"),
            (["same-work", "--rows", "node", "--repository", "/nothing"], "give a checkout of Millrace"),
            (["overload", "--redis", "/nothing"], "there is no redis-server at '/nothing'"),
            (["piles", "--scale", "0"], "--scale must be from 0.001 to 1"),
        ])
        func aMistakeIsNamed(arguments: [String], message: String) throws {
            let result = try Binary.run(program: Binary.path(), ["bench"] + arguments)
            #expect(result.code != 0 && result.errors.contains(message), "\(result.errors)")
        }
    }
}
