import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// A call that a node has answered with 503 is not billed, although nobody undoes it.
    @Suite(.timeLimit(.minutes(5)))
    struct FailedCallTests {
        private let rules: String = #"{"rules":[{"name":"web","quota":"1000/month","journal":"month"}]}"#

        /// Runs `body` with the leader while both followers are dying, and lets them return.
        private func outage(of cluster: ClusterHarness, _ body: (ClusterHarness.Node) throws -> Void) throws {
            let leader: ClusterHarness.Node = try cluster.leader()
            let followers: [ClusterHarness.Node] = cluster.nodes.filter { $0.httpPort != leader.httpPort }
            // Frozen processes keep their connections, so the leader still takes calls into its log.
            for node in followers { cluster.freeze(node) }
            try body(leader)
            for node in followers { cluster.kill(node) }
            // With one follower, only the old leader can win, and its last entries are committed.
            try cluster.start(followers[0])
            _ = try cluster.leader()
            try cluster.start(followers[1])
            try cluster.waitUntilWhole()
        }

        private func used(by key: String, in cluster: ClusterHarness) throws -> Int? {
            let body: String = #"{"rule":"web","key":"\#(key)","cost":0}"#
            let look: HTTPAnswer = try HTTPCall.send("POST /v1/acquire", port: cluster.leader().httpPort, body: body)
            return (look.json["remaining"] as? Int).map { 1_000 - $0 }
        }

        /// The kinds of a key's lines in the journal.
        private func lines(of key: String, in cluster: ClusterHarness) throws -> [String] {
            let all = try cluster.leader().get("/v1/journal").json["lines"] as? [[String: Any]] ?? []
            return all.filter { $0["key"] as? String == key }.compactMap { $0["kind"] as? String }
        }

        @Test("Both followers die, one call fails at each way in, they return, and nothing is billed")
        func calls() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let requests: [(key: String, path: String, field: String, body: String)] = [
                    ("ann", "acquire", "Idempotency-Key", #"{"rule":"web","key":"ann","cost":30}"#),
                    ("bob", "acquire", "Millrace-Call", #"{"rule":"web","key":"bob","cost":30}"#),
                    ("cat", "reserve", "Millrace-Call", #"{"rule":"web","key":"cat","cost":30}"#),
                ]
                try outage(of: cluster) { leader in
                    let port: Int = leader.httpPort
                    let statuses: [Awaited<Int>] = requests.map { request in
                        let status = Awaited<Int>()
                        Thread.detachNewThread {
                            let (line, headers) = ("POST /v1/\(request.path)", [request.field: request.key])
                            status.set(
                                Result {
                                    try HTTPCall.send(line, port: port, headers: headers, body: request.body).status
                                })
                        }
                        return status
                    }
                    let reply = try leader.client().ask("MR.ACQUIRE", "web", "dan", "30", "ID", "dan")
                    #expect(reply.errorText?.hasPrefix("CLUSTERDOWN") == true, "\(reply)")
                    #expect(try statuses.map { try $0.get() } == [503, 503, 503])
                }
                // On a busy machine, a call may come after the leader has stepped down, and so never reach the log.
                let keys: [String] = requests.map(\.key) + ["dan"]
                for key in keys {
                    let isUndone: Bool = eventually(within: 10) {
                        (try? lines(of: key, in: cluster)).map { $0.isEmpty || $0.last == "undo" } == true
                    }
                    #expect(isUndone, "\(key): \(String(describing: try? lines(of: key, in: cluster)))")
                    #expect(try used(by: key, in: cluster) == 0, "\(key)")
                }
                #expect(try keys.contains { try lines(of: $0, in: cluster).last == "undo" })
                let repeated: HTTPAnswer = try HTTPCall.send(
                    "POST /v1/acquire", port: cluster.nodes[0].httpPort, headers: ["Idempotency-Key": "ann"],
                    body: requests[0].body)
                #expect(repeated.status == 200 && repeated.headers["idempotent-replayed"] == nil)
                #expect(try used(by: "ann", in: cluster) == 30)
            }
        }

        @Test("A visitor who gets an error from nginx is not billed")
        func nginx() throws {
            let port: Int = try FreePorts.take(1)[0]
            let app = try ChildProcess(
                Tool.path("python3"), ["-c", ReverseProxyTests.app, "\(port)"], output: "/dev/null", errors: "/dev/null"
            )
            defer { app.destroy() }
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let leader: ClusterHarness.Node = try cluster.leader()
                let proxy = try ReverseProxy(
                    .nginx, nodes: Array(repeating: (leader.host, leader.httpPort), count: 3), token: "none", app: port)
                let isUp: Bool = eventually(within: 60) { (try? proxy.ask(from: "127.0.0.9"))?.status == 200 }
                try #require(isUp, "\(proxy.log)")
                try outage(of: cluster) { _ in
                    let answer: HTTPAnswer = try proxy.ask(from: "127.0.0.8")
                    #expect(answer.status == 500)
                }
                #expect(eventually(within: 10) { (try? lines(of: "127.0.0.8", in: cluster)) == ["call", "undo"] })
                #expect(try used(by: "127.0.0.8", in: cluster) == 0)
            }
        }
    }
}
