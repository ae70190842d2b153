import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// The commands for a customer's life, from the free trial to erasing.
    @Suite(.timeLimit(.minutes(5)))
    struct CustomerCommandTests {
        /// The windows last a duration, so that no test meets the end of a month.
        private static let rules: String = """
            {"rules":[{"name":"api","quota":"10/720h","notifyAt":["80%","100%"],"keepWindows":5,
              "plans":{"free":{},"trial":{"quota":"50/720h"},"pro":{"quota":"100/720h"}}}]}
            """

        private func withShop(nodes: Int = 1, _ body: (CommandDesk) throws -> Void) throws {
            try ClusterHarness.run(nodes: nodes) { cluster in
                try cluster.apply(Self.rules)
                try body(CommandDesk(cluster: cluster))
            }
        }

        @Test func plansEndAndBeginWindows() throws {
            try withShop { shop in
                #expect(try shop.run("key plan api ann trial --until 14d --then Free").contains("), then free"))
                try shop.spend(20, of: "ann")
                let before: KeyStatus = try shop.status("ann")
                for (options, text) in [("--until 2020-01-01", "past"), ("--until 1d --then gold", "gold")] {
                    #expect(try shop.run("key plan api ann pro --new-window " + options, code: 1).contains(text))
                }
                #expect(try shop.run("key set api ann --then free", code: 64).contains("add --until"))
                #expect(try shop.status("ann").until == before.until && shop.rows("ann") == ["trial 20"])

                for _ in 0..<2 {
                    try shop.run("key plan api ann pro --new-window --id upgrade")
                    try shop.spend(3, of: "ann")
                }
                #expect(try shop.rows("ann") == ["trial 20", "pro 6"] && shop.status("ann").until == nil)
                let leaving: KeyStatus = try shop.read(
                    "key set api ann --until windowEnd --then free", as: KeyStatus.self)
                #expect(leaving.until != nil && leaving.until == leaving.limits[0].resetsAt && leaving.plan == "pro")
                #expect(try shop.run("key list api").contains("plan until"))
                #expect(try shop.read("key set api ann --until none", as: KeyStatus.self).until == nil)
                let history: String = try shop.run("key history api ann")
                for text in ["ends after 14d, then free", "new windows begun", "ends with its window", "cancelled"] {
                    #expect(history.contains(text), "\(history)")
                }

                try shop.run("key plan api bob trial --until 1s --then free")
                #expect(try eventually(within: 60, every: 0.1) { try shop.status("bob").plan == "free" })

                let file: String = try shop.cluster.folder.write("keys.csv", "key,plan\nann,free\n")
                for _ in 0..<2 {
                    #expect(try shop.run("key load api \(file) --new-window --id move").contains("with new windows"))
                    try shop.spend(1, of: "ann")
                }
                #expect(try shop.rows("ann") == ["trial 20", "pro 6", "free 2"])
                let export: String = try shop.run("usage api --since 2020-01-01 --per 30d")
                #expect(export.split(separator: "\n").count { $0.hasPrefix("ann,") } == 3, "\(export)")
                // The cluster is younger, so it has lost nothing since then.
                #expect(!export.contains("may be missing"), "\(export)")
                #expect(try shop.read("usage api --since 2020-01-01", as: CommandDesk.Listed.self).missingUntil == nil)
                #expect(try shop.run("usage api --per week", code: 1).contains("its periods: 30d"))
            }
        }

        @Test func refundsListsAndErasing() throws {
            try withShop { shop in
                try shop.run("key grant api erika 30 --lasting")
                for (key, cost) in [("erika", 14), ("bob", 8), ("cy", 7)] { try shop.spend(cost, of: key) }
                #expect(try shop.run("key refund api erika 5 --id r").contains("refunded 5 tokens"))
                #expect(try shop.run("key refund api erika 5 --id r").contains("nothing has changed"))
                #expect(try shop.status("erika").credits == 30 && shop.rows("erika") == [" 9"])
                #expect(try shop.read("key grant api erika 12 --lasting --take-back", as: KeyStatus.self).credits == 18)
                #expect(try shop.run("key refund api nobody 5").contains("fewer tokens"))

                func keys(_ options: String) throws -> [String?]? {
                    try shop.read("key list api " + options, as: CommandDesk.Listed.self).keys?.map(\.key)
                }
                #expect(try keys("--above 80% --sort percent") == ["erika", "bob"])
                #expect(try keys("--sort used --top 1") == ["erika"] && keys("--above 90") == ["erika"])
                #expect(try shop.run("key list api --above 1001%", code: 64).contains("to 1000%"))

                let traces: [String] = ["key list api", "usage api --since 2020-01-01", "key history", "notices"]
                #expect(try traces.allSatisfy { try shop.run($0).contains("erika") })
                #expect(try shop.run("key delete api erika") == "'erika' in api: erased\n")
                #expect(try traces.filter { try shop.run($0).contains("erika") } == [])
                #expect(try shop.run("key history --top 1").contains("a key in api: erased"))
                #expect(try shop.run("key delete api erika").contains("check its spelling"))
            }
        }

        /// docs/operating/security.md says when.
        @Test(.long) func anErasedNameLeavesTheDisk() throws {
            try withShop { shop in
                let node: ClusterHarness.Node = shop.cluster.nodes[0]
                func isOnDisk() throws -> Bool {
                    try Binary.run(program: "/usr/bin/env", ["grep", "-rqaF", "erika@example.com", node.dataFolder])
                        .code == 0
                }
                try shop.spend(9, of: "erika@example.com")
                try shop.run("key delete api erika@example.com")
                #expect(try isOnDisk())
                // Each request adds half a MiB to the log, and nothing to a snapshot.
                let keys: [String] = (100..<228).map {
                    #""\#($0)\#(String(repeating: "k", count: 4_093))":{"plan":null}"#
                }
                for _ in 0..<2 * 48 {
                    let answer: HTTPAnswer = try HTTPCall.send(
                        "PUT /v1/rules/api/keys", port: node.httpPort,
                        body: #"{"keys":{\#(keys.joined(separator: ","))}}"#)
                    try #require(answer.status == 200, "\(answer)")
                }
                #expect(try eventually(within: 60, every: 1) { try !isOnDisk() })
            }
        }

        @Test func aFollowerGetsEachNoticeOnceWhileNodesFail() throws {
            try withShop(nodes: 3) { shop in
                let (cluster, output): (ClusterHarness, String) = (shop.cluster, shop.cluster.folder.file("notices"))
                let follower = try ChildProcess(
                    Binary.path(), ["notices", "api", "--follow", "--json"] + shop.nodes, environment: [:],
                    output: output, errors: cluster.folder.file("warnings"))
                defer { follower.destroy() }
                func printed(atLeast count: Int) throws -> [NoticeList.Entry] {
                    try #require(eventually(within: 60) { Binary.text(of: output).count { $0 == "\n" } >= count })
                    return try Binary.text(of: output).split(separator: "\n").map {
                        try JSONDecoder().decode(NoticeList.Entry.self, from: Data($0.utf8))
                    }
                }
                try shop.spend(8, of: "ann")
                let first: NoticeList.Entry = try #require(try printed(atLeast: 1).first)
                #expect(cluster.terminate(cluster.nodes[0]) == .exited(0))
                try cluster.start(cluster.nodes[0])
                try cluster.waitUntilWhole()
                try shop.spend(2, of: "ann")
                _ = try printed(atLeast: 2)
                for node in cluster.nodes { cluster.kill(node) }
                try cluster.startAll()
                try cluster.waitUntilWhole()
                try shop.spend(9, of: "bob", at: 2)
                #expect(
                    try printed(atLeast: 3).map { "\($0.key) \($0.percent ?? 0)" } == ["ann 80", "ann 100", "bob 80"])

                let later: String = try shop.run("notices --after " + first.cursor)
                #expect(later.count { $0 == "\n" } == 2 && later.contains("'ann' in api: 100 % of its quota per 30d"))
                #expect(try shop.run("notices --after 12", code: 1).contains("damaged"))
                #expect(try cluster.nodes[2].metric("millrace_notices_total") == 3)
            }
        }
    }
}
