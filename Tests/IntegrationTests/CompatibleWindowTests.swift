import Foundation
import Testing

extension SystemTests {
    /// The windows of envoyproxy/ratelimit and gubernator, across the nodes of a cluster.
    @Suite(.timeLimit(.minutes(3)))
    struct CompatibleWindowTests {
        @Test("Domains keep their way of counting, and windows are the same at all nodes")
        func windows() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try countings(cluster)
                try budgets(cluster)
                try gubernator(cluster)
            }
        }

        private func file(_ counting: String = "") -> String {
            let limit: String = "rate_limit: {unit: year, requests_per_unit: 1000}"
            return "{domain: ai, \(counting) descriptors: [{key: customer, \(limit)}, {key: team, \(limit)}]}"
        }

        private func countings(_ cluster: ClusterHarness) throws {
            var turn: Int = 0
            func rules(_ arguments: String...) throws -> String {
                turn += 1
                let result = try Binary.run(
                    program: Binary.path(),
                    ["rules"] + arguments + ["--http", "127.0.0.1:\(cluster.nodes[turn % 3].httpPort)"])
                #expect(result.code == 0, "\(result)")
                return result.output
            }
            func isInWindows() throws -> Bool { try rules("get", "envoy.ai.customer").contains("quota") }
            let plain: String = try cluster.folder.write("plain.yaml", file())
            _ = try rules("apply", try cluster.folder.write("buckets.yaml", file("counting: buckets,")))
            let stored: String = try cluster.nodes[0].get("/v1/rules/envoy.ai.customer").body
            let version: Substring = try #require(stored.firstMatch(of: /"version":(\d+)/)).1
            #expect(try rules("apply", plain, "--dry-run") == "nothing would change\n")
            _ = try rules("apply", plain)
            #expect(try !isInWindows())

            _ = try rules("apply", try cluster.folder.write("windows.yaml", file("counting: windows,")))
            #expect(try rules("apply", plain, "--dry-run") == "nothing would change\n")
            #expect(try isInWindows() && rules("history").contains("way of counting: buckets -> windows"))
            _ = try rules("rollback", String(version))
            _ = try rules("apply", plain)
            #expect(try !isInWindows())

            _ = try rules("delete", "--domain", "ai")
            _ = try rules("apply", plain)
            #expect(try isInWindows())
            // Each node catches up before it lists its rules.
            for node in cluster.nodes { #expect(try node.get("/v1/rules").body.contains("quota")) }
        }

        private func budgets(_ cluster: ClusterHarness) throws {
            func ask(_ entries: [(String, String)], hits: Int, isCost: Bool = true, at node: Int) throws -> HTTPAnswer {
                let own: String = isCost ? #","hitsAddend":\#(hits)"# : ""
                let descriptors: [String] = entries.map { #"{"entries":[{"key":"\#($0)","value":"\#($1)"}]\#(own)}"# }
                let body: String =
                    #"{"domain":"ai","hitsAddend":\#(hits),"descriptors":[\#(descriptors.joined(separator: ","))]}"#
                return try HTTPCall.send("POST /json", port: cluster.nodes[node % 3].httpPort, body: body)
            }
            var passed: Int = 0
            for node in 0..<6 where try ask([("customer", "ann")], hits: 0, at: node).status == 200 {
                passed += 1
                _ = try ask([("customer", "ann")], hits: 600, at: node + 1)
            }
            #expect(passed == 2)
            // The team gets back what a refused request has taken.
            #expect(try ask([("team", "t"), ("customer", "bob")], hits: 400, isCost: false, at: 0).status == 200)
            #expect(try ask([("team", "u"), ("customer", "bob")], hits: 700, isCost: false, at: 1).status == 429)
            #expect(
                try eventually(within: 20) { try ask([("team", "u")], hits: 0, at: 2).body.contains(#"ning":1000,"#) })
        }

        private func gubernator(_ cluster: ClusterHarness) throws {
            func ask(hits: Int, algorithm: Int, behavior: Int = 0, at node: Int) throws -> [Substring] {
                let request: String =
                    #"{"name":"n","uniqueKey":"k","limit":10,"duration":"86400000000","hits":\#(hits),"#
                    + #""algorithm":\#(algorithm),"behavior":\#(behavior)}"#
                let answer: HTTPAnswer = try HTTPCall.send(
                    "POST /v1/GetRateLimits", port: cluster.nodes[node].httpPort, body: #"{"requests":[\#(request)]}"#)
                return answer.body.matches(of: /"(?:status|remaining|reset_time)":"(\w+)"/).map(\.1)
            }
            for algorithm in [0, 1] {
                let answers: [[Substring]] = [
                    try ask(hits: 11, algorithm: algorithm, at: 0), try ask(hits: 7, algorithm: algorithm, at: 1),
                    try ask(hits: 4, algorithm: algorithm, behavior: 32, at: 2),
                    try ask(hits: 0, algorithm: algorithm, behavior: 8, at: 0),
                    try ask(hits: 1, algorithm: algorithm, at: 0),
                ]
                #expect(
                    answers.map { $0.prefix(2).joined(separator: " ") }
                        == ["OVER_LIMIT 10", "UNDER_LIMIT 3", "OVER_LIMIT 0", "UNDER_LIMIT 10", "UNDER_LIMIT 9"])
                if algorithm == 0 { #expect(Set(answers.prefix(3).map(\.last)).count == 1, "\(answers)") }
            }
        }
    }
}
