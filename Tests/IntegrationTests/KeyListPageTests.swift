import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The list of a rule's keys on the page, in a real browser.
    @Suite(.timeLimit(.minutes(5)))
    struct KeyListPageTests {
        private static let rules: String =
            #"{"rules":[{"name":"api","quota":"2000/month","plans":{"pro":{"quota":"100000/month"}}}]}"#

        private func expectList(_ keys: [String], of extent: String, in browser: Browser) throws {
            try browser.wait(for: extent, in: "#find-result")
            let names: String = "return [...document.querySelectorAll('#found a')].slice(0, 3).map(a => a.textContent)"
            #expect(try browser.run(names) as? [String] == keys)
        }

        @Test("It sorts all keys of the rule, and not only one page of them, has a link, and saves their usage")
        func list() throws {
            try SupportDesk.run(rules: Self.rules) { desk in
                let others: String = (1...1_200).map { #""k\#($0)":{"used":\#($0)}"# }.joined(separator: ",")
                try desk.send(
                    "PUT /v1/rules/api/keys",
                    #"{"keys":{"=eve":{"used":1700,"blockFor":"1h"},"<b>z":{"plan":"pro","used":9000},\#(others)}}"#)
                try desk.open("#list") { browser in
                    try expectList(["<b>z", "=eve", "k1200"], of: "The first 50 of 1,000 keys or more.", in: browser)
                    try browser.expectAccessible()
                    try browser.type("Share\t", into: "#find-sort")
                    try expectList(["=eve", "k1200", "k1180"], of: "The first 50", in: browser)
                    try browser.type("Name\t", into: "#find-sort")
                    try expectList(["<b>z", "=eve", "k1"], of: "The first 50", in: browser)
                    try browser.type("k1\n", into: "#find-prefix")
                    try browser.reload()
                    try expectList(["k1", "k10", "k11"], of: "The first 50 of 312 keys.", in: browser)
                    try browser.click("#find-more")
                    try browser.wait(for: "The first 100 of 312 keys.", in: "#find-result")
                    for (choice, key) in [("Plan pro", "<b>z"), ("At 80", "=eve"), ("Blocked", "=eve")] {
                        try browser.click("#to-list")
                        try browser.wait(for: "1,000 keys or more", in: "#find-result")
                        try browser.type(choice + "\t", into: "#find-only")
                        try expectList([key], of: "1 key.", in: browser)
                    }

                    try browser.click("#export-details summary")
                    try browser.click("#download")
                    let table: String = browser.download("usage-api-current.csv")
                    #expect(
                        table == "\u{FEFF}"
                            + (try desk.node.get("/v1/rules/api/usage?format=spreadsheet&top=5000").body))
                    #expect(table.contains("\n'=eve,,month,"))
                    try browser.type("Since", into: "#export-window")
                    _ = try browser.run("$('export-since').value = '2026-01-01'")
                    try browser.click("#download")
                    #expect(browser.download("usage-api-since-2026-01-01.csv") == table)
                    try browser.wait(for: "usage-api-since-2026-01-01.csv", in: "#export-result")
                    // The cluster is younger than that date, so it has lost nothing.
                    let result = try #require(try browser.run("return $('export-result').innerText") as? String)
                    #expect(!result.contains("may be missing"))

                    try browser.click("#found a")
                    try browser.wait(for: "Blocked until", in: "#followed-alarm")
                    #expect(try browser.console() == [])
                }
            }
        }
    }
}
