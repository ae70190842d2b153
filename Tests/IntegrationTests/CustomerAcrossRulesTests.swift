import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// Changes that go together, years that begin on any date, and what support learns of refusals.
    @Suite(.timeLimit(.minutes(5)))
    struct CustomerAcrossRulesTests {
        private let rules: String = """
            {"rules":[{"name":"api","quota":"10/year","journal":"year","plans":{"pro":{"quota":"90/year"}}},
            {"name":"seats","quota":"2/720h","plans":{"pro":{"quota":"9/720h"}}},
            {"name":"guard","rate":"1/h","burst":1}]}
            """

        private func change(_ changes: [String], in cluster: ClusterHarness, id: String? = nil) throws -> HTTPAnswer {
            try HTTPCall.send(
                "POST /v1/changes", port: cluster.nodes[0].httpPort, headers: id.map { ["Idempotency-Key": $0] } ?? [:],
                body: #"{"changes":[\#(changes.joined(separator: ","))]}"#)
        }

        @Test func allChangesActOrNone() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let desk = CommandDesk(cluster: cluster)
                func plans() throws -> [String?] {
                    try ["api", "seats"].map { try desk.read("key show \($0) ann", as: KeyStatus.self).plan }
                }
                let first: String = #"{"rule":"api","key":"ann","plan":"pro"}"#
                let wrong: [(others: [String], status: Int, cause: String)] = [
                    ([#"{"rule":"sets","key":"ann","plan":"pro"}"#], 404, "sets"),
                    ([#"{"rule":"seats","key":"ann","plan":"gold"}"#], 422, "gold"),
                    ([#"{"rule":"api","key":"bob","startMonth":13}"#], 422, "month 13"),
                    ([#"{"rule":"seats","key":"ann","startMonth":2}"#], 422, "per year"),
                    ([#"{"rule":"seats","key":"ann"}"#], 422, "erase"), ([first], 422, "earlier one"),
                    ((1...16).map { #"{"rule":"seats","key":"k\#($0)","erase":true}"# }, 422, "at most 16"),
                ]
                for (others, status, cause) in wrong {
                    let answer: HTTPAnswer = try change([first] + others, in: cluster)
                    #expect(answer.status == status && answer.body.contains(cause), "\(answer)")
                }
                #expect(try plans() == [nil, nil])

                try desk.run("key plan api ann pro --also seats:ann")
                #expect(try plans() == ["pro", "pro"])
                try desk.run("key delete api ann --also seats:ann --also guard:ann")
                #expect(try plans() == [nil, nil])

                let renewal: [String] = [first, #"{"rule":"seats","key":"ann","newWindow":true}"#]
                #expect(try change(renewal, in: cluster, id: "order").body.contains(#"{"changed":2}"#))
                try desk.run("key plan api ann --remove")
                #expect(
                    try change(renewal.reversed(), in: cluster, id: "order").status == 200 && plans() == [nil, nil])
                #expect(
                    try change([first, #"{"rule":"seats","key":"ann","cap":1}"#], in: cluster, id: "order").status
                        == 422)
            }
        }

        @Test func aKeysYearBeginsOnItsDateAlsoAfterARestart() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(rules)
                let desk = CommandDesk(cluster: cluster)
                #expect(try desk.run("key plan api ann pro --start-month 13", code: 64).contains("1 to 12"))
                try desk.run("key plan api ann pro --start-month jul --start-day 15")
                try desk.spend(4, of: "ann")
                cluster.kill(cluster.nodes[0])
                try cluster.startAll()
                let status: KeyStatus = try desk.status("ann")
                #expect(status.startMonth == 7 && status.startDay == 15 && status.limits[0].used == 4)
                #expect(try desk.run("usage api").contains("-07-15T00:00:00Z"))
            }
        }

        @Test func supportSeesTheRefusalsOfAllNodesUntilAnErasure() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let desk = CommandDesk(cluster: cluster)
                func ask(_ rule: String, cost: Int, at node: ClusterHarness.Node) throws -> Int {
                    let body: String = #"{"rule":"\#(rule)","key":"ann","cost":\#(cost)}"#
                    return try HTTPCall.send("POST /v1/acquire", port: node.httpPort, body: body).status
                }
                func refusals(_ rule: String) throws -> [String] {
                    try (desk.read("key show \(rule) ann", as: KeyStatus.self).recentRefusals ?? []).map {
                        "\($0.refusedBy) \($0.per ?? "-") \($0.cost)"
                    }
                }
                try desk.spend(9, of: "ann")
                #expect(try ask("guard", cost: 1, at: cluster.nodes[0]) == 200 && refusals("api") == [])
                for (i, node) in cluster.nodes.enumerated() {
                    #expect(try ask("api", cost: 2 + i, at: node) == 429 && ask("guard", cost: 1, at: node) == 429)
                    Thread.sleep(forTimeInterval: 0.5)
                }
                // An answer leaves out a node that takes over 0.3 s.
                let newestFirst: [String] = ["quota year 4", "quota year 3", "quota year 2"]
                #expect(try eventually(within: 30) { try refusals("api") == newestFirst })
                #expect(try eventually(within: 30) { try refusals("guard") == Array(repeating: "rate - 1", count: 3) })
                #expect(
                    try eventually(within: 30) {
                        try desk.run("key show api ann").contains("4 tokens, by its quota per year")
                    })
                try desk.run("key delete api ann --also guard:ann")
                #expect(try eventually(within: 10) { try refusals("api") + refusals("guard") == [] })
            }
        }
    }
}
