import Foundation
import MillraceLimiterCore
import TestSupport
import Testing

extension SystemTests {
    /// An upgrade from the last release. Its `millrace-lab` must be in the folder of `MILLRACE_OLD_BINARY`.
    @Suite(.timeLimit(.minutes(10)), .enabled(if: Binary.oldPath != nil, "run .ci/long upgrade"))
    struct UpgradeTests {
        private let rules: String = """
            {"rules":[{"name":"fast","rate":"50/s"},{"name":"ample","rate":"1000/s"},
            {"name":"billed","quota":"1000000/720h"},{"name":"api","quota":"100000000/720h"},
            {"name":"rows","quota":"10/720h","overage":5,"plans":{"max":{"quota":"30/720h"}},"key":{"secret":true}},
            {"name":"shop","rate":"10/720h","quota":"100/720h","plans":{"pro":{"rate":"20/720h","quota":"200/720h"}}}]}
            """

        @Test("A rolling upgrade under load keeps exact bills, plans, grants and blocks, and serves old clients")
        func rolling() throws {
            try ClusterHarness.run(nodes: 3, prepare: { $0.program = Binary.oldPath }) { cluster in
                try cluster.apply(rules)
                let client: ChildProcess = try startOldClient(of: cluster)
                defer { client.destroy() }
                let callers = QuotaCallers(
                    ["MR.ACQUIRE", "billed", "busy"], ports: cluster.nodes.map(\.respPort), each: 2)
                defer { _ = callers.stop() }
                let payers: [BilledCaller] = try startPayers(at: cluster)
                defer { for payer in payers { payer.stop() } }

                // Each mix of releases writes keys through each node, and must show all earlier ones.
                var keys: [String: String] = [:]
                func check(_ stage: String) throws {
                    for node in cluster.nodes {
                        keys["\(stage)-\(node.id)"] = try write("\(stage)-\(node.id)", at: node)
                        for (key, state) in keys {
                            #expect(try self.state(of: key, at: node) == state, "\(stage): \(key)")
                        }
                    }
                    try expectRows(of: stage, in: cluster)
                    try expectOldClientToWork(with: cluster, stage)
                    try BilledCaller.proceed(payers.filter { !$0.isHeld })
                }
                try check("old")
                // Old nodes count these calls, and their callers repeat them at new ones. The others go on.
                try BilledCaller.hold(payers.prefix(3)) {
                    for node in cluster.nodes {
                        #expect(cluster.terminate(node) == .exited(0), "\(node.logTail)")
                        let stoppedAt: Int = try status(at: cluster.nodes[node.id % 3], "commitIndex")
                        node.program = nil
                        try cluster.startAll()
                        try check("upgraded\(node.id)")
                        try expectEqualStates(in: cluster, after: stoppedAt)
                        let versions: [String] = try cluster.nodes.map { try status(at: $0, "version") }
                        #expect(versions.count { $0 == versions[0] } == node.id, "\(versions)")
                    }
                }
                try check("new")
                // The old client goes on asking for a rule that has moved to the log.
                let moving: HTTPAnswer = try HTTPCall.send(
                    "POST /v1/reserve", port: cluster.nodes[0].httpPort, body: #"{"rule":"fast","key":"other"}"#)
                #expect(moving.status == 200, "\(moving)")
                try check("moved")
                let admitted: Int = callers.stop().reduce(0) { $0 + $1.admitted }
                cluster.endAll(with: SIGTERM)
                try cluster.startAll()
                try check("restarted")

                try expectExactBills(of: payers, at: cluster)
                let counted: Int = try billed("busy", by: cluster)
                print("  a busy key has got \(admitted) tokens, and \(counted) are counted")
                #expect(admitted > 0 && counted >= admitted)
                client.send(SIGTERM)
                #expect(client.wait(upTo: 20) == .exited(0))
                let local: [LoggedAdmission] = try DecisionLogReader.all([cluster.folder.file("client-decisions")])
                #expect(try PromiseChecker.violations(cluster.admissions() + local).isEmpty)
                #expect(!cluster.nodes.contains { $0.logText.contains("broke the protocol") })
            }
        }

        private func status<Value>(at node: ClusterHarness.Node, _ field: String) throws -> Value {
            try #require(try node.get("/v1/cluster").json[field] as? Value)
        }

        /// Old and new nodes must have the same state, to the byte. They compare it soon after one has started.
        private func expectEqualStates(in cluster: ClusterHarness, after entry: Int) throws {
            var comparison: [String: Any] = [:]
            let areEqual: Bool = try eventually(within: 60, every: 0.2) {
                comparison = try cluster.nodes[0].get("/v1/cluster").json["comparison"] as? [String: Any] ?? [:]
                return comparison["entry"] as? Int ?? 0 > entry && comparison["equal"] as? [Int] == [1, 2, 3]
            }
            #expect(areEqual, "\(comparison)")
        }

        /// Bills a secret key with a cap under two plans, with each step at another node.
        private func expectRows(of key: String, in cluster: ClusterHarness) throws {
            let query: String = "?rule=rows&key=" + KeyText.text(of: KeyFingerprint.name(of: Array(key.utf8)))
            func take(_ cost: Int) -> (line: String, body: String) {
                ("POST /v1/acquire", #"{"rule":"rows","key":"\#(key)","cost":\#(cost)}"#)
            }
            let steps: [(line: String, body: String)] = [
                ("PUT /v1/key\(query)", #"{"cap":3}"#), take(13), take(1), ("PUT /v1/key\(query)", #"{"plan":"max"}"#),
                take(20), take(1),
            ]
            let statuses: [Int] = try steps.enumerated().map { i, step in
                try HTTPCall.send(step.line, port: cluster.nodes[i % 3].httpPort, body: step.body).status
            }
            #expect(statuses == [200, 200, 429, 200, 200, 429], "\(key)")
            for node in cluster.nodes {
                let rows = try node.get("/v1/key/usage\(query)").json["usage"] as? [[String: Any]] ?? []
                let figures: [[Int?]] = rows.map { [$0["used"] as? Int, $0["overage"] as? Int] }
                #expect(figures == [[13, 3], [20, 0]], "\(key), node \(node.id)")
            }
        }

        private func startPayers(at cluster: ClusterHarness) throws -> [BilledCaller] {
            let answer: HTTPAnswer = try HTTPCall.send(
                "PUT /v1/rules/api/keys/prepaid", port: cluster.nodes[0].httpPort, body: #"{"quota":"0/720h"}"#)
            try #require(answer.status == 200, "\(answer)")
            return (0..<6).map { BilledCaller(name: "\($0)", nodes: cluster.nodes.map { ($0.host, $0.httpPort) }) }
        }

        private func expectExactBills(of payers: [BilledCaller], at cluster: ClusterHarness) throws {
            for payer in payers { payer.stop() }
            try #require(eventually(within: 60) { payers.allSatisfy(\.hasStopped) })
            let books: [BilledCaller.Books] = payers.map(\.books)
            #expect(books.flatMap(\.surprises) == [])
            let used = Dictionary(books.flatMap(\.used).map { ($0, $1) }, uniquingKeysWith: +)
            let credits: Int = books.flatMap(\.credits.values).reduce(0, +) - (used["prepaid"] ?? 0)
            for node in cluster.nodes {
                let rows = try node.get("/v1/rules/api/usage").json["usage"] as? [[String: Any]] ?? []
                let billed: [String] = rows.map { "\($0["key"] ?? ""): \($0["used"] ?? "")" }
                #expect(billed.sorted() == used.map { "\($0): \($1)" }.sorted(), "node \(node.id)")
                #expect(try node.get("/v1/rules/api/keys/prepaid").json["credits"] as? Int == credits)
            }
            print("  \(books.map(\.calls).reduce(0, +)) billed calls, \(books.map(\.unanswered).reduce(0, +)) repeats")
        }

        private func startOldClient(of cluster: ClusterHarness) throws -> ChildProcess {
            let folder: URL = URL(fileURLWithPath: try #require(Binary.oldPath)).deletingLastPathComponent()
            let nodes: String = cluster.nodes.map { "\($0.host):\($0.clientPort)" }.joined(separator: ",")
            return try ChildProcess(
                folder.appendingPathComponent("millrace-lab").path,
                [
                    "client-load", "--nodes", nodes, "--stream", "fast:embedded:100", "--stream", "billed:embedded:50",
                    "--stream", "ample:embedded:100", "--decision-log", cluster.folder.file("client-decisions"),
                ], output: cluster.folder.file("client-log"), errors: cluster.folder.file("client-log"))
        }

        /// It must go on admitting from its own allowances, and counting in a quota through a node.
        private func expectOldClientToWork(with cluster: ClusterHarness, _ stage: String) throws {
            func progress() throws -> [Int] {
                [
                    try DecisionLogReader.all([cluster.folder.file("client-decisions")]).count,
                    try billed("embedded", by: cluster),
                ]
            }
            let before: [Int] = try progress()
            let works: Bool = try eventually(within: 30, every: 0.2) {
                try zip(progress(), before).allSatisfy { $0 > $1 + 20 }
            }
            #expect(works, "\(stage): \(Binary.text(of: cluster.folder.file("client-log")))")
        }

        /// Gives a key a plan, usage, a grant and a block. Returns its state.
        private func write(_ key: String, at node: ClusterHarness.Node) throws -> String {
            let path: String = "/v1/rules/shop/keys/\(key)"
            for (line, body) in [
                ("PUT \(path)", #"{"plan":"pro"}"#), ("POST /v1/acquire", #"{"rule":"shop","key":"\#(key)","cost":7}"#),
                ("POST \(path)/grant", #"{"tokens":50}"#), ("PUT \(path)", #"{"blockFor":"1h"}"#),
            ] {
                let answer: HTTPAnswer = try HTTPCall.send(line, port: node.httpPort, body: body)
                try #require(answer.status == 200, "\(line): \(answer)")
            }
            let state: String = try state(of: key, at: node)
            #expect(state.hasPrefix("pro, 7 of 20, 7 of 250, blocked until 2"))
            return state
        }

        private func state(of key: String, at node: ClusterHarness.Node) throws -> String {
            let answer: HTTPAnswer = try node.get("/v1/rules/shop/keys/\(key)")
            let limits = try #require(answer.json["limits"] as? [[String: Any]], "\(answer)")
            let usage: String = limits.map { "\($0["used"]!) of \($0["limit"]!)" }.joined(separator: ", ")
            return "\(answer.json["plan"]!), \(usage), blocked until \(answer.json["blockedUntil"]!), "
                + "resets at \(limits.last!["resetsAt"]!)"
        }

        private func billed(_ key: String, by cluster: ClusterHarness) throws -> Int {
            let answer: HTTPAnswer = try cluster.nodes[0].get("/v1/rules/billed/keys/\(key)")
            return try #require((answer.json["limits"] as? [[String: Any]])?.first?["used"] as? Int, "\(answer)")
        }
    }
}
