import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Rules that move from their owners to the log, and rules that must not.
    @Suite(.timeLimit(.minutes(5)))
    struct HomeTests {
        private let rules: String = """
            {"rules":[{"name":"api","rate":"10/720h"},{"name":"billed","quota":"9/720h"},
            {"name":"kept","rate":"10/720h","countedBy":"owners"}]}
            """

        @Test("A rule moves with the usage of its keys, and stays in the log after a crash")
        func move() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                func ask(_ rule: String, _ key: String, cost: Int, id: String? = nil, at: Int = 0) throws -> HTTPAnswer
                {
                    try HTTPCall.send(
                        "POST /v1/acquire", port: cluster.nodes[at].httpPort,
                        headers: id.map { ["Idempotency-Key": $0] } ?? [:],
                        body: #"{"rule":"\#(rule)","key":"\#(key)","cost":\#(cost)}"#)
                }
                func homes() throws -> [String] {
                    try Binary.run("rules", "list", "--http", "127.0.0.1:\(cluster.nodes[2].httpPort)").output
                        .split(separator: "\n").map { $0.components(separatedBy: "; counted by the ").last! }
                }
                try cluster.apply(rules)
                let keys: [String] = (0..<9).map { "k\($0)" }
                for (i, key) in keys.enumerated() { #expect(try ask("api", key, cost: 7, at: i % 3).status == 200) }
                #expect(try homes() == ["owners", "log", "owners"])

                let forbidden: HTTPAnswer = try ask("kept", "k", cost: 10, id: "a")
                #expect(forbidden.status == 400 && forbidden.body.contains("countedBy: owners"), "\(forbidden)")
                #expect(try ask("kept", "k", cost: 10).status == 200)
                #expect(try ask("api", "k0", cost: 1, id: "a").json["remaining"] as? Int == 2)
                for key in keys.dropFirst() {
                    #expect(try ask("api", key, cost: 1, at: 1).json["remaining"] as? Int == 2)
                }
                let busy: String = try cluster.nodes[1].get("/v1/keys?rule=api").body
                #expect(busy.contains(#""tokens":2"#) && !busy.contains(#""tokens":10"#), "\(busy)")

                cluster.endAll(with: SIGKILL)
                try cluster.startAll()
                #expect(try homes() == ["log because of a call with an idempotency key", "log", "owners"])
                #expect(try ask("api", "k0", cost: 1, id: "a", at: 2).headers["idempotent-replayed"] == "true")
                for key in keys { #expect(try [2, 1].map { try ask("api", key, cost: $0).status } == [200, 429]) }
            }
        }
    }
}
