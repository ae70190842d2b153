import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Which key and plan a node finds for a proxy's visitor, and what it tells those who help one.
    @Suite(.timeLimit(.minutes(5)))
    struct VisitorTests {
        private static let plans: String =
            #""plans":{"gold":{"unlimited":true,"addresses":["10.0.0.0/8","::1/10","2001:db8:5::10"]}}"#

        /// Runs `body` with a rule `r` that admits one request for each key.
        private func withRule(_ fields: String, _ arguments: String..., body: (ClusterHarness.Node) throws -> Void)
            throws
        {
            try ClusterHarness.run(nodes: 1, with: arguments) { cluster in
                try cluster.apply(#"{"rules":[{"name":"r","quota":"1/1d",\#(fields)}]}"#)
                try body(cluster.nodes[0])
            }
        }

        /// How many of two requests pass: 1 for a new key, 0 for a used one, and 2 without a limit.
        private func passed(_ node: ClusterHarness.Node, _ address: String, _ fields: [String: String] = [:]) throws
            -> Int
        {
            let headers: [String: String] = fields.merging(["X-Forwarded-For": address]) { $1 }
            return try (0..<2).count { _ in
                let status: Int = try HTTPCall.send("GET /v1/check/r", port: node.httpPort, headers: headers).status
                #expect(status == 200 || status == 429)
                return status == 200
            }
        }

        @Test func rangesMatchTheVisitorAndNotWhatItWrites() throws {
            try withRule(#""key":{"header":"K"},"planFrom":{"header":"P"},"# + Self.plans) { node throws in
                #expect(try passed(node, "203.0.113.9", ["K": "10.1.2.3"]) == 1)
                #expect(try passed(node, "203.0.113.9", ["K": "10.1.2.4", "P": "unknown"]) == 1)
                #expect(try passed(node, "10.1.2.3", ["K": "a"]) == 2)
                #expect(try passed(node, "10.1.2.3") == 2)
                #expect(try passed(node, "203.0.113.9", ["K": "b", "P": "Gold, gold"]) == 2)
                #expect(try node.client().ask("MR.ACQUIRE", "r", "10.1.2.3").integers?.first == 0)
                #expect(try passed(node, "203.0.113.9", ["K": "10.1.2.3"]) == 0)
            }
        }

        @Test func addressesOfAllKinds() throws {
            try withRule(Self.plans) { node throws in
                for (address, expected): (String, Int) in [
                    ("203.0.113.9", 1), ("::1", 2), ("2001:db8:5::10", 2), ("2001:db8:5::11", 1),
                    ("2001:db8:1:0:a:b:c:d:51234", 1), ("2001:db8:2:0:a:b:c:d:51235", 1), ("2001:db8:2::1", 0),
                    ("64:ff9b::c000:205", 1), ("64:ff9b::cb00:7106", 1), ("192.0.2.5", 0), ("64:ff9b:1::1", 1),
                    ("64:ff9b:1::2", 1), ("{client_ip}", 1),
                ] { #expect(try passed(node, address) == expected, "\(address)") }
                #expect(eventually(within: 10) { node.logText.contains("no valid address in X-Forwarded-For") })
            }
        }

        @Test func theProxyNamesTheAddressAndTheMethod() throws {
            let fields: String = #""key":{"addressFrom":"A","ipv6Prefix":56},"methods":["POST"],"# + Self.plans
            try withRule(fields) { node throws in
                for (address, expected): (String, Int) in [
                    ("192.0.2.1:1", 1), ("10.0.0.1, 192.0.2.1:2", 0), ("[2001:db8:0:100::1]:1", 1),
                    ("2001:db8:0:1ff::2", 0), ("2001:db8:0:200::1", 1), ("10.0.0.1", 2), ("nonsense", 1),
                ] { #expect(try passed(node, "203.0.113.9", ["A": address]) == expected, "\(address)") }
                for (method, expected) in [("GET", 2), ("post", 0), ("GET, POST", 0), ("", 0)] {
                    #expect(try passed(node, "203.0.113.9", ["X-Forwarded-Method": method]) == expected, "\(method)")
                }
            }
            try withRule(fields, "--trusted-proxies", "none") { node throws in
                #expect(try passed(node, "10.0.0.1", ["A": "192.0.2.1", "X-Forwarded-Method": "GET"]) == 2)
            }
        }

        @Test func theTerminalAndThePageWarnOfChangesThatDoNotHelp() throws {
            try withRule(#""blockFor":"1h","methods":["POST"]"#) { node throws in
                func key(_ words: String...) throws -> String {
                    let result = try Binary.run(
                        program: Binary.path(), ["key"] + words + ["--http", "127.0.0.1:\(node.httpPort)"])
                    #expect(result.code == 0, "\(result)")
                    return result.output + result.errors
                }
                for written in ["2001:db8:9::5", "2001:db8:9::/64"] {
                    #expect(try key("block", "r", written, "1h").contains("'2001:db8:9:0::/64' in r: blocked"))
                    #expect(try passed(node, "2001:db8:9::6") == 0)
                    let shown: String = try key("show", "r", written)
                    #expect(shown.contains("blocked") && shown.contains("the key '2001:db8:9:0::/64'"))
                    #expect(try !key("unblock", "r", written).contains("spelling"))
                    for name in [written, "2001:db8:9:0::/64"] {
                        #expect(try !key("show", "r", name).contains("blocked"))
                    }
                }
                #expect(try !key("block", "r", "2001:db8:9:0::/64", "1h").contains("warning"))
                #expect(try passed(node, "2001:db8:9::5") == 0)
                for command in ["show", "reset"] {
                    #expect(try key(command, "r", "typo").contains("misspelt, or no recent call has passed"))
                }
                #expect(try passed(node, "192.0.2.1") == 1)
                #expect(try key("unblock", "r", "192.0.2.1").contains("blocks it again"))
                #expect(try key("reset", "r", "192.0.2.1").contains("in r: reset"))
                #expect(try key("grant", "r", "typo", "5").contains("check its spelling"))
                #expect(try key("grant", "r", "2001:db8:9:0::/64", "5").contains("still blocked"))
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    try browser.wait(for: "only POST at proxies", in: "#rules")
                    try browser.type("192.0.2.2\n", into: "#follow-key")
                    try browser.wait(for: "Did you mean:192.0.2.1", in: "#followed-hint")
                    #expect(try passed(node, "192.0.2.2") == 1)
                    try browser.wait(for: "Blocked until", in: "#followed-alarm")
                    try browser.edit("Block: Unblock")
                    try browser.wait(for: "blocks it again", in: "#editor-about")
                    try browser.submit(expecting: "no longer blocked")
                    #expect(try passed(node, "192.0.2.2") == 0)
                    try browser.wait(for: "Blocked until", in: "#followed-alarm")
                    try browser.edit("Quota: Grant", ["tokens": "5"])
                    try browser.submit(expecting: "still blocked")
                    #expect(try browser.console() == [])
                }
            }
        }
    }
}
