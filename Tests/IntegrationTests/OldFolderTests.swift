import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Data folders and backups that real nodes of earlier versions have written. `Tests/Fixtures/README.md` says what
    /// they hold.
    @Suite(.timeLimit(.minutes(5)))
    struct OldFolderTests {
        @Test(
            "A cluster starts on a release's folders at other addresses, with all rules and all usage",
            arguments: [
                "d699631-killed", "d699631-stopped", "d699631-snapshot-killed", "d699631-snapshot-stopped",
                "46e70e1-stopped", "46e70e1-snapshot-killed", "46e70e1-snapshot-stopped",
            ])
        func folders(archive: String) throws {
            try ClusterHarness.run(nodes: 3, prepare: { unpack(archive, for: $0) }) { cluster in
                // Node 3 has missed entries in some archives, and the snapshot in others.
                let late = cluster.nodes[2]
                if archive.hasSuffix("snapshot-killed") {
                    let hasSnapshot = eventually(within: 30) { late.logText.contains("adopted the leader's snapshot") }
                    #expect(hasSnapshot, "\(late.logTail)")
                }
                if archive.hasPrefix("d699631") { expectNewFormat(in: cluster) }
                for node in cluster.nodes { try expectRules(at: node) }
                try expectUsage(at: late)
            }
        }

        @Test("A release's backup begins a new cluster with all rules and all usage", arguments: ["46e70e1"])
        func backup(release: String) throws {
            try ClusterHarness.run(nodes: 1, prepare: { restore(release, for: $0) }) { cluster in
                try expectRules(at: cluster.nodes[0])
                try expectUsage(at: cluster.nodes[0])
            }
        }

        @Test(
            "One folder of a release begins a new cluster",
            arguments: ["d699631-killed", "d699631-snapshot-stopped", "46e70e1-snapshot-killed"])
        func oneFolder(archive: String) throws {
            func recover(_ node: ClusterHarness.Node) {
                unpack(archive, for: node)
                let (file, folder) = (node.dataFolder + ".backup", node.dataFolder + ".new")
                let saved = try? Binary.run("backup", file, "--from-data", node.dataFolder)
                let restored = try? Binary.run(
                    "restore", file, "--node", "1", "--address", node.address, "--data", folder)
                #expect(saved?.code == 0 && restored?.code == 0, "\([saved, restored])")
                node.extraArguments = ["--data", folder]
            }
            try ClusterHarness.run(nodes: 1, prepare: recover) { cluster in
                try expectRules(at: cluster.nodes[0])
                try expectUsage(at: cluster.nodes[0])
            }
        }

        @Test("A cluster starts on folders with log format 4, keeps rules and quotas, and switches to the new format")
        func upgrade() throws {
            try ClusterHarness.run(nodes: 3, prepare: { unpack("folders", for: $0) }) { cluster in
                expectNewFormat(in: cluster)
                let client = try cluster.nodes[0].client()
                for rule in ["in-snapshot", "in-log"] {
                    #expect(try client.ask("MR.ACQUIRE", rule, "spent", "1").integers?.prefix(3) == [1, 5, 0])
                    #expect(try client.ask("MR.ACQUIRE", rule, "fresh", "1").integers?.prefix(2) == [0, 5])
                }
            }
        }

        // MARK: Data folders

        private func unpack(_ name: String, for node: ClusterHarness.Node) {
            let archive = Repository.file("Tests/Fixtures/\(name).tar.gz").path
            let folder = URL(filePath: node.dataFolder)
            let arguments = ["-xzf", archive, "-C", folder.deletingLastPathComponent().path, folder.lastPathComponent]
            let result = try? Binary.run(program: "/bin/tar", arguments)
            #expect(result?.code == 0)
        }

        private func restore(_ release: String, for node: ClusterHarness.Node) {
            let file = Repository.file("Tests/Fixtures/\(release).backup").path
            let result = try? Binary.run(
                "restore", file, "--node", "1", "--address", node.address, "--data", node.dataFolder)
            #expect(result?.code == 0)
        }

        // MARK: Expectations

        private func expectNewFormat(in cluster: ClusterHarness) {
            let isUpgraded = eventually(within: 30) {
                cluster.nodes.allSatisfy { $0.logText.contains("new format of the log") }
            }
            #expect(isUpgraded)
        }

        private func expectRules(at node: ClusterHarness.Node) throws {
            let kinds = ["again", "changed", "exact", "options", "override", "part", "plain", "reserve"]
            let expected: [String] = kinds.map { "early-\($0)" } + kinds.map { "late-\($0)" }
            let rules = try node.get("/v1/rules").json["rules"] as? [[String: Any]] ?? []
            let names: [String] = rules.compactMap { $0["name"] as? String }
            #expect(names == expected, "node \(node.id)")
        }

        private func expectUsage(at node: ClusterHarness.Node) throws {
            let client = try node.client()
            /// Whether the request is refused, the burst, and the tokens that remain.
            func ask(_ words: String...) throws -> [Int64] { Array((try client.ask(words).integers ?? []).prefix(3)) }

            let bursts: [(kind: String, burst: Int64)] = [
                ("plain", 5), ("changed", 5), ("again", 5), ("exact", 5), ("override", 9), ("reserve", 10),
            ]
            for phase in ["early", "late"] {
                for (kind, burst) in bursts {
                    let reply = try ask("MR.ACQUIRE", "\(phase)-\(kind)", "spent", "1", "CRITICAL")
                    #expect(reply == [1, burst, 0], "\(phase)-\(kind)")
                }
                let throttled = try ask("CL.THROTTLE", phase, "4", "1", "3600", "1")
                #expect(throttled == [1, 5, 0], "\(phase)")

                // The key has used 30 of 100 tokens, and takes one more. A crash costs it some of the rest.
                let part = try ask("MR.ACQUIRE", "\(phase)-part", "spent", "1")
                let remaining: Int64 = part.last ?? 0
                #expect(part.first == 0 && remaining >= 40 && remaining <= 69, "\(phase)-part: \(part)")
                let fresh = try ask("MR.ACQUIRE", "\(phase)-plain", "fresh", "1")
                #expect(fresh.first == 0, "\(phase)-plain: \(fresh)")
            }
        }
    }
}
