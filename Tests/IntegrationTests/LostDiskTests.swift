import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Disks that fill up or are lost.
    @Suite(.timeLimit(.minutes(5)))
    struct LostDiskTests {
        private func status(at node: ClusterHarness.Node) throws -> Binary.Result {
            try Binary.run("status", "--strict", "--http", "127.0.0.1:\(node.httpPort)")
        }

        private func expectStatus(_ text: String, at node: ClusterHarness.Node) throws {
            var last: String = ""
            _ = try eventually(within: 30, every: 0.3) {
                last = try status(at: node).output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
                return last.contains(text)
            }
            #expect(last.contains(text))
        }

        private func files(in folder: String) throws -> [Data] {
            try FileManager.default.contentsOfDirectory(atPath: folder).sorted().map {
                try Data(contentsOf: URL(filePath: folder + "/" + $0))
            }
        }

        private func expectBackup(fromReadOnly folder: String, in file: String) throws {
            try #require(try Binary.run(program: "/bin/mount", ["-o", "bind,ro", folder, folder]).code == 0)
            defer { _ = try? Binary.run(program: "/bin/umount", [folder]) }
            let saved = try Binary.run("backup", file, "--from-data", folder)
            #expect(saved.code == 0, "\(saved)")
        }

        @Test("One of three folders is enough for three healthy nodes with the rules, plans and usage")
        func oneFolder() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let (first, lost) = (cluster.nodes[0], cluster.nodes.dropFirst())
                let (http, path) = ("127.0.0.1:\(first.httpPort)", "/v1/rules/r/keys/k")
                let (online, file) = (cluster.folder.file("online"), cluster.folder.file("backup"))
                try cluster.apply(#"{"rules":[{"name":"r","quota":"5/30d","plans":{"pro":{"quota":"50/30d"}}}]}"#)
                #expect(try Binary.run("backup", online, "--http", http).code == 0)
                #expect(try HTTPCall.send("PUT \(path)", port: first.httpPort, body: #"{"plan":"pro"}"#).status == 200)
                #expect(try first.client().ask("MR.ACQUIRE", "r", "k", "7").integers?.first == 0)
                for node in lost { cluster.kill(node) }
                // A node that still leads would send its log to the new disks, and not have the last copy.
                try expectStatus("leader none", at: first)
                for node in lost {
                    try FileManager.default.removeItem(atPath: node.dataFolder)
                    try cluster.start(node)
                }
                try expectStatus("Node 1 holds the last copy", at: first)
                for node in cluster.nodes { try expectStatus("--from-data", at: node) }
                #expect(try Binary.run("backup", file, "--from-data", first.dataFolder).errors.contains("is using it"))
                cluster.endAll(with: SIGKILL)
                #expect(
                    try Binary.run("backup", file, "--from-data", cluster.nodes[1].dataFolder).errors.contains(
                        "no data"))

                let before: [Data] = try files(in: first.dataFolder)
                let saved = try Binary.run("backup", file, "--from-data", first.dataFolder)
                try #require(saved.code == 0 && saved.errors.contains("may be missing"), "\(saved)")
                #expect(try files(in: first.dataFolder) == before)
                for name in [online, file] {
                    #expect(try FileManager.default.attributesOfItem(atPath: name)[.posixPermissions] as? Int == 0o600)
                }

                try expectBackup(fromReadOnly: first.dataFolder, in: cluster.folder.file("second"))

                let folder: String = cluster.folder.file("restored")
                try FileManager.default.createDirectory(
                    atPath: folder + "/lost+found", withIntermediateDirectories: true)
                #expect(
                    try Binary.run("restore", file, "--node", "1", "--address", first.address, "--data", folder).code
                        == 0)
                first.extraArguments = ["--cluster", "1=\(first.address)", "--data", folder]
                try cluster.start(first)
                try cluster.waitUntilWhole()
                for node in lost {
                    try cluster.start(node)
                    let added = try Binary.run("member", "add", "\(node.id)", node.address, "--http", http, within: 60)
                    try #require(added.code == 0, "\(added)")
                }
                for node in cluster.nodes {
                    try expectStatus("Healthy", at: node)
                    let key: [String: Any] = try node.get(path).json
                    #expect(key["plan"] as? String == "pro" && key["remaining"] as? Int == 43, "\(key)")
                }
            }
        }

        @Test("Other nodes report a disk that is nearly full, until it has room again")
        func nearlyFull() throws {
            let volume = try TemporaryFolder()
            try #require(
                try Binary.run(program: "/bin/mount", ["-t", "tmpfs", "-o", "size=400m", "none", volume.path]).code == 0
            )
            defer { _ = try? Binary.run(program: "/bin/umount", [volume.path]) }
            try ClusterHarness.run(
                nodes: 3, prepare: { if $0.id == 2 { $0.extraArguments = ["--data", volume.file("data")] } }
            ) { cluster in
                let free: Int = try #require(
                    FileManager.default.attributesOfFileSystem(forPath: volume.path)[.systemFreeSize] as? Int)
                try Data(count: free - 75 << 20).write(to: URL(filePath: volume.file("other")))
                cluster.nodes[1].process?.send(SIGHUP)
                try expectStatus("Node 2 has a nearly full disk", at: cluster.nodes[0])
                #expect(try status(at: cluster.nodes[1]).code == 1)
                try FileManager.default.removeItem(atPath: volume.file("other"))
                cluster.nodes[1].process?.send(SIGHUP)
                try expectStatus("Healthy", at: cluster.nodes[0])
            }
        }
    }
}
