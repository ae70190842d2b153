import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The guides' configurations, pasted into sites that have a cache, error pages and header fields of their own.
    @Suite(.timeLimit(.minutes(5)))
    struct SiteTests {
        @Test func theLimitHoldsAndTheSiteKeepsItsSettings() throws {
            let port: Int = try FreePorts.take(1)[0]
            let app = try ChildProcess(
                Tool.path("python3"), ["-c", ReverseProxyTests.app, "\(port)"], output: "/dev/null", errors: "/dev/null"
            )
            defer { app.destroy() }
            try ClusterHarness.run(nodes: 1) { cluster in
                let node: ClusterHarness.Node = cluster.nodes[0]
                try count(by: "X-Tenant", in: cluster)
                let proxies: [ReverseProxy] = try ReverseProxy.Kind.allCases.filter { $0 != .lenientEnvoy }.map {
                    try ReverseProxy(
                        $0, nodes: Array(repeating: (node.host, node.httpPort), count: 3), token: "none", app: port,
                        isInSite: true)
                }
                for proxy in proxies {
                    let isUp: Bool = eventually(within: 60) { (try? ask(proxy, as: "first-\(proxy)"))?.status == 200 }
                    try #require(isUp, "\(proxy)\n\(proxy.log)")
                    try limitsTenants(at: proxy, node)
                    if proxy.kind == .nginx { try keepsPagesAndChecks(of: proxy, node) }
                    if proxy.kind == .ingressNginx { #expect(try ask(proxy, "/private", as: "a").status == 403) }
                }

                try count(by: "Host", in: cluster)
                for proxy in proxies where ![.traefik, .ingressNginx].contains(proxy.kind) {
                    _ = try proxy.ask(
                        from: "127.0.0.2", "/", ["-H", "Host: \(proxy.description.lowercased()).example"])
                    #expect(try billed(proxy.description.lowercased() + ".example", node) == 1, "\(proxy)")
                }

                // nginx sets this field from the site's authentication.
                try count(by: "X-Customer", in: cluster)
                _ = try proxies[0].ask(from: "127.1.0.1", "/", ["-b", "customer=ann", "-H", "X-Customer: bob"])
                #expect(try [billed("ann", node), billed("bob", node)] == [1, 0])

                cluster.kill(node)
                for proxy in proxies {
                    let answer: HTTPAnswer = try ask(proxy, as: "late")
                    #expect((500...504).contains(answer.status), "\(proxy)")
                    #expect(proxy.kind == .ingressNginx || answer.body.hasPrefix("app /page"), "\(proxy)")
                }
            }
        }

        private func limitsTenants(at proxy: ReverseProxy, _ node: ClusterHarness.Node) throws {
            let answers: [HTTPAnswer] = try (0..<5).map { _ in try ask(proxy, as: "\(proxy)") }
            #expect(answers.map(\.status) == [200, 200, 200, 429, 429], "\(proxy)\n\(proxy.log)")
            #expect(try billed("\(proxy)", node) == 3, "\(proxy)")
            // Traefik's error pages replace the header fields too.
            #expect(proxy.kind == .traefik || answers[4].headers["retry-after"] != nil, "\(proxy)")
            guard proxy.kind != .ingressNginx else { return }
            #expect(answers.allSatisfy { $0.headers["x-site"] == "kept" }, "\(proxy)")
            // For Caddy, a refusal is an answer and no error.
            #expect([.caddy, .debianCaddy].contains(proxy.kind) || answers[4].body.hasPrefix("app /page"), "\(proxy)")
        }

        private func keepsPagesAndChecks(of nginx: ReverseProxy, _ node: ClusterHarness.Node) throws {
            let missing: HTTPAnswer = try ask(nginx, "/missing", as: "lost")
            #expect(missing.status == 404 && missing.body.hasPrefix("app /page"))
            #expect(missing.headers["ratelimit"]?.hasPrefix(#""web";r=2;"#) == true)
            #expect(try nginx.ask(from: "127.1.0.1", "/", ["-H", "X-Tenant: lost"]).status == 401)
            #expect(try ask(nginx, as: "lost").headers["x-cache"] == "HIT")
            #expect(try billed("lost", node) == 2)
        }

        private func count(by field: String, in cluster: ClusterHarness) throws {
            let plans: String = #""planFrom":{"header":"X-Plan"},"plans":{"staff":{"unlimited":true}}"#
            try cluster.apply(#"{"rules":[{"name":"web","quota":"3/month","key":{"header":"\#(field)"},\#(plans)}]}"#)
        }

        /// The visitor also tries to choose its plan.
        private func ask(_ proxy: ReverseProxy, _ path: String = "/", as tenant: String) throws -> HTTPAnswer {
            try proxy.ask(from: "127.0.0.2", path, ["-H", "X-Tenant: \(tenant)", "-H", "X-Plan: staff"])
        }

        private func billed(_ key: String, _ node: ClusterHarness.Node) throws -> Int {
            let rows = try node.get("/v1/rules/web/keys/\(key)/usage").json["usage"] as? [[String: Any]]
            return try #require(rows).compactMap { $0["used"] as? Int }.reduce(0, +)
        }
    }
}
