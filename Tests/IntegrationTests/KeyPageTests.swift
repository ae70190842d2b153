import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The view of one key on the page, in a real browser.
    @Suite(.timeLimit(.minutes(5)))
    struct KeyPageTests {
        private static let rules: String = """
            {"rules":[{"name":"api","rate":"100/s","burst":100000,"quota":"1000/month","usageBy":"day",
                       "plans":{"starter":{"quota":"5000/month"},"pro":{"quota":"10000/month"}}},
                      {"name":"exports","quota":"20/day"},{"name":"llm","quota":"0/month"}]}
            """

        @Test("It leads with the quota, has the key's other rules and its past, and survives a reload")
        func view() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                try desk.send("PUT /v1/rules/api/keys/acme", #"{"plan":"pro","timeZone":"Asia/Tokyo"}"#, by: "<i>eve")
                try desk.send("POST /v1/rules/api/keys/acme/grant", #"{"tokens":700,"lasting":true}"#)
                try desk.send("POST /v1/rules/llm/keys/acme/grant", #"{"tokens":2500,"lasting":true}"#)
                try desk.spend(10_200, of: "acme")
                try desk.skip(days: 16)
                try desk.spend(8_500, of: "acme")
                try desk.spend(5, of: "acme", in: "exports")
                try desk.open("") { browser in
                    try browser.wait(for: "counted by the log\n2 plans\nChange\n\t", in: "#rules")
                    try browser.click("#rules summary")
                    try browser.wait(for: "pro: quota 10,000 per month", in: "#rules")
                    try browser.type("acm\n", into: "#follow-key")
                    try browser.wait(for: "Did you mean:acme", in: "#followed-hint")
                    try browser.type(" acme \n", into: "#follow-key")
                    for _ in 0..<2 {
                        try browser.wait(for: "8,500 of 10,000 used", in: "#followed-tokens")
                        try browser.wait(for: "85 %", in: "#followed-share")
                        try browser.wait(for: "2,000 left, 500 of them credits", in: "#follow-note")
                        try browser.wait(for: "on Aug 1, 2027, 00:00 GMT+9", in: "#follow-note")
                        try browser.wait(for: "exports\n25 % used\nllm\n2,500 left", in: "#key-head")
                        #expect(try browser.run("return location.hash") as? String == "#key=acme&rule=api")
                        try browser.reload()
                    }
                    try browser.wait(for: "Added 700 credits\nuser:billing · Jun 15, 2027, 21:0", in: "#changes")
                    try browser.wait(for: "Stored the plan pro\nuser:<i>eve", in: "#changes")
                    try expectPastUsage(in: browser)
                    try browser.expectAccessible()
                    try browser.click(#"#key-rules [href$=llm]"#)
                    try browser.wait(for: "2,500 credits left", in: "#followed-tokens")
                    #expect(try browser.console() == [])
                }
            }
        }

        private func expectPastUsage(in browser: Browser) throws {
            try browser.click("#usage-details summary")
            try browser.wait(for: "10,200\n200 credits", in: "#usage")
            let heights: String = """
                const bars = [...$('usage-chart').querySelectorAll('rect')].map(bar => bar.height.baseVal.value);
                return bars.map(height => Math.round(8500 * height / bars[0]));
                """
            // The newest window comes first. June has a part that credits have paid for.
            #expect(try browser.run(heights) as? [Int] == [8_500, 10_000, 200])
            try browser.click("#periods [value=day]")
            try browser.wait(for: "Jun 15, 2027, 00:00 GMT+9\nto Jun 16", in: "#usage")
            try browser.wait(for: "Jul 1, 2027, 00:00 GMT+9\nto Jul 2", in: "#usage")
        }

        @Test("A downgrade needs a second answer, now or later, and a plan can end or begin a new month")
        func plans() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                try desk.spend(900, of: "ann")
                try desk.open("#key=ann") { browser in
                    try browser.edit("Plan: Change", ["plan": "pro", "begins": "Now, with"])
                    try browser.submit(expecting: "its billing day is 15")
                    try browser.wait(for: "0 of 10,000 used", in: "#followed-tokens")
                    try browser.wait(for: "on Jul 15, 2027, 00:00 UTC", in: "#follow-note")
                    try desk.spend(6_000, of: "ann")
                    try browser.wait(for: "6,000 of", in: "#followed-tokens")

                    try browser.edit("Plan: Change", ["plan": "starter"])
                    try browser.expectAccessible()
                    try browser.doubleClick("#editor-submit")
                    try browser.wait(for: "It has used 6,000 already", in: "#editor-question")
                    try browser.click("#editor-cancel")
                    try browser.type("When", into: "#field-begins")
                    try browser.click("#editor-submit")
                    try browser.wait(for: "When the window ends: 100 per second", in: "#editor-question")
                    #expect(try desk.state(of: "ann")["until"] == nil)
                    try browser.submit(expecting: "it gets the plan starter")
                    try browser.wait(for: "pro\nuntil Jul 15, 2027, 00:00 UTC, then the plan starter", in: "#terms")

                    try browser.edit("Plan: Change")
                    try browser.wait(for: "This cancels the planned end on Jul 15", in: "#editor-fields")
                    try browser.submit(expecting: "The plan pro is stored")
                    #expect(try desk.state(of: "ann")["until"] == nil)

                    try browser.edit("Plan: Change", ["ends": "After", "days": "2", "next": "starter"])
                    try browser.click("#field-thenNewWindow")
                    try browser.click("#editor-submit")
                    try browser.wait(for: "When the plan ends", in: "#editor-question")
                    try browser.submit(expecting: "The plan pro is stored")
                    try browser.wait(for: "Made the plan end after 2 days, then the plan starter", in: "#changes")
                    try desk.skip(days: 3)
                    try browser.wait(for: "6,000 of 5,000 used", in: "#followed-tokens")
                    try browser.wait(for: "the quota per month is used up", in: "#followed-alarm")
                    #expect(try browser.console() == [])
                }
            }
        }

        @Test("Support staff change every term of a key with an odd name, and are asked before they reset or erase it")
        func terms() throws {
            let (key, path): (String, String) = ("<b>a/b?#%41&", "%3Cb%3Ea%2Fb%3F%23%2541%26")
            try SupportDesk.run(rules: Self.rules) { desk in
                try desk.spend(300, of: key)
                try desk.spend(5, of: key, in: "exports")
                try desk.open("#key=\(path)") { browser in
                    try browser.wait(for: key, in: "#followed-name")
                    try changeBalances(in: browser)
                    try browser.edit("Billing day: Change", ["day": "20"])
                    try browser.submit(expecting: "billing day is stored")
                    try browser.edit("Time zone: Change", ["zone": "Europe/Berlin"])
                    try browser.submit(expecting: "time zone is stored")
                    try browser.edit("Quota: Change", ["month": "50 000"])
                    try browser.submit(expecting: "own quota is stored")
                    try browser.edit("Block: Block", ["time": "2h"])
                    try browser.submit(expecting: "It is blocked")
                    try browser.wait(for: "Blocked until Jun 15, 2027, 16:0", in: "#followed-alarm")
                    let state: [String: Any] = try desk.state(of: path)
                    #expect(state["startDay"] as? Int == 20 && state["timeZone"] as? String == "Europe/Berlin")
                    #expect(state["quota"] as? [String] == ["50000/month"] && state["credits"] as? Int == 970)

                    try browser.click("#reset")
                    try browser.wait(for: "It has used 1,234", in: "#editor-about")
                    #expect(try desk.state(of: path)["blockedUntil"] is String)
                    try browser.submit(expecting: "Its usage is reset")
                    try browser.wait(for: "Reset the usage", in: "#changes")

                    try browser.click("#erase")
                    try browser.wait(for: "erase it there: exports", in: "#editor-about")
                    #expect(try desk.state(of: path)["credits"] as? Int == 970)
                    try browser.click("#editor-submit")
                    try browser.wait(for: "“\(key)” is erased from api", in: "#outcome")
                    try browser.wait(for: "5 of 20 used", in: "#followed-tokens")
                    #expect((try desk.node.get("/v1/rules/api/keys").json["keys"] as? [Any])?.count == 0)
                    #expect(try browser.console() == [])

                    try browser.edit("Block: Block", ["time": "ours?"])
                    try browser.click("#editor-submit")
                    try browser.wait(for: "That did not work", in: "#editor-result")
                }
            }
        }

        private func changeBalances(in browser: Browser) throws {
            try browser.edit("Quota: Grant", ["tokens": "1.000\n"])
            try browser.wait(for: "for the current window only", in: "#editor-about")
            try browser.wait(for: "write a whole number", in: "#editor-result")
            try browser.click("#editor-cancel")
            try browser.edit("Quota: Grant", ["tokens": "1,000"])
            try browser.submit(expecting: "Granted 1,000 tokens")
            try browser.edit("Usage: Refund", ["tokens": "500"])
            try browser.submit(expecting: "Refunded 300 tokens")
            try browser.edit("Usage: Set", ["month": "1,234"])
            try browser.submit(expecting: "usage is stored")
            try browser.wait(for: "1,234 of 2,000 used", in: "#followed-tokens")
            // The answer to the first click gets lost.
            _ = try browser.run(
                """
                const real = fetch;
                window.fetch = async (url, options) => {
                  const response = await real(url, options);
                  if (!url.startsWith('/v1/key/grant')) return response;
                  window.fetch = real;
                  throw new TypeError();
                };
                """)
            try browser.edit("Credits: Add", ["tokens": "1000\n"])
            try browser.wait(for: "Try again", in: "#editor-result")
            try browser.submit(expecting: "Added 1,000 credits")
            try browser.edit("Credits: Take back", ["tokens": "30"])
            try browser.submit(expecting: "It has 970 credits left")
        }

        @Test("It knows when a day begins in a zone, and which limits are lower")
        func calculations() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                try desk.open("") { browser in
                    // Chile skips the midnight of 5 September, and turns its clocks back at that of 4 April.
                    let days: String = """
                        return [['2027-07-01', 'UTC'], ['2027-07-01', 'UTC+05:30'], ['2027-03-28', 'Europe/Berlin'],
                          ['2027-09-05', 'America/Santiago'], ['2027-04-04', 'America/Santiago'],
                        ].map(([day, zone]) => startOfDay(day, zone));
                        """
                    let starts: [String] = [
                        "2027-07-01T00:00:00Z", "2027-06-30T18:30:00Z", "2027-03-27T23:00:00Z", "2027-09-05T04:00:00Z",
                        "2027-04-04T04:00:00Z",
                    ]
                    let found: Any = try browser.run(days)
                    #expect(found as? [String] == starts)
                    let comparisons: String = """
                        const limits = (quota, tokens) =>
                          ({...limitsUnder({}, null, quota), ...tokens && {rate: {tokens, per: '1s'}, burst: 10}});
                        return [
                          [limits(['9/month']), limits(['10/month'])], [limits(['9/month']), limits([])],
                          [limits(['10/day']), limits(['1000/month'])], [limits([], 5), limits([], 10)],
                          [limits(['10/month']), limits(['10/month'])], [limits([]), limits(['10/month'], 5)],
                          [limits(['1000/month']), limits(['10/day'])],
                        ].map(([after, before]) => isLower(after, before) ? 'lower' : 'not').join(' ');
                        """
                    let verdicts: Any = try browser.run(comparisons)
                    #expect(verdicts as? String == "lower lower lower lower not not not")
                }
            }
        }
    }
}
