import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// `millrace dev --faults`. The tests of the clients' `cluster()` show what each fault does to callers.
    @Suite(.timeLimit(.minutes(10)))
    struct DevFaultTests {
        /// A running `millrace dev --faults`, with its data in a folder of its own.
        private struct Run {
            let folder: TemporaryFolder
            let dev: ChildProcess

            init(_ scenario: String, _ arguments: String...) throws {
                folder = try TemporaryFolder()
                dev = try ChildProcess(
                    Binary.path(), ["dev", "--free-ports", "--faults", folder.write("a.yaml", scenario)] + arguments,
                    environment: ["TMPDIR": folder.path], output: folder.file("output"), errors: folder.file("errors"))
            }

            var errors: String { Binary.text(of: folder.file("errors")) }

            var lines: [[String: Any]] {
                Binary.text(of: folder.file("output")).split(separator: "\n").compactMap {
                    try? JSONSerialization.jsonObject(with: Data($0.utf8)) as? [String: Any]
                }
            }

            /// Such as "began 1 crash [1, 2]".
            var events: [String] {
                lines.dropFirst().map { line in
                    ["event", "fault", "kind", "nodes"].compactMap { line[$0].map { "\($0)" } }.joined(separator: " ")
                }
            }

            var hasData: Bool {
                get throws {
                    try FileManager.default.contentsOfDirectory(atPath: folder.path).contains {
                        $0.hasPrefix("millrace-dev")
                    }
                }
            }

            func waitUntilDone() throws { try #require(eventually(within: 180) { events.last == "done" }, "\(errors)") }

            func httpPorts() throws -> [Int] {
                try #require(lines.first?["nodes"] as? [[String: Any]]).compactMap {
                    ($0["http"] as? String)?.split(separator: ":").last.flatMap { Int($0) }
                }
            }

            /// The processes that `dev` has started, with their states, such as "S" or "T".
            func children() throws -> [String: Substring] {
                let all: [String] = try FileManager.default.contentsOfDirectory(atPath: "/proc")
                let own: [String] = all.filter {
                    Int($0) != nil && Run.status(of: $0).dropFirst().first == "\(dev.pid)"
                }
                return Dictionary(uniqueKeysWithValues: own.map { ($0, Run.status(of: $0).first ?? "") })
            }

            /// The state, the parent and so on; empty if there is no such process.
            static func status(of pid: String) -> [Substring] {
                let text: String = (try? String(contentsOfFile: "/proc/\(pid)/stat", encoding: .utf8)) ?? ""
                return text.split(separator: ")").last?.split(separator: " ") ?? []
            }
        }

        @Test("A scenario gives the nodes, the zones and the rules, and overlapping crashes end one by one")
        func scenario() throws {
            let run = try Run(
                """
                nodes: 5
                zones: {a: [1, 2]}
                rules: [{name: api, quota: 5/month}]
                load: [{rule: api, perSecond: 1}]
                faults:
                  - {at: 1s, crash: a}
                  - {at: 0s, for: 500ms, crash: all}
                """)
            try run.waitUntilDone()
            let expected: [String] = [
                "began 1 crash [1, 2]", "began 2 crash [1, 2, 3, 4, 5]", "done", "ended 2 crash [1, 2, 3, 4, 5]",
            ]
            #expect(run.events.sorted() == expected)
            let ports: [Int] = try run.httpPorts()
            for port in ports.prefix(2) { #expect(throws: (any Error).self) { try Socket(port: port) } }
            let body: String = #"{"rule":"api","key":"ann"}"#
            let isAdmitted: Bool = eventually(within: 120) {
                (try? HTTPCall.send("POST /v1/acquire", port: ports[4], body: body, timeout: 30))?.status == 200
            }
            #expect(isAdmitted, "\(run.errors)")
        }

        @Test("With TLS too, a leader that is cut off is followed by another")
        func leaders() throws {
            let run = try Run("faults: [{at: 0s, partition: leader}, {at: 10s, for: 1ms, pause: leader}]", "--tls")
            try run.waitUntilDone()
            let hit: [[Int]] = run.lines.filter { $0["event"] as? String == "began" }.compactMap {
                $0["nodes"] as? [Int]
            }
            #expect(hit.count == 2 && Set(hit).count == 2, "\(run.events)")
        }

        @Test("No node stays running or frozen, however the command ends", arguments: [SIGTERM, SIGINT, SIGKILL])
        func ending(signal: Int32) throws {
            let run = try Run("faults: [{at: 0s, pause: [1, 2]}]")
            try run.waitUntilDone()
            let children: [String: Substring] = try run.children()
            #expect(children.values.count { $0 == "T" } == 2 && children.count > 2, "\(children)")
            run.dev.send(signal)
            #expect(run.dev.wait(upTo: 60) == (signal == SIGKILL ? .signalled(signal) : .exited(0)), "\(run.errors)")
            #expect(eventually(within: 60) { children.keys.allSatisfy { Run.status(of: $0).first ?? "Z" == "Z" } })
            #expect(try run.hasData == (signal == SIGKILL))
        }

        @Test("A fault that real nodes cannot play is refused before anything starts")
        func refusal() throws {
            let run = try Run("faults:\n  - {at: 1s, crash: 1}\n  - {at: 50s, loss: 20%}\n")
            #expect(run.dev.wait(upTo: 60) == .exited(78))
            #expect(run.errors.contains("a.yaml:3:5: only the simulator plays 'loss'"), "\(run.errors)")
            #expect(try run.lines.isEmpty && !run.hasData)
        }

        @Test("A node of `serve` takes faults in no way", arguments: ["faults", "faults-from-input", "hardware"])
        func serve(name: String) throws {
            let folder = try TemporaryFolder()
            let flag: Binary.Result = try Binary.run("serve", "--\(name)")
            #expect(flag.code == 64 && flag.errors.contains("Unknown option '--\(name)'"), "\(flag)")
            let file: Binary.Result = try Binary.run(
                "serve", "--config", folder.write("node.yaml", "\(name): a.yaml\n"))
            #expect(file.code == 78 && file.errors.contains("'\(name)'"), "\(file)")
        }
    }
}
