import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Quotas on real processes: windows roll over while nodes are killed.
    @Suite(.timeLimit(.minutes(5)))
    struct QuotasUnderFireTests {
        private func state(of key: String, rule: String, at node: ClusterHarness.Node) throws -> [String: Any] {
            try node.get("/v1/rules/\(rule)/keys/\(key)").json
        }

        private func used(of key: String, at node: ClusterHarness.Node) throws -> Int? {
            (try state(of: key, rule: "month", at: node)["limits"] as? [[String: Any]])?.first?["used"] as? Int
        }

        private let rules = """
            {"rules":[{"name":"short","quota":{"tokens":600,"per":"2s","aligned":true}},
            {"name":"month","quota":{"tokens":1000000,"per":"720h"},"plans":{"pro":{"unlimited":true}}},
            {"name":"login","rate":"5/day"}]}
            """

        @Test("No window admits more than its quota while nodes are killed, and keys lose little", .long)
        func windowsRollOver() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let ports = cluster.nodes.map(\.respPort)
                let short = QuotaCallers(["MR.ACQUIRE", "short", "k"], ports: ports, each: 5)
                let busy = QuotaCallers(["MR.ACQUIRE", "month", "busy"], ports: ports, each: 5)
                let quiet = numberedKeys("quiet", 20).map { ["MR.ACQUIRE", "month", $0] }
                for round in 0..<3 {
                    pause(seconds: 1.7)
                    let node = round == 1 ? cluster.nodes[0] : try cluster.leader()
                    #expect(try node.client().admitted(of: quiet) == quiet.count)
                    cluster.kill(node)
                    try cluster.startAll()
                }
                pause(seconds: 4)
                let (rounds, spent) = (short.stop(), busy.stop())

                // A round that crosses a boundary may belong to either window.
                var certain: [Int: Int] = [:]
                for round in rounds where Int((round.began - 0.02) / 2) == Int(round.ended / 2) {
                    certain[Int(round.ended / 2), default: 0] += round.admitted
                }
                let counts = certain.sorted { $0.key < $1.key }.map(\.value)
                let all = rounds.reduce(0) { $0 + $1.admitted }
                let windows = Int(rounds.map(\.ended).max()! / 2) - Int((rounds[0].began - 0.1) / 2) + 1
                print("  windows of 600 admit at least \(counts), and \(all) in all")
                #expect(counts.allSatisfy { $0 <= 600 } && all <= 600 * windows && counts.count >= 4)

                let node = cluster.nodes[1]
                let quietUsage = Set(try numberedKeys("quiet", 20).map { try used(of: $0, at: node) })
                #expect(quietUsage == [3])
                // Allowances come back within two seconds.
                pause(seconds: 2)
                let admitted = spent.reduce(0) { $0 + $1.admitted }
                let lost = try #require(try used(of: "busy", at: node)) - admitted
                let bySecond = Dictionary(grouping: spent) { Int($0.ended) }.values.map {
                    $0.reduce(0) { $0 + $1.admitted }
                }
                print("  a busy key has lost \(lost) of \(admitted) tokens in three crashes")
                #expect((0...3 * 2 * bySecond.max()!).contains(lost))
            }
        }

        @Test("A key that was busy at two nodes gets its whole quota at the third, and changes survive a crash of all")
        func wholeQuotaAndChanges() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let calls = Array(repeating: ["MR.ACQUIRE", "month", "k", "100"], count: 100)
                for node in cluster.nodes.prefix(2) {
                    let client = try node.client()
                    for _ in 0..<10 { #expect(try client.admitted(of: calls) == 100) }
                }
                try #require(try eventually(within: 10) { try used(of: "k", at: cluster.nodes[2]) == 200_000 })
                let client = try cluster.nodes[2].client()
                let rest = try (0..<82).map { _ in try client.admitted(of: calls) }
                #expect(rest.reduce(0, +) == 8_000)

                let logins = Array(repeating: ["MR.ACQUIRE", "login", "ann"], count: 7)
                #expect(try client.admitted(of: logins) == 5)
                let changes = [
                    ("POST /v1/rules/month/keys/k/grant", #"{"tokens":300}"#),
                    ("PUT /v1/rules/month/keys/paid", #"{"plan":"pro"}"#),
                    ("PUT /v1/rules/login/keys/eve", #"{"blockFor":"1h"}"#),
                    ("POST /v1/rules/login/keys/ann/reset", "{}"),
                ]
                for (line, body) in changes {
                    #expect(
                        try HTTPCall.send(line, port: cluster.nodes[0].httpPort, body: body).status == 200, "\(line)")
                }
                cluster.endAll(with: SIGKILL)
                try cluster.startAll()
                let again = try cluster.nodes[1].client()
                #expect(try again.admitted(of: calls) == 3)
                #expect(try again.admitted(of: [["MR.ACQUIRE", "login", "eve"]]) == 0)
                #expect(try state(of: "paid", rule: "month", at: cluster.nodes[1])["plan"] as? String == "pro")
                let look = ["MR.ACQUIRE", "login", "ann", "0"]
                #expect(try eventually(within: 10) { try again.decide(look).remaining == 5 })
            }
        }

        @Test("A million stored plans survive a restart", .long)
        func aMillionPlans() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let began = MachineClock.now()
                for part in 0..<50 {
                    let keys = numberedKeys("customer-\(part)", 20_000).map { #""\#($0)":{"plan":"pro"}"# }
                    let answer = try HTTPCall.send(
                        "PUT /v1/rules/month/keys", port: cluster.nodes[0].httpPort,
                        body: #"{"keys":{\#(keys.joined(separator: ","))}}"#, timeout: 60)
                    try #require(answer.status == 200, "\(answer)")
                }
                print("  loaded in \(milliseconds(MachineClock.now() - began))")
                let memory = try cluster.nodes.map { node in
                    try String(contentsOfFile: "/proc/\(node.process!.pid)/status", encoding: .utf8)
                        .split(separator: "\n").first { $0.hasPrefix("VmRSS") } ?? ""
                }
                cluster.endAll(with: SIGKILL)
                let ended = MachineClock.now()
                try cluster.startAll()
                print("  \(memory); all nodes are ready after \(milliseconds(MachineClock.now() - ended))")
                for key in ["customer-0-0", "customer-49-19999"] {
                    #expect(try state(of: key, rule: "month", at: cluster.nodes[2])["plan"] as? String == "pro")
                }
            }
        }
    }
}
