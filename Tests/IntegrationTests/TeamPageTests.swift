import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The page of a cluster that many teams share, in a real browser.
    @Suite(.timeLimit(.minutes(5)))
    struct TeamPageTests {
        @Test("Among 1,000 rules, a search opens the rule that has just refused, and shows who holds slots")
        func manyRules() throws {
            let rules: String = KeySearchTests.rules(999, and: #"{"name":"render","concurrency":1,"lease":"10m"}"#)
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(rules)
                let node: ClusterHarness.Node = cluster.nodes[0]
                let slot: String = #"{"rule":"render","key":"ann","client":"<b>web</b>"}"#
                #expect(try HTTPCall.send("POST /v1/slots", port: node.httpPort, body: slot).status == 200)
                _ = try node.client().ask(all: Array(repeating: ["MR.ACQUIRE", "r1998", "ann"], count: 50))
                _ = try HTTPCall.send("GET /v1/check/r1500", port: node.httpPort, headers: ["X-Forwarded-For": "::7"])
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    try browser.wait(for: "r1000", in: "#rules")
                    try browser.type("ann\n", into: "#follow-key")
                    try browser.wait(for: "r1998\nrefused: over its rate", in: "#key-rules [aria-current]")
                    try browser.wait(for: "48 requests refused since", in: "#refusal-count")
                    try browser.click("#key-rules a:last-child")
                    try browser.wait(for: "1 of 1 held", in: "#slots-held")
                    try browser.wait(for: "<b>web</b>", in: "#parties")
                    try browser.expectAccessible()
                    try browser.type("::7\n", into: "#follow-key")
                    try browser.wait(for: "::/64", in: "#followed-name")
                    try browser.wait(for: "r1500", in: "#key-rules [aria-current]")
                    #expect(try browser.console() == [])
                }
            }
        }

        @Test("A team watches, tries, changes and rolls back its rules, and sees nothing of another team")
        func team() throws {
            let folder = try TemporaryFolder()
            let team = try TokenTests.newToken("search", "read:search-", "rules:search-", "keys:search-")
            let admin = try TokenTests.newToken("admin", "admin")
            let arguments: [String] = ["--tokens", try folder.write("tokens", team.line + admin.line)]
            try ClusterHarness.run(nodes: 1, with: arguments, prepare: { $0.token = admin.secret }) { cluster in
                let port: Int = cluster.nodes[0].httpPort
                func send(_ line: String, _ body: String) throws -> Int {
                    try HTTPCall.send(
                        line, port: port, headers: ["Authorization": "Bearer \(admin.secret)"], body: body
                    )
                    .status
                }
                let rules: String = #"{"rules":[{"name":"search-api","rate":"5/1h"},{"name":"pay-api","rate":"1/1h"}]}"#
                try #require(try send("PUT /v1/rules", rules) == 200)
                func ask() throws {
                    for (rule, key) in [("search-api", "ann"), ("pay-api", "ann"), ("pay-api", "payer")] {
                        _ = try send("POST /v1/acquire", #"{"rule":"\#(rule)","key":"\#(key)"}"#)
                    }
                }
                try Browser.open("http://127.0.0.1:\(port)/") { browser in
                    func expectNoOtherTeam() throws {
                        let text: String = try #require(try browser.run("return $('views').textContent") as? String)
                        #expect(!text.contains("pay-api") && !text.contains("payer"), "\(text)")
                    }
                    try browser.wait(for: "needs a token", in: "#login")
                    try browser.type(team.secret + "\n", into: "#token")
                    try browser.wait(for: "“search-”", in: "#team")
                    try browser.wait(for: "ann\nsearch-api", in: "#keys", meanwhile: ask)
                    try browser.wait(for: "/s", in: "#requests")
                    try expectNoOtherTeam()

                    try browser.click("#trial-details summary")
                    try browser.type("2\n", into: "#trial-tokens")
                    try browser.wait(for: "↳ search-api-trial", in: "#rules")
                    try browser.click("#end-trial")
                    try browser.wait(for: "is deleted", in: "#trial-result")

                    try browser.click(#"[aria-label="Change search-api"]"#)
                    try browser.expectAccessible()
                    _ = try browser.run("$('rule-text').value = $('rule-text').value.replaceAll('5', 'x')")
                    try browser.click("#rule-submit")
                    try browser.wait(for: "That did not work", in: "#rule-result")
                    #expect(try browser.console().count == 1)
                    _ = try browser.run("$('rule-text').value = $('rule-text').value.replaceAll(/\\bx\\b/g, '7')")
                    try browser.click("#rule-submit")
                    try browser.wait(for: "5 per hour → 7 per hour\nsearch ·", in: "#rule-changes li")
                    try browser.click("#rule-changes button")
                    try browser.click("#rule-submit")
                    try browser.wait(for: "7 per hour → 5 per hour", in: "#rule-changes li")
                    try browser.expectAccessible()

                    try browser.type("ann\n", into: "#follow-key")
                    try browser.wait(for: "search-api", in: "#key-rules [aria-current]")
                    try browser.type("payer\n", into: "#follow-key")
                    try browser.wait(for: "Check its spelling", in: "#followed-hint")
                    _ = try browser.run("location.hash = 'key=ann'")
                    try browser.wait(for: "ann", in: "#followed-name")
                    try expectNoOtherTeam()
                    #expect(try browser.console() == [])

                    // The rule has calls, so the page asks again before it deletes it.
                    try browser.click("#to-cluster")
                    try browser.wait(for: "Show more", in: "#more-rule-changes")
                    try browser.click("#more-rule-changes")
                    try browser.click("#rule-changes li:last-child button")
                    try browser.click("#rule-submit")
                    try browser.wait(for: "Do it anyway", in: "#rule-submit")
                    try browser.click("#rule-submit")
                    try browser.wait(for: "search-api is deleted", in: "#outcome")
                }
            }
        }
    }
}
