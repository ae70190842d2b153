import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The manual's examples of `simulate`.
    @Suite(.timeLimit(.minutes(5)))
    struct SimulatorGuideTests {
        /// Runs the commands of a page that begin with `simulate`, and returns what they print.
        private func run(_ page: String, in folder: TemporaryFolder) throws -> [String] {
            try page.matches(of: #/(?m)^\$ simulate (.*)$/#).map { command in
                let words: [String] = command.1.split(separator: " ").map(String.init)
                let result = try Binary.run(
                    program: "/usr/bin/env", ["-C", folder.path, Binary.path(of: "simulate")] + words, within: 200)
                #expect(result.code == 0, "\(result)")
                return result.output
            }
        }

        @Test("A saved run is replayed with the same hash")
        func firstCommands() throws {
            let outputs = try run(Repository.text(of: "docs/internals/simulation.md"), in: TemporaryFolder())
            let hashes = outputs.compactMap { $0.firstMatch(of: #/ok: hash \w+/#)?.0 }
            #expect(outputs.count == 3 && hashes.count == 2 && Set(hashes).count == 1, "\(outputs)")
        }

        @Test("A page's scenario has the answer that it shows", arguments: ["README.md", "docs/guides/scenarios.md"])
        func scenario(path: String) throws {
            let page = try Repository.text(of: path).replacing("$ .ci/swift run simulate", with: "$ simulate")
            let folder = try TemporaryFolder()
            let file = try #require(page.firstMatch(of: #/(?s)`zone.yaml`[^`]*(?:`a`[^`]*)?```yaml\n(.*?)```/#)).1
            _ = try folder.write("zone.yaml", String(file))
            let shown = try #require(page.firstMatch(of: #/(?s)\$ simulate run [^\n]*\n(.*?)```/#)).1
            let told: [String] = try run(page, in: folder)
            // Any change of the protocol moves the waits of a few milliseconds.
            func rough(_ text: some StringProtocol) -> String {
                String(text).replacing(#/[\d.]+ ms/#, with: "ms").replacing(#/ +/#, with: " ")
            }
            #expect(rough(told[0]).hasPrefix(rough(shown)), "copy this into \(path):\n\(told[0])")
            #expect(told.allSatisfy { $0.contains("The bill of api equals the calls") }, "\(told)")
        }

        @Test("A missed expectation sets the exit code of a run and of a sweep")
        func expectation() throws {
            let folder = try TemporaryFolder()
            let file: String = folder.file("s.yaml")
            _ = try folder.write(
                "s.yaml",
                "seconds: 1\nprofile: split\nrules: [{name: api, quota: 9/day}]\nload: [{rule: api, perSecond: 9}]\n"
                    + "expect: {longestWait: 0}")
            for command in [["run", "--json", folder.file("s.json")], ["sweep", "--seeds", "1..2"]] {
                let result = try Binary.run(
                    program: Binary.path(of: "simulate"), command + ["--workload", file, "--profile", "calm"],
                    within: 120)
                #expect(result.code == 1 && result.output.contains("as expected: longestWait is"), "\(result)")
                #expect(result.output.contains("profile calm"), "a flag wins over the file")
            }
            #expect(Binary.text(of: folder.file("s.json")).contains(#""misses":["longestWait is"#))
        }

        @Test("A replay of a real cluster's quotas and plans refuses the same requests")
        func recording() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let (node, file, log) = (
                    cluster.nodes[0], cluster.folder.file("traffic"), cluster.folder.file("record")
                )
                let rules =
                    #"{"rules":[{"name":"api","quota":"5/30d","plans":{"pro":{"rate":"8/1d","quota":"99/30d"}}}]}"#
                #expect(try HTTPCall.send("PUT /v1/rules", port: node.httpPort, body: rules).status == 200)
                let stored = try HTTPCall.send(
                    "PUT /v1/rules/api/keys/bob", port: node.httpPort, body: #"{"plan":"pro"}"#)
                #expect(stored.status == 200)
                let client = try node.client()
                for key in ["ann", "bob"] {
                    #expect(try client.ask("MR.ACQUIRE", "api", key, "3").integers?.first == 0)
                }

                let recorder = try ChildProcess(
                    Binary.path(), ["record", file, "--http", "127.0.0.1:\(node.httpPort)"], output: log, errors: log)
                defer { recorder.destroy() }
                try #require(eventually(within: 30) { Binary.text(of: log).contains("recording for") })
                // The node begins with its next tick.
                Thread.sleep(forTimeInterval: 0.5)
                for _ in 0..<6 { for key in ["ann", "bob"] { _ = try client.ask("MR.ACQUIRE", "api", key) } }
                Thread.sleep(forTimeInterval: 0.5)
                recorder.send(SIGINT)
                #expect(recorder.wait(upTo: 60) == .exited(0), "\(Binary.text(of: log))")

                let replay = try Binary.run(
                    program: Binary.path(of: "simulate"), ["replay-traffic", file, "--profile", "calm", "--story"],
                    within: 120)
                #expect(replay.output.contains(#/(?s)No request fails.*\napi +7 +5 +0 +0 +0 /#), "\(replay)")
                #expect(replay.output.contains(#/cluster refused 5 requests.* refuses 5\./#), "\(replay)")
            }
        }
    }
}
