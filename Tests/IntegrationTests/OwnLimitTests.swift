import Foundation
import Testing

extension SystemTests {
    /// An Envoy descriptor is one key, with and without a limit of its own.
    @Suite(.timeLimit(.minutes(5)))
    struct OwnLimitTests {
        private struct Domain {
            let name: String
            let cluster: ClusterHarness

            func apply(_ requests: Int) throws {
                let limit = "{unit: year, requests_per_unit: \(requests)}"
                let file = "{domain: \(name), counting: \(name), descriptors: [{key: user, rate_limit: \(limit)}]}"
                try run("rules", "apply", try cluster.folder.write("\(name).yaml", file))
            }

            func change(_ command: String, _ key: String, _ more: String...) throws {
                try run(["key", command, "envoy.\(name).user", key] + more)
            }

            private func run(_ arguments: String...) throws { try run(arguments) }

            private func run(_ arguments: [String]) throws {
                let address = "127.0.0.1:\(cluster.nodes[0].httpPort)"
                let result = try Binary.run(program: Binary.path(), arguments + ["--http", address])
                #expect(result.code == 0, "\(result)")
            }

            /// What is left after the hits; nil if they are refused.
            func take(_ hits: Int, _ key: String = "ann", limit: Int? = nil, at node: Int = 0) throws -> Int? {
                let own = limit.map { #","limit":{"requestsPerUnit":\#($0),"unit":"YEAR"}"# } ?? ""
                let descriptor = #"{"entries":[{"key":"user","value":"\#(key)"}]\#(own)}"#
                let answer = try HTTPCall.send(
                    "POST /json", port: cluster.nodes[node].httpPort,
                    body: #"{"domain":"\#(name)","descriptors":[\#(descriptor)],"hitsAddend":\#(hits)}"#)
                try #require([200, 429].contains(answer.status), "\(answer.body)")
                let status = (answer.json["statuses"] as? [[String: Any]])?.first
                return answer.status == 200 ? status?["limitRemaining"] as? Int ?? 0 : nil
            }
        }

        @Test("A descriptor keeps what it has used when it brings a limit, and when it brings none again")
        func oneKey() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                for domain in ["windows", "buckets"].map({ Domain(name: $0, cluster: cluster) }) {
                    try domain.apply(20)
                    #expect(try domain.take(15) == 5)
                    #expect(try domain.take(1, limit: 30, at: 1) == 14)
                    #expect(try domain.take(2, at: 2) == 2)
                    #expect(try domain.take(7, limit: 30) == 5)
                    try domain.apply(40)
                    #expect(try domain.take(1) == 14)
                    #expect(try domain.take(1, limit: 25, at: 1) == nil)
                    try expectChangesToReachBusyKeys(of: domain)
                }
            }
        }

        /// The node has an allowance before the block, and a refusal before the reset.
        private func expectChangesToReachBusyKeys(of domain: Domain) throws {
            let large = 1_000_000_000
            for _ in 0..<200 { try #require(try domain.take(1, "bob", limit: large) != nil) }
            try domain.change("block", "bob", "1h")
            #expect(try domain.take(1, "bob", limit: large) == nil)
            try domain.change("unblock", "bob")
            #expect(try domain.take(1, "bob", limit: large) != nil)
            #expect(try (0..<20).count { _ in try domain.take(1, "cy", limit: 3) != nil } == 3)
            try domain.change("reset", "cy")
            #expect(try domain.take(1, "cy", limit: 3) == 2)
        }
    }
}
