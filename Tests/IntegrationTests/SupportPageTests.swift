import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What support staff do on the page for a customer with several rules, in a real browser.
    @Suite(.timeLimit(.minutes(5)))
    struct SupportPageTests {
        private static let rules: String = """
            {"rules":[{"name":"api","quota":"10/month","plans":{"free":{"quota":"10/month"},"pro":{"quota":"99/month"}}},
                      {"name":"exports","quota":"2/day","plans":{"free":{"quota":"2/day"},"pro":{"quota":"50/day"}}},
                      {"name":"llm","quota":"0/month","plans":{"free":{"quota":"9/month"},"pro":{"quota":"70/month"}}},
                      {"name":"bulk","rate":"1000000/s"}]}
            """

        @Test("A typed credential is in no URL, and the link has its fingerprint")
        func credential() throws {
            try SupportDesk.run(rules: #"{"rules":[{"name":"api","quota":"10/month","key":{"secret":true}}]}"#) {
                desk in
                try desk.spend(7, of: "sk_live_1")
                try desk.open("#list=api") { browser in
                    try browser.wait(for: "1 key", in: "#find-result")
                    _ = try browser.run(
                        """
                        window.seen = [];
                        const send = fetch, note = () => seen.push(location.href, document.title);
                        window.fetch = (url, options) => (note(), seen.push(url), send(url, options));
                        """)
                    try browser.type("sk_live_1\n", into: "#find-prefix")
                    try browser.wait(for: "No such key", in: "#find-result")
                    try browser.type("sk_live_1\n", into: "#follow-key")
                    try browser.wait(for: "7 of 10 used", in: "#followed-tokens")
                    try browser.click("#reset")
                    try browser.submit(expecting: "Its usage is reset")
                    let seen: [String] = try #require(try browser.run("return seen") as? [String])
                    #expect(seen.contains("/v1/key/reset?rule=api") && !seen.contains { $0.contains("sk_") }, "\(seen)")
                    try browser.reload()
                    try browser.wait(for: "sha256:992621cb15795f3e17e7e637aad64ef2", in: "#followed-name")
                    #expect(try browser.console() == [])
                }
            }
        }

        @Test("A search opens the rule that refuses the key, and an upgrade offers its other rules")
        func upgrade() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                let rules: [String] = ["api", "exports", "llm"]
                for rule in rules { try desk.send("PUT /v1/rules/\(rule)/keys/acme", #"{"plan":"free"}"#) }
                try desk.spend(2, of: "acme", in: "exports")
                try desk.spend(7, of: #"CORP\\xdeploy"#)
                try desk.open("#key=acme") { browser in
                    try browser.wait(for: "exports\nfree · refused: quota used up", in: ".refuses[aria-current]")
                    try browser.wait(for: "the quota per day is used up", in: "#followed-alarm")
                    try browser.expectAccessible()

                    try browser.edit("Plan: Change", ["plan": "pro", "ends": "When", "next": "free"])
                    try browser.click("#field-also-llm")
                    try browser.expectAccessible()
                    try browser.click("#editor-submit")
                    try browser.wait(for: "This is a downgrade in api", in: "#editor-question")
                    try browser.submit(expecting: "The same holds in api. It still has the plan free in llm.")
                    let states: [[String: Any]] = try rules.map { try desk.state(of: "acme", in: $0) }
                    #expect(states.map { $0["plan"] as? String } == ["pro", "pro", "free"])
                    let end: String = "2027-06-16T00:00:00Z"
                    #expect(states.map { $0["until"] as? String } == [end, end, nil])

                    try browser.type(#"CORP\xdeploy"# + "\n", into: "#follow-key")
                    try browser.wait(for: #"Did you mean:CORP\x5cxdeploy"#, in: "#followed-hint")
                    try browser.click("#similar a")
                    try browser.wait(for: "7 of 10 used", in: "#followed-tokens")
                    try browser.edit("Usage: Refund", ["tokens": "5"])
                    try browser.submit(expecting: "Refunded 5 tokens")
                    #expect(try desk.state(of: "CORP%5Cxdeploy")["remaining"] as? Int == 8)
                    #expect(try browser.console() == [])
                }
            }
        }

        @Test("It shows the last refusals, and erases a customer from several rules")
        func refusals() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                let rules: [String] = ["api", "exports", "llm"]
                for rule in rules { try desk.send("PUT /v1/rules/\(rule)/keys/acme", #"{"plan":"free"}"#) }
                try desk.spend(2, of: "acme", in: "exports")
                let call: String = #"{"rule":"exports","key":"acme","cost":2}"#
                #expect(try HTTPCall.send("POST /v1/acquire", port: desk.node.httpPort, body: call).status == 429)
                try desk.open("#key=acme") { browser in
                    try browser.wait(for: "A request for 2 tokens, refused by its quota per day", in: "#refusals")
                    try browser.expectAccessible()
                    for button in ["#erase", "#field-also-api", "#editor-submit"] { try browser.click(button) }
                    try browser.wait(for: "is erased from exports, api", in: "#outcome")
                    #expect(
                        try rules.map { try desk.state(of: "acme", in: $0)["plan"] as? String } == [nil, nil, "free"])
                    #expect(try browser.console() == [])
                }
            }
        }

        @Test("It shows reserved tokens and the journal's backlog, and lets a trial end into a new window")
        func trial() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                try desk.open("") { browser in
                    try browser.wait(for: "Node 1", in: "#members")
                    #expect(try browser.run("return $('journal').hidden") as? Bool == true)
                    let rule: String = #"{"quota":"99/month","journal":"month","plans":{"trial":{}}}"#
                    try desk.send("PUT /v1/rules/chat", rule)
                    try desk.send("POST /v1/reserve", #"{"rule":"chat","key":"ann","cost":30,"ttlMs":3600000}"#)
                    try browser.wait(for: "it has 2 lines, and no reader", in: "#journal")
                    try desk.send("PUT /v1/journal/readers/default", "")
                    try browser.wait(for: "the reader default is 2 lines and", in: "#journal")
                    let next = try desk.node.get("/v1/journal").json["next"] as? String
                    try desk.send("POST /v1/journal/acknowledge", #"{"through":"\#(next ?? "")"}"#)
                    try browser.wait(for: "no line waits", in: "#journal")

                    try browser.type("ann\n", into: "#follow-key")
                    try browser.wait(for: "30 of the used tokens only reserved", in: "#follow-note")
                    try browser.edit("Plan: Change", ["plan": "trial", "ends": "After", "next": "No"])
                    try browser.expectAccessible()
                    try browser.submit(expecting: "The plan trial is stored")
                    #expect(try desk.state(of: "ann", in: "chat")["thenNewWindow"] as? Bool == true)
                    for part in ["#terms", "#changes"] {
                        try browser.wait(for: "then no stored plan in a new window", in: part)
                    }
                    #expect(try browser.console() == [])
                }
            }
        }

        @Test("It shows overage by the included amount and a row for each plan, and sets a cap")
        func overage() throws {
            let rules: String = """
                {"rules":[{"name":"api","quota":"100/month","usageBy":"day",
                           "plans":{"pro":{"quota":"1000/month","overage":"unlimited"}}}]}
                """
            try SupportDesk.run(rules: rules) { desk in
                try desk.spend(60, of: "ann")
                try desk.send("PUT /v1/rules/api/keys/ann", #"{"plan":"pro"}"#)
                try desk.spend(1_440, of: "ann")
                try desk.open("#key=ann") { browser in
                    try browser.wait(for: "1,500 of 1,000 used", in: "#followed-tokens")
                    try browser.wait(for: "150 %", in: "#followed-share")
                    try browser.wait(for: "· 500 overage used", in: "#follow-note")
                    #expect(try browser.run("return $('followed-alarm').textContent") as? String == "")
                    try browser.click("#usage-details summary")
                    try browser.wait(for: "1,440\n500 overage", in: "#usage")
                    let counts: String =
                        "return [$('usage').rows.length, $('usage-chart').querySelectorAll('rect').length]"
                    // The window has one bar, with the overage on top.
                    #expect(try browser.run(counts) as? [Int] == [2, 2])
                    try browser.expectAccessible()

                    try browser.edit("Overage cap: Change", ["cap": "500"])
                    try browser.submit(expecting: "The cap is stored")
                    try browser.wait(for: "its overage is used up", in: "#followed-alarm")
                    try browser.wait(for: "1,500 of 1,000 used", in: "#followed-tokens")
                    try browser.wait(for: "Capped its overage at 500", in: "#changes")
                    #expect(try desk.state(of: "ann")["cap"] as? Int == 500)

                    try browser.click("#to-list")
                    try browser.wait(for: "500 overage", in: "#found")
                    try browser.click("#export-details summary")
                    try browser.click("#download")
                    let table: String = browser.download("usage-api-current.csv")
                    #expect(table.contains("\nann,pro,month,") && !table.contains(",day,"))
                    #expect(try browser.console() == [])
                }
            }
        }

        @Test("A refused key can be seen among forty busier ones, and its view says why it is refused")
        func refusedKeys() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                try desk.send("POST /v1/rules/llm/keys/bob/grant", #"{"tokens":8,"lasting":true}"#)
                try desk.spend(1, of: "bob")
                let client = try desk.node.client()
                func ask() throws {
                    for key in 0..<40 { _ = try client.ask("MR.ACQUIRE", "bulk", "busy\(key)", "1000") }
                    _ = try client.ask("MR.ACQUIRE", "llm", "bob", "100")
                }
                try desk.open("") { browser in
                    try browser.wait(for: "busy", in: "#keys", meanwhile: ask)
                    try browser.click("#key-kinds [value=refused]")
                    try browser.wait(for: "bob\nllm", in: "#keys tr:only-child", meanwhile: ask)
                    _ = try browser.run("location.hash = 'key=bob&rule=llm'")
                    try browser.wait(for: "cost more than the 8 tokens", in: "#followed-alarm", meanwhile: ask)
                }
            }
        }

        @Test("The page offers only the changes that the access token allows")
        func scopes() throws {
            let folder = try TemporaryFolder()
            let support = try TokenTests.newToken("support", "read", "keys:ap")
            let admin = try TokenTests.newToken("admin", "admin")
            let arguments: [String] = ["--tokens", try folder.write("tokens", support.line + admin.line)]
            try ClusterHarness.run(nodes: 1, with: arguments, prepare: { $0.token = admin.secret }) { cluster in
                let port: Int = cluster.nodes[0].httpPort
                let applied = try HTTPCall.send(
                    "PUT /v1/rules", port: port, headers: ["Authorization": "Bearer \(admin.secret)"], body: Self.rules)
                try #require(applied.status == 200, "\(applied)")
                try Browser.open("http://127.0.0.1:\(port)/#key=ann&rule=api") { browser in
                    try browser.wait(for: "needs a token", in: "#login")
                    try browser.type(support.secret + "\n", into: "#token")
                    try browser.edit("Plan: Change", ["plan": "pro"])
                    #expect(try browser.run("return $('editor').innerText.includes('Also in')") as? Bool == false)
                    try browser.submit(expecting: "The plan pro is stored")

                    _ = try browser.run("location.hash = 'key=ann&rule=llm'")
                    try browser.wait(for: "needs the scope “keys:llm”", in: "#read-only")
                    let buttons: String = """
                        return [...$('followed').querySelectorAll('button.small')].some(b => b.checkVisibility())
                        """
                    #expect(try browser.run(buttons) as? Bool == false)
                    try browser.click("#other-token")
                    try browser.edit("Credits: Add", ["tokens": "5"])
                    try browser.type(admin.secret, into: "#key-token")
                    try browser.submit(expecting: "Added 5 credits")
                }
            }
        }
    }
}
