import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// Support has only a key, and finds out why it was refused.
    @Suite(.timeLimit(.minutes(5)))
    struct KeySearchTests {
        /// Each of them allows two calls in an hour, so that no token refills during a test.
        static func rules(_ count: Int, and others: String...) -> String {
            let rates: [String] = (0..<count).map { #"{"name":"r\#(1_000 + $0)","rate":"2/1h"}"# }
            return #"{"rules":[\#((rates + others).joined(separator: ","))]}"#
        }

        private func ask(_ rule: String, _ key: String, times: Int, at node: ClusterHarness.Node) throws {
            _ = try node.client().ask(all: Array(repeating: ["MR.ACQUIRE", rule, key], count: times))
        }

        /// A search leaves out a node that takes over 0.3 s.
        private func find(_ key: String, at desk: CommandDesk) throws -> [KeyMatches.Match] {
            var found = KeyMatches(matches: [], isIncomplete: true)
            let isComplete: Bool = try eventually(within: 30) {
                found = try desk.read("key find \(key)", as: KeyMatches.self)
                return found.incomplete == nil
            }
            try #require(isComplete)
            return found.matches
        }

        @Test("Among 1,000 rules it finds those that know a key, and the last refusal comes first")
        func manyRules() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(Self.rules(999, and: #"{"name":"billed","quota":"9/year","key":{"secret":true}}"#))
                let (desk, nodes) = (CommandDesk(cluster: cluster), cluster.nodes)
                // These keys have different owners, and only an owner knows their usage.
                let used: [String] = (1_500..<1_512).map { "r\($0)" }
                for rule in used + ["billed"] { try ask(rule, "ann", times: 1, at: nodes[1]) }
                try ask("r1001", "bob", times: 3, at: nodes[0])
                try ask("r1998", "ann", times: 3, at: nodes[2])
                pause(seconds: 0.5)
                for node in nodes { try ask("r1700", "ann", times: 100, at: node) }

                let matches: [KeyMatches.Match] = try find("ann", at: desk)
                #expect(matches.map(\.rule) == ["r1700", "r1998", "billed"] + used)
                #expect(matches.prefix(3).map(\.state.refusalCount) == [298, 1, nil])
                #expect(matches.map { $0.key.hasPrefix("sha256:") } == matches.map { $0.rule == "billed" })
                let text: String = try desk.run("key find ann")
                #expect(text.hasPrefix("'ann' in r1700\n") && text.contains("298 calls since 2"), "\(text)")
                #expect(try desk.run("key find anne").contains("no rule knows this key"))
                #expect(try nodes[0].get("/v1/key/find?key=ann").status == 400, "a credential in a URL")
                #expect(try nodes[0].get("/v1/key/find?key=bob").status == 200)
                for query in ["", "?key=", "?key=a&key=b", "?key=a&rule=r1001"] {
                    #expect(try nodes[0].get("/v1/key/find" + query).status == 400, "\(query)")
                }

                cluster.kill(nodes[2])
                #expect(
                    try eventually(within: 30) {
                        try nodes[0].get("/v1/key/find?key=bob").json["incomplete"] as? Bool == true
                    })
            }
        }

        @Test("An address also finds the keys of a proxy's visitors from there")
        func visitors() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(Self.rules(1, and: #"{"name":"by-key","rate":"1/1h","key":{"header":"X-Key"}}"#))
                for rule in ["r1000", "by-key", "by-key"] {
                    _ = try HTTPCall.send(
                        "GET /v1/check/\(rule)", port: cluster.nodes[0].httpPort,
                        headers: ["X-Forwarded-For": "2001:db8::7"])
                }
                let matches: [KeyMatches.Match] = try find("2001:db8::7", at: CommandDesk(cluster: cluster))
                #expect(
                    matches.map { "\($0.rule) \($0.key)" } == [
                        "by-key address:2001:db8:0:0::/64", "r1000 2001:db8:0:0::/64",
                    ])
                #expect(matches.allSatisfy { $0.ofVisitors == true })
            }
        }

        @Test("A busy key stays under its rule's name when the rule changes")
        func changedRule() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                for quota in [1_000, 2_000] {
                    try cluster.apply(#"{"rules":[{"name":"api","rate":"5/s","quota":"\#(quota)/day"}]}"#)
                    try CommandDesk(cluster: cluster).spend(1, of: "ann")
                    let keys = try cluster.nodes[0].get("/v1/keys").json["keys"] as? [[String: Any]]
                    #expect(keys?.map { $0["rule"] as? String } == ["api"])
                }
            }
        }

        @Test("Each node shows who holds a key's slots, and how many wait")
        func slots() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"render","concurrency":4,"lease":"10m"}]}"#)
                let (desk, nodes) = (CommandDesk(cluster: cluster), cluster.nodes)
                func take(as client: String, at node: Int) throws -> Int {
                    let body: String = #"{"rule":"render","key":"gpu","client":"\#(client)"}"#
                    return try HTTPCall.send("POST /v1/slots", port: nodes[node].httpPort, body: body).status
                }
                for client in ["web", "web", "web", ""] { #expect(try take(as: client, at: 1) == 200) }
                #expect(try take(as: "web", at: 2) == 429)
                let waiting: [Socket] = try (0..<12).map { _ in
                    let socket = try Socket(port: nodes[2].httpPort)
                    let body: String = #"{"rule":"render","key":"gpu","client":"batch","waitMs":60000}"#
                    let head: String = "POST /v1/slots HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: \(body.count)"
                    try socket.write(Array("\(head)\r\n\r\n\(body)".utf8))
                    return socket
                }
                defer { withExtendedLifetime(waiting) {} }
                let expected: [String] = [
                    "4 of 4 held, 12 waiting", "'web': 3 held, 0 waiting", "callers without a name: 1 held",
                    "'batch': 0 held, 12 waiting", "1 slot, since all were taken",
                ]
                for command in ["key show render gpu", "key find gpu"] {
                    var text: String = ""
                    let isShown: Bool = try eventually(within: 30) {
                        text = try desk.run(command)
                        return expected.allSatisfy { text.contains($0) }
                    }
                    #expect(isShown && !text.contains("misspelt") && !text.contains("limits"), "\(text)")
                }
                #expect(try nodes[0].metric(#"millrace_slots_held{rule="render"}"#) == 4)
                #expect(try nodes[0].metric(#"millrace_slots_waiting{rule="render"}"#) == 12)
            }
        }

        @Test("Beside nodes of the last release, it asks them only what they know", .enabled(if: Binary.oldPath != nil))
        func upgrade() throws {
            try ClusterHarness.run(nodes: 3, prepare: { $0.program = Binary.oldPath }) { cluster in
                try cluster.apply(Self.rules(3, and: #"{"name":"api","quota":"2/year"}"#))
                let nodes: [ClusterHarness.Node] = cluster.nodes
                #expect(cluster.terminate(nodes[0]) == .exited(0))
                nodes[0].program = nil
                try cluster.startAll()
                for node in nodes { try ask("api", "ann", times: 2, at: node) }
                for node in nodes {
                    #expect(
                        try eventually(within: 30) {
                            try (node.get("/v1/key?rule=api&key=ann").json["recentRefusals"] as? [Any])?.count == 4
                        })
                }
                let text: String = try CommandDesk(cluster: cluster).run("key find ann")
                #expect(text.contains("'ann' in api") && text.contains("not all nodes could be asked"), "\(text)")
                #expect(!nodes.contains { $0.logText.contains("broke the protocol") })
            }
        }
    }
}
