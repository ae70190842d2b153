import Foundation
import Testing

extension SystemTests {
    /// A rule that is tried beside the one in force, on real nodes.
    @Suite(.timeLimit(.minutes(5)))
    struct TrialTests {
        private static let rules = """
            {"rules":[{"name":"api","rate":{"tokens":20,"per":"24h"}},
                      {"name":"next","rate":{"tokens":5,"per":"24h"},"tries":"api"}]}
            """

        /// How many requests for `next` had this outcome, at all nodes.
        private static func count(_ outcome: String, in cluster: ClusterHarness) throws -> Int {
            try cluster.nodes.reduce(0) { sum, node in
                try node.get("/metrics").body.split(separator: "\n").filter {
                    $0.hasPrefix("millrace_decisions_total{rule=\"next\",outcome=\"\(outcome)\"")
                }.compactMap { $0.split(separator: " ").last.flatMap { Int($0) } }.reduce(sum, +)
            }
        }

        @Test("Whichever way requests come, the old rule refuses them, and the new one counts whom it would refuse")
        func everyWay() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                // Until all nodes know that all of them understand trials, they are refused.
                let isApplied = try eventually(within: 60) {
                    try HTTPCall.send("PUT /v1/rules", port: cluster.nodes[0].httpPort, body: Self.rules).status == 200
                }
                #expect(isApplied)
                let isKnown = try eventually(within: 20) {
                    try cluster.nodes.allSatisfy { try $0.get("/v1/rules/next").status == 200 }
                }
                #expect(isKnown)
                let redis = try cluster.nodes[1].client()
                var allowed = 0
                let body = #"{"rule":"api","key":"k"}"#
                for i in 0..<27 {
                    switch i % 3 {
                    case 0: if try redis.ask("MR.ACQUIRE", "api", "k").integers?.first == 0 { allowed += 1 }
                    case 1:
                        let port = cluster.nodes[0].httpPort
                        if try HTTPCall.send("POST /v1/acquire", port: port, body: body).status == 200 { allowed += 1 }
                    default:
                        // Several permits take another way through the node.
                        let permits = #"{"permits":[{"rule":"api","key":"k"},{"rule":"api","key":"k\#(i)"}]}"#
                        let port = cluster.nodes[2].httpPort
                        if try HTTPCall.send("POST /v1/acquire", port: port, body: permits).status == 200 {
                            allowed += 1
                        }
                    }
                }
                #expect(allowed == 20)
                // Of the other keys, each of the admitted permits has used one token.
                var counts = (0, 0)
                let isCounted = try eventually(within: 20) {
                    counts = (
                        try Self.count("allowed", in: cluster), try Self.count("shadowed", in: cluster)
                    )
                    return counts.1 == 22 && counts.0 >= 5
                }
                #expect(isCounted, "\(counts)")
            }
        }
    }
}
