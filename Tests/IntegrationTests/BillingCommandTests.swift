import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// Importing, listing and exporting keys.
    @Suite(.timeLimit(.minutes(5)))
    struct BillingCommandTests {
        private let rules: String =
            #"{"rules":[{"name":"api","quota":"100/720h","plans":{"pro":{"quota":"900/720h"}}}]}"#

        @Test func importAndExport() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                func run(_ words: String...) throws -> Binary.Result {
                    try Binary.run(
                        program: Binary.path(), words + ["--http", "127.0.0.1:\(cluster.nodes[0].httpPort)"])
                }
                try cluster.apply(rules)
                // More than one request, and more than one page.
                let table: String = "key,plan,used\n=1+1,pro,950\n" + (1...5_100).map { "k\($0),,\($0)\n" }.joined()
                let wrong = try run("key", "load", "api", cluster.folder.write("wrong.csv", table + "z,,5/week"))
                #expect(wrong.code == 1 && wrong.errors.contains("wrong.csv:5103: the rule has no"), "\(wrong)")
                #expect(try run("usage", "api", "--json").output == "{\"usage\":[]}\n")
                #expect(try run("key", "load", "api", cluster.folder.write("keys.csv", table)).code == 0)
                let export: String = try run("usage", "api").output
                let rows: [[Substring]] = export.split(separator: "\n").dropFirst().map {
                    $0.split(separator: ",", omittingEmptySubsequences: false)
                }
                #expect(rows.count == 5_101 && rows.filter { $0[0] != "k" + $0[5] }.map { $0[0] } == ["'=1+1"])
                let again = try run("key", "load", "api", cluster.folder.write("again.csv", export))
                #expect(again.code == 0, "\(again)")
                #expect(try run("usage", "api").output == export)

                let grants: [String] = try (0..<2).map { _ in
                    try run("key", "grant", "api", "=1+1", "5", "--lasting", "--id", "p").output
                }
                #expect(grants[0].contains("granted 5 credits") && grants[1].contains("nothing has changed"))
                #expect(
                    try run("key", "list", "api", "--plan", "pro").output.hasSuffix(
                        " 950 of 900 used per 30d; 5 credits\n"))
                #expect(try run("key", "set", "api", "=1+1", "--credits", "2").code == 0)
                #expect(try run("key", "list", "api", "--plan", "pro").output.hasSuffix("; 2 credits\n"))
                #expect(try run("key", "reset", "api", "=1+1").code == 0)
                #expect(try run("key", "history", "--top", "1").output.contains("in api: reset"))
                #expect(try run("usage", "api", "--key", "=1+1").output.contains(",950,0,900,"))
                let without: String = try cluster.folder.write("rules.yaml", "rules: [{name: api, quota: 100/720h}]")
                #expect(try run("rules", "apply", without, "--dry-run").output.contains("'pro' is stored for 1 key ("))
                #expect(try run("rules", "apply", without).errors.contains("'pro' is stored for 1 key ("))
            }
        }

        @Test func anExportWithSeveralPlansLoadsAgainAndAgain() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let limits: String =
                    #""quota":["100/720h","9000/48h"],"plans":{"free":{},"staff":{"unlimited":true},"#
                    + #""pro":{"quota":["900/720h","9000/48h"],"overage":"unlimited"}}"#
                try cluster.apply(#"{"rules":[{"name":"old",\#(limits)},{"name":"api",\#(limits)}]}"#)
                let desk = CommandDesk(cluster: cluster)
                for (plan, cost) in [("free", 60), ("staff", 5_000), ("pro", 1_000)] {
                    try desk.run("key plan old ann \(plan)")
                    let body: String = #"{"rule":"old","key":"ann","cost":\#(cost)}"#
                    let answer = try HTTPCall.send("POST /v1/acquire", port: cluster.nodes[0].httpPort, body: body)
                    try #require(answer.status == 200, "\(answer)")
                }
                try desk.run("key plan old ann free")
                func rows(_ rule: String) throws -> [String] {
                    try (desk.read("usage \(rule) --per 30d", as: CommandDesk.Listed.self).usage ?? []).map {
                        "\($0.plan ?? "") \($0.used) \($0.overage)"
                    }
                }
                #expect(try rows("old") == ["staff 5000 0", "pro 1000 160", "free 60 0"])
                try desk.run("key plan old ann pro")
                #expect(try rows("old") == ["staff 5000 0", "free 60 0", "pro 1000 160"])

                let refusal: String = try desk.run("usage old", code: 64)
                #expect(refusal.contains("--per 30d") && refusal.contains("--per all"), "\(refusal)")
                let file: String = try cluster.folder.write("export.csv", desk.run("usage old --per all"))
                for _ in 0..<2 {
                    #expect(try !desk.run("key load api \(file)").contains("skipped"))
                    #expect(try rows("api") == rows("old") && desk.status("ann").plan == "pro")
                }
            }
        }

        @Test func aLoadedRowKeepsTheOverageThatALaterRowHasCaused() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let limits: String =
                    #""quota":"1/720h","plans":{"pro":{"quota":"2000/720h","overage":"unlimited"},"#
                    + #""max":{"quota":"5000/720h","overage":"unlimited"}}"#
                try cluster.apply(#"{"rules":[{"name":"api",\#(limits)},{"name":"new",\#(limits)}]}"#)
                let desk = CommandDesk(cluster: cluster)
                for (key, plan, cost) in [
                    ("ann", "max", 3_000), ("ann", "pro", 500), ("ann", "max", 1),
                    ("bob", "pro", 1_000), ("bob", "max", 4_500), ("bob", "pro", 100),
                ] {
                    try desk.run("key plan api \(key) \(plan)")
                    try desk.spend(cost, of: key)
                }
                let file: String = try cluster.folder.write("export.csv", desk.run("usage api"))
                for _ in 0..<2 {
                    try desk.run("key load new \(file)")
                    let rows: [UsageRow] = try desk.read("usage new", as: CommandDesk.Listed.self).usage ?? []
                    #expect(
                        rows.map { "\($0.key) \($0.plan ?? "") \($0.used) \($0.overage)" }.sorted()
                            == ["ann max 3001 0", "ann pro 500 500", "bob max 4500 500", "bob pro 1100 100"])
                }
            }
        }

        @Test func aLoadedExportKeepsWhatHasPaidForItsRows() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let limits: String = #""quota":"1000/720h","overage":"unlimited""#
                try cluster.apply(#"{"rules":[{"name":"old",\#(limits)},{"name":"api",\#(limits)}]}"#)
                let desk = CommandDesk(cluster: cluster)
                try desk.run("key grant old ann 500 --lasting")
                try desk.run("key grant old bob 300")
                for key in ["ann", "bob"] {
                    let body: String = #"{"rule":"old","key":"\#(key)","cost":1500}"#
                    let answer = try HTTPCall.send("POST /v1/acquire", port: cluster.nodes[0].httpPort, body: body)
                    try #require(answer.status == 200, "\(answer)")
                }
                try desk.run("key load api " + cluster.folder.write("export.csv", desk.run("usage old")))
                let rows: [UsageRow] = try desk.read("usage api", as: CommandDesk.Listed.self).usage ?? []
                #expect(
                    rows.map { "\($0.key) \($0.used) \($0.fromCredits) \($0.overage)" }.sorted()
                        == ["ann 1500 500 0", "bob 1500 0 200"])
                let ann: KeyStatus = try desk.status("ann")
                #expect(ann.overage == 0 && ann.limits[0].fromCredits == 500 && ann.credits == 0)
            }
        }

        @Test func anIncompleteExportPrintsNoRows() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","quota":"9/1s"}]}"#)
                let desk = CommandDesk(cluster: cluster)
                try desk.spend(4, of: "ann")
                let words: [String] = ["usage", "api", "--since", "2020-01-01"] + desk.nodes
                try #require(
                    try eventually(within: 60, every: 0.3) { try Binary.run(program: Binary.path(), words).code != 0 })
                let failed: Binary.Result = try Binary.run(program: Binary.path(), words)
                #expect(failed.code == 1 && failed.output == "" && failed.errors.contains("--partial"), "\(failed)")
                let part: String = try desk.run("usage api --since 2020-01-01 --partial")
                #expect(part.hasPrefix(UsageRow.heading) && part.contains("may be missing"), "\(part)")
            }
        }

        @Test func overageAndCaps() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let plans: String = #"{"pro":{"quota":"100/720h","overage":500}}"#
                try cluster.apply(#"{"rules":[{"name":"api","quota":"10/720h","journal":"720h","plans":\#(plans)}]}"#)
                let desk = CommandDesk(cluster: cluster)
                try desk.run("key set api ann --cap 70")
                #expect(try desk.run("key plan api ann pro").contains("keeps its cap of 70 tokens"))
                try desk.spend(150, of: "ann")
                let shown: String = try desk.run("key show api ann")
                #expect(shown.contains("20 of 170 left") && shown.contains("50 of 70 used"), "\(shown)")
                #expect(
                    try desk.run("key list api --above 150%").hasSuffix("150 of 100 used per 30d; 50 overage; cap 70\n")
                )
                #expect(try desk.run("usage api").hasSuffix(",150,0,100,false,50\n"))
                #expect(try desk.run("journal").hasSuffix(",pro,50,0,100\n"))
                try desk.run("key set api ann --cap=-1", code: 64)
                #expect(try desk.read("key set api ann --cap none", as: KeyStatus.self).remaining == 450)
                let history: String = try desk.run("key history api ann")
                #expect(history.contains("cap 70 set") && history.contains("cap removed"), "\(history)")
            }
        }

        @Test func commandsSayWhatTheyHaveNotDone() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                func run(_ words: [String], code: Int32 = 0) throws -> Binary.Result {
                    let result: Binary.Result = try Binary.run(
                        program: Binary.path(), words + ["--http", "127.0.0.1:\(cluster.nodes[0].httpPort)"])
                    #expect(result.code == code, "\(result)")
                    return result
                }
                func errors(_ words: String..., code: Int32 = 0) throws -> String { try run(words, code: code).errors }
                let plans: String =
                    #"{"pro":{"quota":"9/month"},"even":{"quota":{"tokens":5,"per":"1h","sliding":true}}}"#
                try cluster.apply(
                    #"{"rules":[{"name":"a","quota":"5/month","plans":\#(plans)},{"name":"b","quota":"5/month"}]}"#)
                #expect(
                    try errors("key", "set", "a", "k", "--plan", "pro", "--used", "1").contains("'millrace key plan'"))
                #expect(try errors("key", "grant", "a", "taem1", "5", "--lasting").contains("check its spelling"))
                #expect(try errors("key", "grant", "a", "k", "5", "--lasting") == "")
                #expect(try errors("key", "plan", "a", "k", "Even") == "")
                #expect(try errors("key", "grant", "a", "k", "5", "--lasting").contains("spends no credits"))
                #expect(try errors("key", "show", "c", "k", code: 1).contains("'millrace rules list' lists"))

                // Few keys are looked at, and many are listed.
                for count in [2, 40] {
                    func file(_ day: Int) throws -> String {
                        let rows: String = (1...count).map { "\(count)k\($0),\(day),3\n" }.joined()
                        return try cluster.folder.write("days.csv", "key,startDay,used\n" + rows)
                    }
                    #expect(try errors("key", "load", "a", file(17)) == "")
                    let export: String = try run(["usage", "a", "--prefix", "\(count)k"]).output
                    let path: String = try cluster.folder.write("export.csv", export)
                    #expect(try !errors("key", "load", "a", path).contains("window"))
                    for text in [
                        try errors("key", "load", "b", path, "--dry-run"), try errors("key", "load", "b", path),
                    ] {
                        #expect(text.contains("as in the export") && text.contains("(\(count) such rows)"), "\(text)")
                    }
                    #expect(try errors("key", "load", "a", file(9), "--dry-run").contains("keeps its end"))
                    #expect(try errors("key", "load", "a", file(9)).contains("(\(count) such rows)"))
                }
            }
        }

        @Test func correctionsOfKeys() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                func send(_ line: String, _ body: String, id: String? = nil) throws -> HTTPAnswer {
                    try HTTPCall.send(
                        line, port: cluster.nodes[0].httpPort, headers: id.map { ["Idempotency-Key": $0] } ?? [:],
                        body: body)
                }
                try cluster.apply(#"{"rules":[{"name":"api","quota":["9/24h","20/720h"]}]}"#)
                // A repeated import forgets no later call.
                let keys: String = #"{"keys":{"j":{"credits":500},"k":{"used":{"24h":5}}}}"#
                for left in [3, 2] {
                    #expect(try send("PUT /v1/rules/api/keys", keys, id: "a").status == 200)
                    #expect(
                        try send("POST /v1/acquire", #"{"rule":"api","key":"k"}"#).json["remaining"] as? Int == left)
                }
                // Credits extend only the longest quota.
                let never: String = try send("POST /v1/acquire", #"{"rule":"api","key":"j","cost":10}"#).body
                #expect(never.contains("above the 9 tokens") && !never.contains("credits"), "\(never)")
            }
        }

        @Test("Pages from different nodes have each lasting key once, while others come and go")
        func paging() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                func store(_ plan: String, _ keys: [String]) throws {
                    let body: String =
                        #"{"keys":{\#(keys.map { #""\#($0)":{"plan":\#(plan)}"# }.joined(separator: ","))}}"#
                    try #require(
                        try HTTPCall.send("PUT /v1/rules/api/keys", port: cluster.nodes[0].httpPort, body: body).status
                            == 200)
                }
                try cluster.apply(rules)
                try store(#""pro""#, numberedKeys("lasting", 200))
                var (seen, next, round): ([String], String?, Int) = ([], "", 0)
                while let after = next {
                    round += 1
                    try store(round % 2 == 0 ? "null" : #""pro""#, numberedKeys("passing", 300))
                    let body: String = try cluster.nodes[round % 3].get("/v1/rules/api/keys?top=50&after=" + after).body
                    let page: KeyList = try JSONDecoder().decode(KeyList.self, from: Data(body.utf8))
                    seen += (page.keys ?? []).compactMap(\.key).filter { $0.hasPrefix("lasting") }
                    next = page.next
                }
                #expect(round > 3 && seen.sorted() == numberedKeys("lasting", 200).sorted())
            }
        }
    }
}
