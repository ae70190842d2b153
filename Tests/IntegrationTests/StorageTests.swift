import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What is in backups and data folders, and the limits within which a node starts.
    @Suite(.timeLimit(.minutes(5)))
    struct StorageTests {
        private static let rules = #"{"rules":[{"name":"api","quota":"10/720h"}]}"#

        private func nodes(with name: String, in cluster: ClusterHarness) -> [Int] {
            cluster.nodes.filter { node in
                // A file may vanish during the search, which makes the code 2.
                (try? Binary.run(program: "/bin/grep", ["-rqsaF", name, node.dataFolder]).code) == 0
            }.map(\.id)
        }

        /// `snapshot` makes each node save one, so that the name is not only in the log.
        private func eraseErika(at desk: CommandDesk, snapshot: () throws -> Void) throws {
            try desk.cluster.apply(Self.rules)
            for key in ["erika", "robert"] { try desk.spend(3, of: key) }
            try snapshot()
            try desk.run("key delete api erika")
            #expect(nodes(with: "erika", in: desk.cluster) == [1, 2, 3])
        }

        @Test func aPurgeTakesAnErasedNameOffAllDisks() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let desk = CommandDesk(cluster: cluster)
                try eraseErika(at: desk) { try desk.run("log purge") }
                _ = cluster.terminate(cluster.nodes[2])
                #expect(try desk.run("log purge", code: 1).contains("node 3 may still have erased names"))
                #expect(nodes(with: "erika", in: cluster) == [3])
                try cluster.start(cluster.nodes[2])
                try cluster.waitUntilWhole()
                try desk.run("log purge")
                #expect(nodes(with: "erika", in: cluster) == [] && nodes(with: "robert", in: cluster) == [1, 2, 3])
                cluster.endAll(with: SIGKILL)
                try cluster.startAll()
                #expect(try desk.rows("robert") == [" 3"])
            }
        }

        @Test func anErasedNameLeavesAnIdleClusterThatRestarts() throws {
            let clock = try FakeWallClock()
            try ClusterHarness.run(nodes: 3, prepare: { $0.environment = clock.environment }) { cluster in
                let desk = CommandDesk(cluster: cluster)
                func snapshots(of node: ClusterHarness.Node) -> Set<String> {
                    let files = (try? FileManager.default.contentsOfDirectory(atPath: node.dataFolder)) ?? []
                    return Set(files.filter { $0.hasPrefix("snapshot") && !$0.hasSuffix("unfinished") })
                }
                func restart(after minutes: Int) throws {
                    let before: [Set<String>] = cluster.nodes.map(snapshots)
                    cluster.endAll(with: SIGTERM)
                    try clock.set(error: clock.error + 60 * minutes)
                    try cluster.startAll()
                    try #require(
                        eventually(within: 60) {
                            zip(cluster.nodes, before).allSatisfy { !snapshots(of: $0).isSubset(of: $1) }
                        })
                }
                try eraseErika(at: desk) { try restart(after: 30) }
                for _ in 1...3 { try restart(after: 30) }
                #expect(eventually(within: 30, every: 0.3) { nodes(with: "erika", in: cluster) == [] })
                #expect(try desk.rows("robert") == [" 3"])
            }
        }

        /// A stand-in for a node ends the connection early, with and without having stated the length.
        @Test(arguments: [true, false])
        func aBackupThatIsCutShortIsNeitherSavedNorRestored(statesLength: Bool) throws {
            let whole = try Data(contentsOf: Repository.file("Tests/Fixtures/5355d903.backup"))
            let (folder, port) = (try TemporaryFolder(), try FreePorts.take(1)[0])
            let listener = try Listener(port: port)
            let head = "HTTP/1.1 200 OK\r\n" + (statesLength ? "Content-Length: \(whole.count)\r\n" : "") + "\r\n"
            let (target, errors) = (try TemporaryFolder(), folder.file("errors"))
            let command = try ChildProcess(
                Binary.path(), ["backup", target.file("new"), "--http", "127.0.0.1:\(port)"], output: errors,
                errors: errors)
            try listener.answer(with: Array(head.utf8) + whole.dropLast())
            #expect(command.wait(upTo: 30) == .exited(1) && Binary.text(of: errors).contains("cut short"))
            try whole.dropLast().write(to: URL(filePath: folder.file("short")))
            let restored = try Binary.run(
                "restore", folder.file("short"), "--node", "1", "--address", "h:1", "--data", target.file("data"))
            #expect(restored.code == 78 && restored.errors.contains("cut short"), "\(restored)")
            #expect(try FileManager.default.subpathsOfDirectory(atPath: target.path) == ["data", "data/restoring"])
        }

        @Test func whatTheLargestTimescaleHasWrittenOpens() throws {
            try ClusterHarness.run(nodes: 1, with: ["--timescale", "10000"]) { cluster in
                let desk = CommandDesk(cluster: cluster)
                try cluster.apply(Self.rules)
                try desk.spend(3, of: "robert")
                cluster.endAll(with: SIGKILL)
                // At that timescale, the election would take up to 50 s.
                cluster.nodes[0].extraArguments = []
                try cluster.startAll()
                #expect(try desk.rows("robert") == [" 3"])
            }
        }

        @Test(arguments: ["-v", "-d"])
        func aNodePlansForItsUlimit(option: String) throws {
            let (folder, kibibytes) = (try TemporaryFolder(), 700_000 + 24_576 * ProcessInfo.processInfo.processorCount)
            let script = try folder.write(
                "limited", "#!/bin/sh\nulimit \(option) \(kibibytes)\nexec '\(Binary.path())' \"$@\"\n")
            try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: script)
            try ClusterHarness.run(nodes: 1, prepare: { $0.program = script }) { cluster in
                let found = try #require(cluster.nodes[0].logText.firstMatch(of: #/key_memory\W+(\d+) MiB/#))
                #expect((100..<kibibytes / 2_048).contains(Int(found.1)!))
            }
        }
    }
}
