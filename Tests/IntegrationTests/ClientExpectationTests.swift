import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What Redis clients and generated HTTP clients take for granted.
    @Suite(.timeLimit(.minutes(5)))
    struct ClientExpectationTests {
        /// The replies to a pipeline, with `|` for line breaks.
        private func replies(_ node: ClusterHarness.Node, _ commands: String...) throws -> String {
            let socket = try Socket(host: node.host, port: node.respPort, timeout: 30)
            try socket.write(Array((commands + ["QUIT", ""]).joined(separator: "\r\n").utf8))
            return String(decoding: try socket.readToEnd(), as: UTF8.self).replacing("\r\n", with: "|")
        }

        @Test func sentinelsHaveAnotherNameAndReportFailures() throws {
            try ClusterHarness.run(nodes: 3, with: ["--sentinel-name", "mymaster"]) { cluster in
                let leader: ClusterHarness.Node = try cluster.leader()
                let others: [ClusterHarness.Node] = cluster.nodes.filter { $0 !== leader }
                func namesLeader() throws -> Bool {
                    try replies(others[0], "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").contains("|\(leader.respPort)|")
                }
                try #require(try eventually(within: 10) { try namesLeader() })
                #expect(try replies(others[0], "SENTINEL MASTERS").contains("|mymaster|"))
                #expect(try replies(others[0], "SENTINEL CKQUORUM millrace").hasPrefix("+OK "))
                let log: String = cluster.folder.file("events")
                let subscriber = try ChildProcess(
                    Tool.path("redis-cli"), ["-p", "\(others[0].respPort)", "PSUBSCRIBE", "[-+]sdown"], output: log,
                    errors: log)
                defer { subscriber.destroy() }
                #expect(eventually(within: 30) { Binary.text(of: log).contains("psubscribe") })
                cluster.freeze(leader)
                for event in ["\n+sdown\nmaster mymaster 127.0.0.1 \(leader.respPort)", "\n-sdown\nmaster millrace"] {
                    #expect(eventually(within: 30) { Binary.text(of: log).contains(event) }, "\(Binary.text(of: log))")
                }
                #expect(try !namesLeader())
                cluster.kill(others[1])
                #expect(
                    try eventually(within: 30) {
                        try replies(others[0], "SENTINEL CKQUORUM mymaster").hasPrefix("-NOQUORUM")
                    })
            }
        }

        @Test func readsAreInvalidatedAndManyKeysAreDeleted() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node: ClusterHarness.Node = cluster.nodes[0]
                let text: String = try replies(
                    node, "HELLO 3", "SELECT 1", "CLIENT TRACKING ON", "GET t", "MULTI", "PTTL a", "GET b", "EXEC",
                    "CLIENT TRACKING OFF", "GET t")
                let push: String = ">2|$10|invalidate"
                #expect(
                    text.hasSuffix("|_|\(push)|*1|$1|t|+OK|+QUEUED|+QUEUED|*2|:-2|_|\(push)|*2|$1|a|$1|b|+OK|_|+OK|"))
                #expect(try replies(node, "CLIENT TRACKING ON REDIRECT 5").hasPrefix("-ERR"))
                let client: RESPClient = try node.client()
                #expect(try client.ask("CL.THROTTLE", "1024", "0", "1", "3600").integers?.first == 0)
                _ = try client.ask(["DEL"] + (1...1_024).map { "\($0)" })
                #expect(try client.ask("CL.THROTTLE", "1024", "0", "1", "3600").integers?.first == 0)
                #expect(try replies(node, "DEL " + (1...1_024).map { "\($0) " }.joined()) == ":1|+OK|")
            }
        }

        @Test func aCommandThatIsTooLargeIsSkipped() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let error: String = "-ERR a command can have 1024 arguments and 65536 bytes at most: split it|"
                for (count, key) in [
                    (1_025, "k"), (30_000, "\r\nPING\r\n"), (1_000, String(repeating: "k", count: 70)),
                ] {
                    let command: String =
                        "*\(count + 1)\r\n$3\r\nDEL"
                        + String(repeating: "\r\n$\(key.utf8.count)\r\n\(key)", count: count)
                    let text: String = try replies(cluster.nodes[0], "GET k", command, "PING", "MULTI", command, "EXEC")
                    #expect(text.hasPrefix("$-1|\(error)+PONG|+OK|\(error)-EXECABORT"))
                }
            }
        }

        @Test func everyIntegerFitsItsFormat() throws {
            func formats(in value: Any) -> [String] {
                guard let object = value as? [String: Any] else { return (value as? [Any] ?? []).flatMap(formats) }
                let types: [String] = object["type"] as? [String] ?? [object["type"] as? String ?? ""]
                return (types.contains("integer") ? [object["format"] as? String ?? "none"] : [])
                    + object.values.flatMap(formats)
            }
            try ClusterHarness.run(nodes: 1) { cluster in
                #expect(Set(formats(in: try cluster.nodes[0].get("/openapi.json").json)) == ["int64"])
                let status: String = try cluster.nodes[0].get("/v1/cluster").body
                #expect(status.firstMatch(of: #/"incarnation":(\d+)/#).flatMap { Int64($0.1) } != nil)
            }
        }
    }
}
