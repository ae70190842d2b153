import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// nginx, Caddy, Traefik and Envoy's `ext_authz` limit their visitors with the configurations of the guides.
    @Suite(.timeLimit(.minutes(5)))
    struct ReverseProxyTests {
        /// Answers with the path and the header fields that it has got.
        static let app = """
            import sys
            from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

            class App(BaseHTTPRequestHandler):
                def do_GET(self):
                    self.rfile.read(int(self.headers.get("Content-Length", 0)))
                    body = f"app {self.path} ".encode() + self.headers.as_bytes()
                    self.send_response(404 if self.path == "/missing" else 200)
                    self.send_header("Content-Length", len(body))
                    self.end_headers()
                    self.wfile.write(body)

                do_POST = do_GET

            ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), App).serve_forever()
            """

        @Test("Visitors are limited by address and by a header field, whatever they send, and after a node is lost")
        func limits() throws {
            let (folder, port) = (try TemporaryFolder(), try FreePorts.take(1)[0])
            let app = try ChildProcess(
                Tool.path("python3"), ["-c", Self.app, "\(port)"], output: "/dev/null", errors: "/dev/null")
            defer { app.destroy() }
            let (admin, web) = (try TokenTests.newToken("admin", "admin"), try TokenTests.newToken("web", "decide"))
            let tokens = try folder.write("tokens", admin.line + web.line)
            // The visitors have other loopback addresses, and must not pass for proxies.
            let arguments: [String] = ["--tokens", tokens, "--trusted-proxies", "127.0.0.1"]
            try ClusterHarness.run(nodes: 3, with: arguments, prepare: { $0.token = admin.secret }) { cluster in
                try setKey(#""address""#, in: cluster)
                let proxies = try ReverseProxy.Kind.allCases.map {
                    try ReverseProxy(
                        $0, nodes: cluster.nodes.map { ($0.host, $0.httpPort) }, token: web.secret, app: port)
                }
                for proxy in proxies {
                    let isUp = eventually(within: 60) { (try? proxy.ask(from: visitor(9, proxy)))?.status == 200 }
                    try #require(isUp, "\(proxy.log)")
                    try limitsByAddress(proxy, token: web.secret)
                    try refusesOddRequests(proxy)
                }
                try setKey(#"{"header":"X-Api-Key"}"#, in: cluster)
                for proxy in proxies { try limitsByHeader(proxy) }

                cluster.kill(cluster.nodes[0])
                try cluster.waitUntilWhole()
                for proxy in proxies {
                    // Each proxy would choose the lost node for one of these.
                    for _ in 0..<4 { #expect(try status(proxy, key: "a") == 429, "\(proxy)\n\(proxy.log)") }
                    #expect(try status(proxy, key: "new") == 200, "\(proxy)")
                }

                for node in cluster.nodes { cluster.kill(node) }
                for proxy in proxies {
                    let status = try status(proxy, key: "a")
                    #expect(proxy.kind == .lenientEnvoy ? status == 200 : (500...504).contains(status), "\(proxy)")
                }
            }
        }

        @Test(
            "A meter bills the requests that nginx has served, through redirects, a paused node and a killed one",
            arguments: ["", #","rate":"100/s","onLimit":{"delay":"1s"}"#])
        func bills(more: String) throws {
            let port: Int = try FreePorts.take(1)[0]
            let app = try ChildProcess(
                Tool.path("python3"), ["-c", Self.app, "\(port)"], output: "/dev/null", errors: "/dev/null")
            defer { app.destroy() }
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"web","quota":"1000/month"\#(more)}]}"#)
                let proxy = try ReverseProxy(
                    .nginx, nodes: cluster.nodes.map { ($0.host, $0.httpPort) }, token: "none", app: port,
                    keepsTimeouts: true)
                let isUp = eventually(within: 60) { (try? proxy.ask(from: visitor(9, proxy)))?.status == 200 }
                try #require(isUp, "\(proxy.log)")
                var served: Int = try visit(proxy)

                // nginx gives up on the paused node, which finds that check in its socket when it wakes.
                let paused = try cluster.leader()
                cluster.freeze(paused)
                try cluster.waitUntilWhole()
                served += try visit(proxy)
                cluster.thaw(paused)
                pause(seconds: 1)
                try cluster.waitUntilWhole()
                served += try visit(proxy)

                cluster.kill(try cluster.leader())
                try cluster.waitUntilWhole()
                served += try visit(proxy)

                let usage: HTTPAnswer = try cluster.leader().get("/v1/rules/web/keys/\(visitor(1, proxy))/usage")
                let rows: [[String: Any]] = usage.json["usage"] as? [[String: Any]] ?? []
                let billed: Int = rows.compactMap { $0["used"] as? Int }.reduce(0, +)
                #expect(served == 12 && billed == served, "\(usage.body)\n\(proxy.log)")
            }
        }

        @Test("Behind each proxy, a chain limits the address before the key, and bills only what has passed")
        func chains() throws {
            let port: Int = try FreePorts.take(1)[0]
            let app = try ChildProcess(
                Tool.path("python3"), ["-c", Self.app, "\(port)"], output: "/dev/null", errors: "/dev/null")
            defer { app.destroy() }
            try ClusterHarness.run(nodes: 3, with: ["--trusted-proxies", "127.0.0.1"]) { cluster in
                let paid: String = #"{"name":"by-key","quota":"100/month","key":{"header":"X-Api-Key"}}"#
                try cluster.apply(#"{"rules":[{"name":"by-address","rate":"3/1d"},\#(paid)]}"#)
                for kind in ReverseProxy.Kind.allCases {
                    let proxy = try ReverseProxy(
                        kind, nodes: cluster.nodes.map { ($0.host, $0.httpPort) }, token: "none", app: port,
                        rules: "by-address,by-key")
                    let isUp = eventually(within: 60) { (try? status(proxy, key: "up", from: 9)) == 200 }
                    try #require(isUp, "\(proxy.log)")
                    let statuses: [Int] = try ["a", "b", "c", "d", "a"].map { try status(proxy, key: $0) }
                    #expect(statuses == [200, 200, 200, 429, 429], "\(proxy)\n\(proxy.log)")
                    let state: HTTPAnswer = try HTTPCall.send(
                        "GET /v1/key?rule=by-key", port: cluster.nodes[0].httpPort,
                        headers: ["Millrace-Key": "\(proxy)-a"])
                    #expect(state.json["remaining"] as? Int == 99, "\(proxy): \(state.body)")
                }
            }
        }

        /// Sends a plain request, one that nginx redirects, and one with a visitor's own id, which is always the same.
        /// Returns how many the application has served.
        private func visit(_ proxy: ReverseProxy) throws -> Int {
            let requests: [(path: String, options: [String])] = [
                ("/", []), ("/moved", []), ("/", fields("Millrace-Call: mine")),
            ]
            let answers: [HTTPAnswer] = try requests.map { try proxy.ask(from: visitor(1, proxy), $0.path, $0.options) }
            return answers.count(where: { $0.status == 200 && $0.body.hasPrefix("app ") })
        }

        private func setKey(_ source: String, in cluster: ClusterHarness) throws {
            let answer = try HTTPCall.send(
                "PUT /v1/rules/web", port: cluster.nodes[0].httpPort,
                headers: ["Authorization": "Bearer \(cluster.nodes[0].token ?? "")"],
                body: #"{"rate":{"tokens":3,"per":"1d"},"key":\#(source)}"#)
            try #require(answer.status == 200, "\(answer)")
            // This call waits for all changes so far.
            for node in cluster.nodes { _ = try node.get("/v1/rules") }
        }

        /// The address of a visitor. Each proxy has its own, since all share the buckets.
        private func visitor(_ number: Int, _ proxy: ReverseProxy) -> String {
            "127.0.\(ReverseProxy.Kind.allCases.firstIndex(of: proxy.kind)! + 1).\(number)"
        }

        private func fields(_ lines: String...) -> [String] { lines.flatMap { ["-H", $0] } }

        private func status(_ proxy: ReverseProxy, key: String, from number: Int = 1) throws -> Int {
            try proxy.ask(from: visitor(number, proxy), "/", fields("X-Api-Key: \(proxy)-\(key)")).status
        }

        private func limitsByAddress(_ proxy: ReverseProxy, token: String) throws {
            let foreign = fields(
                "Host: shop.example", "Origin: https://other.example", "Authorization: Bearer mine",
                "Millrace-Token: mine", "User-Agent: Mozilla/5.0")
            let requests: [(path: String, options: [String])] = [
                ("/moved", foreign), ("/a?rule=other", ["-d", "a body"]),
                ("/", fields("Connection: Upgrade", "Upgrade: h2c")), ("/", foreign), ("/", ["--head"]),
            ]
            let answers = try requests.enumerated().map { i, request in
                let lies = fields("X-Forwarded-For: 192.0.2.\(i)", "X-Real-IP: 192.0.2.\(i)", "X-Api-Key: \(i)")
                return try proxy.ask(from: visitor(1, proxy), request.path, request.options + lies)
            }
            #expect(answers.map(\.status) == [200, 200, 200, 429, 429], "\(proxy)\n\(proxy.log)")
            #expect(answers[0].body.contains("Bearer mine") && !answers[0].body.contains(token), "\(proxy)")
            if ![.traefik, .ingressNginx].contains(proxy.kind) {
                #expect(answers[0].headers["ratelimit"]?.hasPrefix(#""web";r=2;"#) == true, "\(proxy)")
            }
            if proxy.kind == .nginx {
                #expect(answers.allSatisfy { $0.headers["strict-transport-security"] == "max-age=60" })
            }
            // A token comes back every eight hours.
            #expect((28_000...28_800).contains(Int(answers[3].headers["retry-after"] ?? "") ?? 0), "\(proxy)")
            #expect(answers[3].headers["ratelimit"]?.hasPrefix(#""web";r=0;"#) == true, "\(proxy)")
            #expect(try proxy.ask(from: visitor(2, proxy)).status == 200, "\(proxy)")
        }

        /// The visitor has no tokens left. The proxy may reject a request by itself, but none may pass or be an error.
        private func refusesOddRequests(_ proxy: ReverseProxy) throws {
            let long = String(repeating: "x", count: 55_000)
            for (path, options): (String, [String]) in [
                ("/?" + long, []), ("/", fields("X-Api-Key: " + long)), ("/", fields("Authorization: " + long)),
                ("/%zz%00", []), ("/../../../healthz", []), ("/", ["-X", "BREW"]),
                ("/", fields("X-Forwarded-For: a" + String(repeating: "\u{301}", count: 99))),
                ("/", fields("Connection: X-Forwarded-For, Millrace-Token")),
                ("/", fields("Connection: Upgrade", "Upgrade: websocket")),
                ("/", fields("Expect: 100-continue", "Transfer-Encoding: chunked") + ["-d", "a"]),
            ] {
                let status = try proxy.ask(from: visitor(1, proxy), path, options).status
                #expect((400..<500).contains(status), "\(proxy): \(path.prefix(20)) \(options.map { $0.prefix(40) })")
            }
            // The node cannot read these. ingress-nginx takes its 400 for an error.
            for options in [(0..<200).flatMap { fields("F\($0): a") }, fields("F: \u{1}")] {
                let status: Int = try proxy.ask(from: visitor(1, proxy), "/", options).status
                #expect(status / 100 == (proxy.kind == .ingressNginx ? 5 : 4), "\(proxy): \(options.count)")
            }
            #expect(try proxy.ask(from: visitor(1, proxy)).status == 429, "\(proxy)")
        }

        private func limitsByHeader(_ proxy: ReverseProxy) throws {
            #expect(try (1...4).map { try status(proxy, key: "a", from: $0) } == [200, 200, 200, 429], "\(proxy)")
            #expect(try status(proxy, key: "b") == 200, "\(proxy)")
            let repeated = fields("X-Api-Key: \(proxy)-a", "X-Api-Key: \(proxy)-c")
            #expect(try proxy.ask(from: visitor(1, proxy), "/", repeated).status == 429, "\(proxy)")
            let without = try (0..<4).map { _ in try proxy.ask(from: visitor(5, proxy)).status }
            #expect(without == [200, 200, 200, 429], "\(proxy)")
        }
    }
}
