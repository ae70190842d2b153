import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// One key's state on the page, in a real browser.
    @Suite(.timeLimit(.minutes(5)))
    struct KeyPageTests {
        @Test("Support staff see a key's limits, and store its plan, grant it tokens, block, reset and list it")
        func actions() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node: ClusterHarness.Node = cluster.nodes[0]
                let rule: String =
                    #"{"quota":{"tokens":5,"per":"1d"},"plans":{"pro":{"quota":{"tokens":1000,"per":"1d"}}}}"#
                #expect(try HTTPCall.send("PUT /v1/rules/api", port: node.httpPort, body: rule).status == 200)
                let (key, path): (String, String) = ("<b>a/b?#%41", "/v1/rules/api/keys/%3Cb%3Ea%2Fb%3F%23%2541")
                let request: String = #"{"rule":"api","key":"\#(key)","cost":2}"#
                #expect(try HTTPCall.send("POST /v1/acquire", port: node.httpPort, body: request).status == 200)
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    try browser.wait(for: "Plan pro: quota 1,000 per day", in: "#rules")
                    try browser.type(key + "\n", into: "#follow-key")
                    try browser.wait(for: "3 of 5 tokens left", in: "#followed-tokens")
                    try browser.wait(for: key, in: "#followed-name")
                    try browser.wait(for: "5 per day", in: "#limits")
                    try browser.type("\n", into: "#key-actions summary")
                    try browser.type("pro\t\n", into: "#plan-name")
                    try browser.wait(for: "is stored", in: "#key-result")
                    try browser.wait(for: "Plan pro, stored for this key", in: "#followed-plan")
                    try browser.type("500\n", into: "#grant-tokens")
                    try browser.wait(for: "Granted 500", in: "#key-result")
                    try browser.wait(for: "1,498 of 1,500 tokens left", in: "#followed-tokens")
                    try browser.type("\n", into: "#block-for")
                    try browser.wait(for: "It is blocked", in: "#key-result")
                    try browser.wait(for: "Blocked until", in: "#followed-tokens")
                    #expect(try node.get(path).json["blockedUntil"] is String)
                    try browser.type("\n", into: "#reset")
                    try browser.wait(for: "“\(key)”? It has used 2 of 1,500", in: "#reset-question")
                    #expect(try node.get(path).json["blockedUntil"] is String)
                    try browser.type("\n", into: "#reset-yes")
                    try browser.wait(for: "is forgotten", in: "#key-result")
                    try browser.wait(for: "1,000 of 1,000 tokens left", in: "#followed-tokens")
                    try listAndExport(browser, at: node)
                    #expect(try browser.console() == [])
                    try browser.type("ours?\n", into: "#block-for")
                    try browser.wait(for: "That did not work", in: "#key-result")
                }
            }
        }

        private func listAndExport(_ browser: Browser, at node: ClusterHarness.Node) throws {
            let others: String = (0..<60).map { #""k\#($0)":{"used":1}"# }.joined(separator: ",")
            let keys: String = #"{"keys":{"=eve":{"used":4,"blockFor":"1h"},\#(others)}}"#
            #expect(try HTTPCall.send("PUT /v1/rules/api/keys", port: node.httpPort, body: keys).status == 200)
            func list(_ choice: String, prefix: String = "") throws {
                _ = try browser.run("$('find-only').value = '\(choice)'; $('find-prefix').value = ''")
                try browser.type(prefix + "\n", into: "#find-prefix")
            }
            try browser.type("\n", into: "#find-details summary")
            try list("", prefix: "k")
            try browser.wait(for: "50 keys so far", in: "#find-result")
            try browser.type("\n", into: "#find-more")
            try browser.wait(for: "60 keys.", in: "#find-result")
            for (choice, key) in [("plan=pro", "<b>a/b"), ("blocked=true", "=eve")] {
                try list(choice)
                try browser.wait(for: key, in: "#found")
                try browser.wait(for: "1 key.", in: "#find-result")
            }
            try browser.type("\n", into: "#found button")
            try browser.wait(for: "Blocked until", in: "#followed-tokens")
            // The answer to the first click gets lost.
            _ = try browser.run(
                """
                const real = fetch;
                window.fetch = async (url, options) => {
                  const response = await real(url, options);
                  if (!url.endsWith('/grant')) return response;
                  window.fetch = real;
                  throw new TypeError();
                };
                """)
            for result in ["Try again", "Added 500 credits"] {
                try browser.type("\n", into: "#add-credits")
                try browser.wait(for: result, in: "#key-result")
            }
            try browser.wait(for: "500 credits left", in: "#followed-terms")
            try browser.wait(for: "500 credits left", in: "#found")
            try browser.type("\n", into: "#download")
            let table: String = browser.download("usage-api-current.csv")
            #expect(table == "\u{FEFF}" + (try node.get("/v1/rules/api/usage?format=csv").body))
            #expect(table.contains("\n'=eve,,1d,"))
        }
    }
}
