import Foundation
import Testing

extension SystemTests {
    /// The conditions under which a node refuses to start.
    @Suite(.timeLimit(.minutes(5)))
    struct RefusedStartTests {
        @Test("A damaged log is refused with instructions that work, and an unfinished last write is repaired")
        func damagedLog() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try fillLog(cluster)
                let (damaged, cut) = (cluster.nodes[0], cluster.nodes[1])
                for node in cluster.nodes { cluster.kill(node) }

                let end = try writtenBytes(of: damaged)
                try change(segment(of: damaged), at: end / 2)
                let refusal = try start(cluster, damaged)
                #expect(refusal.code == 79, "\(refusal)")
                for word in ["damaged", "byte", "rejoin", "move the data folder away"] {
                    #expect(refusal.errors.contains(word), "\(refusal.errors)")
                }
                let inspected = try Binary.run("log", "inspect", damaged.dataFolder)
                #expect(inspected.code == 79 && inspected.output.contains("segment-"), "\(inspected)")
                let elsewhere = try Binary.run("log", "inspect", cluster.folder.path)
                #expect(elsewhere.code == 78 && elsewhere.errors.contains("there is no log in"), "\(elsewhere)")
                // The second start is refused, too, because nothing was repaired silently.
                #expect(try start(cluster, damaged).code == 79)

                // Cut off the end of the last record, like a torn write.
                let tail = try writtenBytes(of: cut)
                try truncate(segment(of: cut), to: tail - 5)
                try cluster.start(cut)
                try cluster.start(cluster.nodes[2])
                try cluster.waitUntilWhole()
                #expect(try cut.get("/v1/rules/rule-39").status == 200)

                // Follow the instructions: with an empty folder, the node joins and gets everything from the others.
                try FileManager.default.moveItem(atPath: damaged.dataFolder, toPath: damaged.dataFolder + "-damaged")
                try cluster.start(damaged)
                try cluster.waitUntilWhole()
                #expect(try damaged.get("/v1/rules/rule-39").status == 200)
                #expect(cluster.fallen.isEmpty)
            }
        }

        @Test("A folder of another node or in use is refused, and so is a taken port")
        func identity() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let (first, second) = (cluster.nodes[0], cluster.nodes[1])
                // While the node runs, its folder and its ports are in use.
                let twice = try start(cluster, first)
                #expect(twice.code == 78, "\(twice)")
                #expect(twice.errors.contains(first.dataFolder) && twice.errors.contains("process"), "\(twice.errors)")

                for (flag, port) in [("--resp", second.respPort), ("--http", second.httpPort)] {
                    cluster.kill(first)
                    var arguments = cluster.arguments(of: first)
                    arguments[arguments.firstIndex(of: flag)! + 1] = "127.0.0.1:\(port)"
                    let result = try Binary.run(program: Binary.path(), arguments + ["--start-timeout", "0s"])
                    #expect(result.code == 75, "\(flag): \(result)")
                    #expect(
                        result.errors.contains("\(port)") && result.errors.contains("another process listens there"),
                        "\(flag): \(result.errors)")
                }
                // Another process listens on the port for nodes.
                let listener = try Listener(port: first.peerPort)
                let peers = try start(cluster, first)
                listener.stop()
                #expect(peers.code == 75, "\(peers)")
                #expect(peers.errors.contains("\(first.peerPort)"), "\(peers.errors)")

                var foreign = cluster.arguments(of: first)
                foreign[foreign.firstIndex(of: "--data")! + 1] = second.dataFolder
                let copied = cluster.folder.file("copied")
                try FileManager.default.copyItem(atPath: second.dataFolder, toPath: copied)
                var copy = cluster.arguments(of: second)
                copy[copy.firstIndex(of: "--data")! + 1] = copied
                let double = try Binary.run(program: Binary.path(), copy)
                #expect(double.code == 78 && double.errors.contains("a copy of the data folder"), "\(double)")
                #expect(second.isRunning)

                cluster.kill(second)
                let other = try Binary.run(program: Binary.path(), foreign)
                #expect(other.code == 78 && other.errors.contains("node"), "\(other)")

                // After all these attempts, the node still starts.
                try cluster.start(first)
                try cluster.start(second)
                try cluster.waitUntilWhole()
                #expect(cluster.fallen.isEmpty)
            }
        }

        @Test("Wrong settings are refused before anything starts")
        func settings() throws {
            let folder = try TemporaryFolder()
            func serve(_ arguments: String...) throws -> Binary.Result {
                try Binary.run(program: Binary.path(), ["serve"] + arguments)
            }
            let cluster = ["--cluster", "1=127.0.0.1:7101", "--data", folder.file("data")]
            let cases: [(arguments: [String], code: Int32, mention: String)] = [
                (["--unknown"] + cluster, 64, "--unknown"),
                (["--node", "1", "--resp", "0.0.0.0:0"] + cluster, 78, "--insecure"),
                (["--node", "1", "--http", "0.0.0.0:0"] + cluster, 78, "--insecure"),
                (["--node", "1", "--cluster", "1=10.0.0.1:7101", "--data", folder.file("data")], 78, "--insecure"),
                (["--node", "4"] + cluster, 78, "not among the members"),
                (cluster, 78, "--node"), (["--node", "1", "--cluster", "1=127.0.0.1:7101"], 78, "--data"),
                (["--node", "1", "--cluster", "one", "--data", folder.file("data")], 78, "NUMBER=HOST:PORT"),
                (
                    ["--node", "1", "--cluster", "1=127.0.0.1:7101,1=127.0.0.1:7102", "--data", folder.file("data")],
                    78, "twice"
                ),
                (["--node", "1", "--size", "3"] + cluster, 78, "omit --size"),
                (
                    [
                        "--node", "1", "--cluster", "srv:nodes", "--size", "8", "--address", "127.0.0.1:7101", "--data",
                        folder.file("data"),
                    ], 78, "1 to 7 nodes"
                ),
                (
                    ["--node", "1", "--cluster", "localhost:7101", "--size", "3", "--data", folder.file("data")], 78,
                    "--address is missing"
                ),
                (["--node", "1", "--timescale", "1"] + cluster, 78, "timescale"),
                (["--node", "1", "--log-level", "loud"] + cluster, 78, "loud"),
                (["--node", "1", "--rules", folder.file("none")] + cluster, 78, "none"),
                (["--config", folder.file("none")], 78, "none"),
            ]
            for (arguments, code, mention) in cases {
                let result = try Binary.run(program: Binary.path(), ["serve"] + arguments)
                #expect(result.code == code, "\(arguments): \(result)")
                #expect(result.errors.contains(mention), "\(arguments): \(result.errors)")
            }
            #expect(!FileManager.default.fileExists(atPath: folder.file("data")), "nothing was started")
        }

        // MARK: Steps

        private func start(_ cluster: ClusterHarness, _ node: ClusterHarness.Node) throws -> Binary.Result {
            try Binary.run(program: Binary.path(), cluster.arguments(of: node) + ["--start-timeout", "0s"])
        }

        /// Applies many rules, so that the log has enough records.
        private func fillLog(_ cluster: ClusterHarness) throws {
            for i in 0..<40 {
                let overrides = (0..<20).map { #""user:\#(i)-\#($0)":{"rate":{"tokens":5,"per":"1s"},"burst":5}"# }
                let answer = try HTTPCall.send(
                    "PUT /v1/rules/rule-\(i)", port: cluster.nodes[i % 3].httpPort,
                    body: #"{"rate":{"tokens":1,"per":"1s"},"overrides":{\#(overrides.joined(separator: ","))}}"#)
                #expect(answer.status == 200, "\(answer)")
            }
            for node in cluster.nodes {
                #expect(try eventually(within: 5) { try node.get("/v1/rules/rule-39").status == 200 })
            }
        }

        /// The current segment. A small log has only the first one.
        private func segment(of node: ClusterHarness.Node) throws -> String {
            let names = try FileManager.default.contentsOfDirectory(atPath: node.dataFolder).filter {
                $0.hasPrefix("segment-")
            }
            return node.dataFolder + "/" + (try #require(names.min()))
        }

        /// The offset of the unused part of the segment, which is filled with zeros.
        private func writtenBytes(of node: ClusterHarness.Node) throws -> Int {
            let data = try #require(FileManager.default.contents(atPath: segment(of: node)))
            let last = try #require(data.lastIndex { $0 != 0 })
            #expect(last > 20_000, "a log that is long enough to have a middle")
            return last + 1
        }

        private func change(_ file: String, at offset: Int) throws {
            let handle = try #require(FileHandle(forUpdatingAtPath: file))
            try handle.seek(toOffset: UInt64(offset))
            let byte = try #require(try handle.read(upToCount: 1))[0]
            try handle.seek(toOffset: UInt64(offset))
            try handle.write(contentsOf: Data([byte ^ 0x10]))
            try handle.close()
        }

        private func truncate(_ file: String, to size: Int) throws {
            let handle = try #require(FileHandle(forUpdatingAtPath: file))
            try handle.truncate(atOffset: UInt64(size))
            try handle.close()
        }
    }
}
