import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Without faults, a key has exactly its limit less what it has used: at each node, and whatever the numbers.
    @Suite(.timeLimit(.minutes(5)))
    struct KeyUsageTests {
        @Test("A quota that was busy at two nodes can be used up at the third")
        func wholeLimit() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let clients = try cluster.nodes.map { try $0.client() }
                // Each node is the owner once.
                let keys = try cluster.keys("quota").values.sorted()
                func take(at node: Int) throws -> [Int] {
                    try keys.map {
                        try clients[node].admitted(of: Array(repeating: Throttle.monthly.command($0), count: 100))
                    }
                }
                for _ in 0..<20 { #expect(try take(at: 0) + take(at: 1) == Array(repeating: 100, count: 6)) }
                pause(seconds: 3)
                for key in keys { #expect(try clients[2].remaining(key, under: .monthly) == 6_000) }
                let passed = try (0..<61).reduce([4_000, 4_000, 4_000]) { sums, _ in zip(sums, try take(at: 2)).map(+) }
                print("  \(passed) of 10,000 pass")
                #expect(passed == [10_000, 10_000, 10_000])
            }
        }

        @Test("A key keeps what it has used when its callers bring other numbers")
        func otherNumbers() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try expectUsageOverRESP(cluster)
                try expectUsageOverGubernator(cluster)
                try expectUsageOverEnvoy(cluster)
                try expectOneUsageUnderAlternatingNumbers(cluster)
            }
        }

        private func expectUsageOverRESP(_ cluster: ClusterHarness) throws {
            let clients = try cluster.nodes.map { try $0.client() }
            let (small, large) = (Throttle(tokens: 10, seconds: 86_400), Throttle(tokens: 100, seconds: 86_400))
            #expect(try clients[0].decide(small.command("plan", cost: 7)).remaining == 3)
            #expect(try clients[1].decide(large.command("plan")).remaining == 92)
            #expect(try clients[2].decide(["GCRA", "plan", "49", "5", "86400.5", "TOKENS", "12"]).remaining == 30)
            // Twenty tokens are used, which is above the smaller burst.
            #expect(try !clients[0].decide(small.command("plan")).isAllowed)
            #expect(try clients[1].remaining("plan", under: large) == 80)
            #expect(try clients[2].decide(large.command("plan", cost: -15)).remaining == 95)
        }

        private func expectUsageOverGubernator(_ cluster: ClusterHarness) throws {
            func remaining(name: String = "api", hits: Int, limit: Int, days: Int) throws -> String? {
                let numbers = #""hits":\#(hits),"limit":\#(limit),"duration":\#(days * 86_400_000)"#
                let answer = try HTTPCall.send(
                    "POST /v1/GetRateLimits", port: cluster.nodes[days % 3].httpPort,
                    body: #"{"requests":[{"name":"\#(name)","uniqueKey":"ann",\#(numbers)}]}"#)
                return (answer.json["responses"] as? [[String: Any]])?.first?["remaining"] as? String
            }
            #expect(try remaining(hits: 7, limit: 10, days: 1) == "3")
            #expect(try remaining(hits: 1, limit: 100, days: 2) == "92")
            #expect(try remaining(name: "other", hits: 1, limit: 100, days: 2) == "99")
        }

        private func expectUsageOverEnvoy(_ cluster: ClusterHarness) throws {
            func apply(_ requests: Int, per unit: String) throws {
                let limit = #"{"unit":"\#(unit)","requests_per_unit":\#(requests)}"#
                try cluster.apply(
                    #"{"domain":"web","counting":"buckets","descriptors":[{"key":"user","rate_limit":\#(limit)}]}"#)
            }
            func remaining(hits: Int, limit: String = "") throws -> Int? {
                let descriptor = #"{"entries":[{"key":"user","value":"ann"}]\#(limit)}"#
                let answer = try HTTPCall.send(
                    "POST /json", port: cluster.nodes[hits % 3].httpPort,
                    body: #"{"domain":"web","descriptors":[\#(descriptor)],"hitsAddend":\#(hits)}"#)
                return (answer.json["statuses"] as? [[String: Any]])?.first?["limitRemaining"] as? Int
            }
            try apply(10, per: "day")
            #expect(try remaining(hits: 7) == 3)
            try apply(100, per: "month")
            #expect(try remaining(hits: 2) == 91)
            #expect(try remaining(hits: 7, limit: #","limit":{"requestsPerUnit":20,"unit":"DAY"}"#) == 4)
            #expect(try remaining(hits: 2, limit: #","limit":{"requestsPerUnit":100,"unit":"MONTH"}"#) == 82)
            #expect(try remaining(hits: 1) == 81)
        }

        /// Each change of the rate waits for the log. No request may get an error for that.
        private func expectOneUsageUnderAlternatingNumbers(_ cluster: ClusterHarness) throws {
            let limits = [Throttle(tokens: 500, seconds: 30 * 86_400), Throttle(tokens: 500, seconds: 60 * 86_400)]
            let commands = (0..<100).map { limits[$0 % 2].command("alternating") }
            for node in cluster.nodes { #expect(try node.client().admitted(of: commands) == 100) }
            pause(seconds: 3)
            let left = try cluster.nodes[0].client().remaining("alternating", under: limits[1])
            print("  after 300 requests with alternating numbers, \(left) of 500 are left")
            #expect(left == 200)
        }

        @Test("A monthly rule can change 40 times, and its keys keep what they have used", .long)
        func manyChanges() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let clients = try cluster.nodes.map { try $0.client() }
                for change in 0...40 {
                    let tokens = 1_000 + 10 * change
                    try cluster.apply(#"{"rules":[{"name":"plan","rate":{"tokens":\#(tokens),"per":"30d"}}]}"#)
                    if change == 0 { #expect(try clients[0].decide(["MR.ACQUIRE", "plan", "quiet", "700"]).isAllowed) }
                    let answer = try clients[change % 3].decide(["MR.ACQUIRE", "plan", "active", "1"])
                    #expect(answer.isAllowed && answer.limit == tokens)
                }
                pause(seconds: 3)
                let left = try ["quiet", "active"].map {
                    try clients[1].decide(["MR.ACQUIRE", "plan", $0, "0"]).remaining
                }
                print("  after 40 changes, keys that have used 700 and 41 have \(left) of 1,400 left")
                #expect(left == [700, 1_359])
            }
        }

        @Test("A reserve that is added during a flood protects the critical requests of the flooded key")
        func reserveDuringAFlood() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let rule = #""name":"api","rate":{"tokens":100,"per":"1s"},"burst":200"#
                try cluster.apply(#"{"rules":[{\#(rule)}]}"#)
                let flood = Stream(
                    name: "k", tokens: 100, period: 1_000_000_000, burst: 200, perSecond: 300, rule: "api")
                let load = LoadGenerator([flood], at: cluster.nodes)
                pause(seconds: 1)
                try cluster.apply(#"{"rules":[{\#(rule),"reserveForCritical":"50%"}]}"#)
                // The reserve fills in one second.
                pause(seconds: 1.5)
                let passed = try (0..<8).count { i in
                    pause(seconds: 0.1)
                    return try cluster.nodes[i % 3].client().decide(["MR.ACQUIRE", "api", "k", "5", "CRITICAL"])
                        .isAllowed
                }
                let record = load.stop()
                print("  \(passed) of 8 critical requests pass")
                #expect(passed == 8 && record.count(.refused) > 0)
            }
        }
    }
}
