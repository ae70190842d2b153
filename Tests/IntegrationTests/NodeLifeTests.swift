import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// A node's start, its files while it runs, and its stop.
    @Suite(.timeLimit(.minutes(5)))
    struct NodeLifeTests {
        private static func rule(_ name: String, burst: Int) -> String {
            "rules: [{name: \(name), rate: {tokens: 1, per: 1s}, burst: \(burst)}]\n"
        }

        private func waitFor(burst: Int, of rule: String, at node: ClusterHarness.Node) throws {
            let isInForce: Bool = try eventually(within: 20) { try self.burst(of: rule, at: node) == burst }
            try #require(isInForce, "\(node.logTail)")
        }

        private func burst(of rule: String, at node: ClusterHarness.Node) throws -> Int? {
            let call: String = #"{"rule":"\#(rule)","key":"k","cost":0}"#
            return try HTTPCall.send("POST /v1/acquire", port: node.httpPort, body: call).json["limit"] as? Int
        }

        private func waitFor(_ text: String, times: Int = 1, in node: ClusterHarness.Node) throws {
            let isLogged: Bool = eventually(within: 20) { node.logText.ranges(of: text).count >= times }
            try #require(isLogged, "no '\(text)' in \(node.logTail)")
        }

        /// Replaces all files of a folder at once, as Kubernetes does with a ConfigMap.
        private func mount(_ files: [String: String], in folder: TemporaryFolder) throws {
            let version: String = "..\(UUID())"
            try FileManager.default.createDirectory(atPath: folder.file(version), withIntermediateDirectories: true)
            for (name, text) in files {
                _ = try folder.write("\(version)/\(name)", text)
                symlink("..data/\(name)", folder.file(name))
            }
            try #require(symlink(version, folder.file("..next")) == 0)
            try #require(rename(folder.file("..next"), folder.file("..data")) == 0)
        }

        @Test("Nodes follow one folder together, and leave the rules alone while a file is broken")
        func watchedFolder() throws {
            let folder = try TemporaryFolder()
            try mount(["a.yaml": Self.rule("a", burst: 5), "b.yaml": Self.rule("b", burst: 5)], in: folder)
            try ClusterHarness.run(nodes: 3, with: ["--rules", folder.path, "--watch-rules"]) { cluster in
                let node: ClusterHarness.Node = cluster.nodes[0]
                try waitFor(burst: 5, of: "b", at: node)

                try mount(["a.yaml": Self.rule("a", burst: 6), "b.yaml": "rules: ["], in: folder)
                for node in cluster.nodes { try waitFor("the rules file is not valid", in: node) }
                #expect(try eventually(within: 20) { try node.metric("millrace_rules_file_ok") == 0 })
                #expect(try burst(of: "a", at: node) == 5)

                try mount(["a.yaml": Self.rule("a", burst: 7), "b.yaml": Self.rule("c", burst: 1)], in: folder)
                try waitFor(burst: 7, of: "a", at: node)
                for node in cluster.nodes { try waitFor("no longer in the rules file", in: node) }
                #expect(try eventually(within: 20) { try node.metric("millrace_rules_file_ok") == 1 })

                // An operator's change stays until the files change, also after SIGHUP.
                try cluster.apply(#"{"rules":[{"name":"a","rate":{"tokens":1,"per":"1s"},"burst":8}]}"#)
                for node in cluster.nodes { node.process?.send(SIGHUP) }
                for node in cluster.nodes {
                    try waitFor("reloading files", in: node)
                    #expect(try eventually(within: 20) { try node.metric("millrace_rules_file_ok") == 0 })
                }
                #expect(try burst(of: "a", at: node) == 8)
                let changes: [Any]? = try node.get("/v1/history").json["changes"] as? [Any]
                #expect(changes?.count == 5, "a and b, a and c, and a again")
                #expect(cluster.fallen.isEmpty)
            }
        }

        @Test("A watched file that would lose a plan is refused, and all nodes say so until an operator insists")
        func refusedFile() throws {
            let folder = try TemporaryFolder()
            let text: String = "rules: [{name: api, quota: 5/month, plans: {pro: {}}}]"
            let file: String = try folder.write("rules.yaml", text)
            try ClusterHarness.run(
                nodes: 3, prepare: { if $0.id == 1 { $0.extraArguments = ["--rules", file, "--watch-rules"] } }
            ) { cluster in
                let desk = CommandDesk(cluster: cluster)
                func isShown() throws -> Bool {
                    try cluster.nodes[1].get("/v1/cluster").body.contains("The rules file of node 1 is refused")
                }
                try desk.run("key plan api erika pro")
                _ = try folder.write("rules.yaml", text.replacing("pro", with: "plus"))
                try waitFor("the plan 'pro' is stored for 1 key", in: cluster.nodes[0])
                #expect(try eventually(within: 20, isShown) && desk.status("erika").plan == "pro")
                #expect(!Binary.text(of: cluster.nodes[0].log).contains("erika"))
                try desk.run("rules apply \(file) --force")
                #expect(try eventually(within: 20) { try !isShown() })
            }
        }

        @Test("An edited rules file is applied after SIGHUP or a restart; a port in use is waited for")
        func editedFile() throws {
            let folder = try TemporaryFolder()
            let file: String = try folder.write("rules.yaml", Self.rule("a", burst: 5))
            try ClusterHarness.run(nodes: 1, with: ["--rules", file]) { cluster in
                let node: ClusterHarness.Node = cluster.nodes[0]
                try waitFor(burst: 5, of: "a", at: node)
                #expect(try node.get("/metrics").body.contains("millrace_build_info{version=\"0.7.0\"} 1"))
                let free: Double = try node.metric("millrace_disk_free_bytes")
                #expect(try free > 0 && free < node.metric("millrace_disk_size_bytes"))

                _ = try folder.write("rules.yaml", Self.rule("a", burst: 50))
                try waitFor("send SIGHUP", in: node)
                #expect(try burst(of: "a", at: node) == 5)
                node.process?.send(SIGHUP)
                try waitFor(burst: 50, of: "a", at: node)
                #expect(cluster.terminate(node) == .exited(0))

                _ = try folder.write("rules.yaml", Self.rule("a", burst: 500))
                let listener = try Listener(port: node.httpPort)
                try cluster.start(node)
                try waitFor("another process listens there", in: node)
                #expect(cluster.terminate(node) == .exited(0), "it can be stopped while it waits")
                try cluster.start(node)
                try waitFor("another process listens there", times: 2, in: node)
                listener.stop()
                try cluster.waitUntilWhole()
                try waitFor(burst: 500, of: "a", at: node)

                // With the same file, a restart does not undo an operator's change.
                try #require(try eventually(within: 20) { try node.metric("millrace_rules_file_ok") == 1 })
                try cluster.apply(#"{"rules":[{"name":"a","rate":{"tokens":1,"per":"1s"},"burst":8}]}"#)
                #expect(cluster.terminate(node) == .exited(0))
                try cluster.start(node)
                try waitFor("rules apply -f \(file)", times: 2, in: node)
                #expect(try burst(of: "a", at: node) == 8)
            }
        }

        @Test("A clean stop gives Envoy's callers no error; a node may listen elsewhere than it announces")
        func stopBehindEnvoy() throws {
            // The others reach each node through a name.
            let prepare: (ClusterHarness.Node) -> Void = { node in
                node.delaysStop = true
                node.announcedHost = "localhost"
                node.extraArguments += ["--listen", "127.0.0.1:\(node.peerPort)"]
            }
            try ClusterHarness.run(nodes: 3, prepare: prepare) { cluster in
                let limit: String = #"{"key":"user","rate_limit":{"unit":"second","requests_per_unit":1000}}"#
                try cluster.apply(#"{"domain":"web","descriptors":[\#(limit)]}"#)
                let envoy = try Envoy(asking: cluster.nodes.map(\.grpcPort), in: cluster.folder)
                defer { envoy.destroy() }
                try envoy.waitFor(200, user: "first")
                let leader: ClusterHarness.Node = try cluster.leader()
                leader.process?.send(SIGTERM)
                #expect(try eventually(within: 20) { try leader.get("/readyz").status == 503 })
                var statuses: [Int] = []
                let hasEnded: Bool = try eventually(within: 20, every: 0.01) {
                    statuses.append(try envoy.get(user: "user-\(statuses.count % 20)").status)
                    return !leader.isRunning
                }
                for i in 0..<30 { statuses.append(try envoy.get(user: "user-\(i)").status) }
                #expect(hasEnded && leader.process?.ended == .exited(0), "\(leader.logTail)")
                #expect(statuses.allSatisfy { $0 == 200 }, "\(statuses)")
            }
        }
    }
}
