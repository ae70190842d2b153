import Foundation
import Testing
import TestSupport

extension SystemTests {
    /// Real nodes join and leave a cluster that serves requests.
    @Suite(.timeLimit(.minutes(10)))
    struct MemberTests {
        private func member(_ arguments: String..., of cluster: ClusterHarness) throws {
            let run = try Binary.run(
                program: Binary.path(), ["member"] + arguments + ["--http", "127.0.0.1:\(cluster.nodes[1].httpPort)"],
                within: 60)
            guard run.code == 0 else { throw HarnessError("member \(arguments): \(run)") }
        }

        @Test("A change that cannot go on says so, and how to take it back; so does one that is interrupted")
        func unfinishedChange() throws {
            try ClusterHarness.run(nodes: 3, spares: 1) { cluster in
                let absent = cluster.nodes[3]
                let output = cluster.folder.file("output")
                let child = try ChildProcess(
                    Binary.path(),
                    ["member", "add", "4", absent.address, "--http", "127.0.0.1:\(cluster.nodes[1].httpPort)"],
                    output: output, errors: output)
                #expect(eventually(within: 60) { Binary.text(of: output).contains("no progress for") })
                child.send(SIGINT)
                #expect(child.wait(upTo: 20) == .exited(1))
                let text = Binary.text(of: output)
                #expect(text.contains("interrupted: the cluster continues the change"), "\(text)")
                #expect(text.components(separatedBy: "'millrace member remove 4' takes it back").count == 3, "\(text)")
                try member("remove", "4", of: cluster)
                #expect(try members(of: cluster) == [1, 2, 3])
            }
        }

        @Test("A node whose replacement never comes still votes after a restart, and the advice brings it back", .long)
        func unfinishedReplacement() throws {
            try ClusterHarness.run(nodes: 3, spares: 1) { cluster in
                let nodes = cluster.nodes
                let output = cluster.folder.file("output")
                let child = try ChildProcess(
                    Binary.path(),
                    ["member", "replace", "1", "4", nodes[3].address, "--http", "127.0.0.1:\(nodes[1].httpPort)"],
                    output: output, errors: output)
                let advice = "'millrace member replace 4 1 \(nodes[0].address)' takes it back"
                #expect(eventually(within: 60) { Binary.text(of: output).contains(advice) })
                child.destroy()
                // The same command goes on waiting. Another one is still refused.
                let repeated = cluster.folder.file("repeated")
                let again = try ChildProcess(
                    Binary.path(),
                    ["member", "replace", "1", "4", nodes[3].address, "--http", "127.0.0.1:\(nodes[1].httpPort)"],
                    output: repeated, errors: repeated)
                #expect(eventually(within: 30) { Binary.text(of: repeated).contains("node 1 is leaving") })
                again.destroy()
                let refusal = #expect(throws: HarnessError.self) {
                    try member("replace", "1", "4", "127.0.0.1:1", of: cluster)
                }
                #expect(String(describing: refusal).contains("node 1 is not a member"))
                for node in nodes.prefix(3) { cluster.kill(node) }
                for node in nodes.prefix(2) { try cluster.start(node) }
                try cluster.waitUntilWhole()
                try member("replace", "4", "1", nodes[0].address, of: cluster)
                #expect(try members(of: cluster) == [1, 2, 3])
            }
        }

        @Test("A node that was down while the members changed follows a leader that it has never heard of")
        func missedChange() throws {
            try ClusterHarness.run(nodes: 3, spares: 1) { cluster in
                let nodes = cluster.nodes
                #expect(cluster.terminate(nodes[0]) == .exited(0))
                try cluster.waitUntilWhole()
                try cluster.start(nodes[3])
                try member("add", "4", nodes[3].address, of: cluster)
                makeLeader(4, of: cluster)
                try cluster.start(nodes[0])
                try cluster.waitUntilWhole()
                #expect(try voters(of: cluster) == [1, 2, 3, 4])
            }
        }

        /// On a busy machine, a transfer may need several attempts.
        private func makeLeader(_ node: Int, of cluster: ClusterHarness) {
            let leads = eventually(within: 30) { (try? member("transfer", "\(node)", of: cluster)) != nil }
            #expect(leads)
        }

        private func members(of cluster: ClusterHarness) throws -> [Int] {
            let list = try cluster.nodes[1].get("/v1/members").json["members"] as? [[String: Any]]
            return (list ?? []).compactMap { $0["id"] as? Int }
        }

        @Test(
            "A cluster grows to five, replaces a machine that is gone for good, and shrinks again, while it keeps the promise",
            .long
        )
        func years() throws {
            try ClusterHarness.run(nodes: 3, spares: 3) { cluster in
                let nodes = cluster.nodes
                // The load is at the nodes that stay.
                let load = try MaintenanceLoad(at: [nodes[1], nodes[2]], of: cluster)
                try load.step("nodes 4 and 5 join") {
                    try cluster.start(nodes[3])
                    try cluster.start(nodes[4])
                    try member("add", "4", nodes[3].address, "5", nodes[4].address, of: cluster)
                }
                #expect(try members(of: cluster) == [1, 2, 3, 4, 5])

                makeLeader(1, of: cluster)
                try load.step("node 1, the leader, is killed, and its disk is gone", isCrash: true) {
                    cluster.kill(nodes[0])
                    try FileManager.default.removeItem(atPath: nodes[0].dataFolder)
                }
                try load.step("node 6 takes its place") {
                    try cluster.start(nodes[5])
                    try member("replace", "1", "6", nodes[5].address, of: cluster)
                }
                #expect(try members(of: cluster) == [2, 3, 4, 5, 6])

                for old in [nodes[3], nodes[4]] {
                    try load.step("node \(old.id) takes the lead and leaves") {
                        makeLeader(old.id, of: cluster)
                        try member("remove", "\(old.id)", of: cluster)
                        #expect(
                            eventually(within: 20) { old.logText.contains("this node was removed from the cluster") })
                        #expect(cluster.terminate(old) == .exited(0))
                    }
                }
                #expect(try members(of: cluster) == [2, 3, 6])
                try load.finish()
            }
        }

        @Test("A node that lost its disk gets everything again, and two such nodes do not found a cluster of their own")
        func lostDisks() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let nodes = cluster.nodes
                let file = try cluster.folder.write(
                    "rules.yaml", "rules:\n  - name: kept\n    rate: {tokens: 1, per: 1h}\n    burst: 5\n")
                let applied = try Binary.run("rules", "apply", "-f", file, "--http", "127.0.0.1:\(nodes[0].httpPort)")
                #expect(applied.code == 0)
                let spent = try nodes[0].client().ask("MR.ACQUIRE", "kept", "key", "5")
                #expect(spent.integers?.first == 0, "\(spent)")

                cluster.kill(nodes[2])
                try FileManager.default.removeItem(atPath: nodes[2].dataFolder)
                try cluster.start(nodes[2])
                try cluster.waitUntilWhole()
                #expect(eventually(within: 30) { (try? voters(of: cluster)) == [1, 2, 3] })
                let refused = try nodes[2].client().ask("MR.ACQUIRE", "kept", "key", "1")
                #expect(refused.integers?.first == 1, "\(refused)")

                // Now a majority has forgotten everything.
                for node in nodes { cluster.kill(node) }
                for node in nodes.prefix(2) { try FileManager.default.removeItem(atPath: node.dataFolder) }
                for node in nodes { try cluster.start(node) }
                let areUp = eventually(within: 60) { nodes.allSatisfy { (try? $0.get("/readyz")) != nil } }
                #expect(areUp)
                pause(seconds: 5)
                for node in nodes {
                    #expect(try node.get("/readyz").status == 503)
                    #expect(try node.get("/v1/cluster").json["leader"] as? Int == nil)
                }
                #expect(try nodes[0].get("/readyz").body.contains("waits for these nodes to start: 3"))
            }
        }

        private func voters(of cluster: ClusterHarness) throws -> [Int] {
            let list = try cluster.nodes[0].get("/v1/members").json["members"] as? [[String: Any]]
            return (list ?? []).filter { $0["state"] as? String == "voter" }.compactMap { $0["id"] as? Int }
        }

        @Test(
            "A cluster under load is restarted node by node, also as an upgrade from an earlier version",
            arguments: [nil, Binary.oldPath].prefix(Binary.oldPath == nil ? 1 : 2))
        func rollingRestart(program: String?) throws {
            try ClusterHarness.run(nodes: 3, prepare: { $0.program = program }) { cluster in
                let rules = try cluster.folder.write(
                    "rules.yaml", "rules:\n  - name: kept\n    rate: {tokens: 1, per: 1h}\n    burst: 5\n")
                let http = "127.0.0.1:\(cluster.nodes[0].httpPort)"
                #expect(try Binary.run("rules", "apply", "-f", rules, "--http", http).code == 0)
                #expect(try cluster.nodes[0].client().ask("MR.ACQUIRE", "kept", "key", "5").integers?.first == 0)

                let load = try MaintenanceLoad(at: cluster.nodes, of: cluster)
                for node in cluster.nodes {
                    try load.step("node \(node.id) restarts\(program == nil ? "" : " with the new version")") {
                        #expect(cluster.terminate(node) == .exited(0), "\(node.logTail)")
                        node.program = nil
                        try cluster.start(node)
                    }
                }
                try load.finish()
                for node in cluster.nodes {
                    #expect(!node.logText.contains("broke the protocol"))
                    let refused = try node.client().ask("MR.ACQUIRE", "kept", "key", "1")
                    #expect(refused.integers?.first == 1, "\(refused)")
                }
                let names = cluster.nodes.map { node in
                    node.logText.split(separator: "\n").last { $0.contains("node started") }?
                        .firstMatch(of: #/cluster=[0-9a-f]+/#)?.output
                }
                #expect(names[0] != nil && Set(names).count == 1, "each node says which cluster it has found")
                let isUpgraded = eventually(within: 30) {
                    ((try? cluster.nodes[0].get("/v1/members"))?.json["members"] as? [[String: Any]])?.count == 3
                        && cluster.nodes.allSatisfy { $0.logFormat == ClusterHarness.newestFormat }
                }
                #expect(isUpgraded)
            }
        }

        @Test("A backup begins a new cluster with the same rules and quotas")
        func backup() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let node = cluster.nodes[0]
                let http = "127.0.0.1:\(node.httpPort)"
                let rules = try cluster.folder.write(
                    "rules.yaml", "rules:\n  - name: kept\n    rate: {tokens: 1, per: 1h}\n    burst: 5\n")
                #expect(try Binary.run("rules", "apply", "-f", rules, "--http", http).code == 0)
                #expect(try node.client().ask("MR.ACQUIRE", "kept", "key", "5").integers?.first == 0)
                let file = cluster.folder.file("backup")
                #expect(try Binary.run("backup", file, "--http", http).code == 0)
                let again = try Binary.run("backup", file, "--http", http)
                #expect(again.code == 1 && again.errors.contains("name a new file"), "\(again)")

                for node in cluster.nodes { cluster.kill(node) }
                let address = "127.0.0.1:\(try FreePorts.take(1)[0])"
                let folder = cluster.folder.file("restored")
                let restored = try Binary.run(
                    "restore", file, "--node", "1", "--address", address, "--data", folder)
                #expect(restored.code == 0, "\(restored)")
                let twice = try Binary.run("restore", file, "--node", "1", "--address", address, "--data", folder)
                #expect(twice.code == 78 && twice.errors.contains("name a new folder"), "\(twice)")
                node.extraArguments = ["--cluster", "1=\(address)", "--data", folder]
                try cluster.start(node)
                try cluster.waitUntilWhole()
                let refused = try node.client().ask("MR.ACQUIRE", "kept", "key", "1")
                #expect(refused.integers?.first == 1, "\(refused)")
            }
        }

        @Test("A joining node looks again and again into the file that says where the cluster is")
        func file() throws {
            try ClusterHarness.run(nodes: 3, spares: 1) { cluster in
                let new = cluster.nodes[3]
                let path = try cluster.folder.write("nodes", "127.0.0.1:1  # nobody yet\n")
                new.extraArguments = ["--join", "file:\(path)"]
                try cluster.start(new)
                #expect(eventually(within: 20) { new.logText.contains("does not answer at 127.0.0.1:1") })
                _ = try cluster.folder.write("nodes", "\(cluster.nodes[1].address)\n")
                // It has found the cluster, which does not know it yet.
                #expect(eventually(within: 20) { new.logText.contains("add it with 'millrace member add'") })
                try member("add", "4", new.address, of: cluster)
                #expect(try members(of: cluster) == [1, 2, 3, 4])
            }
        }

        @Test("A new cluster forms although a file names its nodes only one after the other, and not by number")
        func foundedFromFile() throws {
            let folder = try TemporaryFolder()
            let path = folder.file("nodes")
            var places: [String] = []
            var first: ClusterHarness.Node?
            try ClusterHarness.run(
                nodes: 3,
                beforeStart: { node in
                    node.extraArguments = ["--cluster", "file:\(path)", "--size", "3", "--address", node.address]
                    if let first {
                        let isExplained = eventually(within: 30) {
                            guard let body = (try? first.get("/readyz"))?.body else { return false }
                            return body.contains("waits for these nodes to start")
                                && body.contains("looks for the others at file:")
                                && body.contains("127.0.0.1:\(first.peerPort)")
                        }
                        #expect(isExplained, "\(first.logTail)")
                    } else {
                        first = node
                    }
                    places.append("localhost:\(node.peerPort)")
                    _ = try? folder.write("nodes", places.joined(separator: "\n"))
                }
            ) { cluster in
                #expect(try members(of: cluster) == [1, 2, 3])
                let list = try cluster.nodes[0].get("/v1/members").json["members"] as? [[String: Any]]
                #expect(list?.compactMap { $0["address"] as? String } == cluster.nodes.map(\.address))
                // The log knows where they are, so the file is not needed any more.
                try FileManager.default.removeItem(atPath: path)
                #expect(cluster.terminate(cluster.nodes[0]) == .exited(0))
                try cluster.start(cluster.nodes[0])
                try cluster.waitUntilWhole()
            }
        }

        @Test("The founders of a cluster that has grown form no second one after they have all lost their disks", .long)
        func foundersEmptied() throws {
            try ClusterHarness.run(nodes: 3, spares: 1) { cluster in
                let (founders, last) = (cluster.nodes.prefix(3), cluster.nodes[3])
                func allSay(_ reason: String) -> Bool {
                    eventually(within: 30) {
                        founders.allSatisfy { (try? $0.get("/readyz"))?.body.contains(reason) == true }
                    }
                }
                try cluster.start(last)
                try member("add", "4", last.address, of: cluster)
                try cluster.waitUntilWhole()
                for node in cluster.nodes { cluster.kill(node) }
                let list = cluster.nodes.map(\.address).joined(separator: ",")
                for node in founders {
                    try FileManager.default.removeItem(atPath: node.dataFolder)
                    node.extraArguments = ["--cluster", list, "--size", "3", "--address", node.address]
                    try cluster.start(node)
                }
                #expect(allSay("No answer yet from \(last.address):"))
                try cluster.start(last)
                #expect(allSay("belongs to a cluster, so this node forms no new one"))

                // A listed node without a cluster is no obstacle.
                for node in cluster.nodes { cluster.kill(node) }
                try FileManager.default.removeItem(atPath: last.dataFolder)
                for node in cluster.nodes { try cluster.start(node) }
                #expect(allSay(#""ready":true"#))
            }
        }

        @Test("All nodes move to other addresses at once, with new lists, and the cluster is the same")
        func move() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let before = try cluster.nodes[0].get("/v1/cluster").json["commitIndex"] as? Int ?? 0
                for node in cluster.nodes { #expect(cluster.terminate(node) == .exited(0)) }
                let ports = try FreePorts.take(3)
                let members = zip(cluster.nodes, ports).map { "\($0.id)=127.0.0.1:\($1)" }.joined(separator: ",")
                for node in cluster.nodes {
                    node.extraArguments = ["--cluster", members]
                    try cluster.start(node)
                }
                try cluster.waitUntilWhole()
                let isKnown = eventually(within: 20) {
                    let list = (try? cluster.nodes[2].get("/v1/members"))?.json["members"] as? [[String: Any]]
                    return list?.compactMap { $0["address"] as? String } == ports.map { "127.0.0.1:\($0)" }
                }
                #expect(isKnown, "the log has the new addresses")
                #expect(try #require(try cluster.nodes[0].get("/v1/cluster").json["commitIndex"] as? Int) > before)
            }
        }
    }
}
