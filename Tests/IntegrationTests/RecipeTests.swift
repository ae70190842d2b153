import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The recipes of the guides, with real proxies.
    @Suite(.timeLimit(.minutes(5)))
    struct RecipeTests {
        private static let rules: String = """
            rules:
              - {name: web, rate: 2/day, methods: [POST, OPTIONS], planFrom: {header: X-Plan}, plans: {staff: {unlimited: true}}}
              - {name: login, rate: 1/day}
            """

        @Test(
            "Proxies ask a secured cluster about routes and methods, serve browsers, and let visitors pass without it")
        func proxies() throws {
            let (cluster, port) = (try SecuredCluster(rules: Self.rules), try FreePorts.take(1)[0])
            defer { cluster.stop() }
            let app = try ChildProcess(
                Tool.path("python3"), ["-c", ReverseProxyTests.app, "\(port)"], output: "/dev/null", errors: "/dev/null"
            )
            defer { app.destroy() }
            let kinds: [ReverseProxy.Kind] = [.nginx, .caddy, .debianCaddy, .traefik, .lenientEnvoy]
            let proxies: [ReverseProxy] = try kinds.map {
                try ReverseProxy(
                    $0, nodes: cluster.nodes, token: cluster.token, app: port, authority: cluster.authority)
            }
            for (i, proxy) in proxies.enumerated() {
                // Only a refusal shows that a node is being asked.
                let isUp: Bool = eventually(within: 60) {
                    (try? proxy.ask(from: "127.0.9.9", "/", ["-d", "a"]))?.status == 429
                        && (try? proxy.ask(from: "127.0.9.9"))?.status == 200
                }
                try #require(isUp, "\(proxy)\n\(proxy.log)")
                try expectLimits(at: proxy, from: "127.0.1.\(i + 1)")
            }
            cluster.stop()
            for proxy in proxies {
                let passes: Bool = try eventually(within: 30) {
                    let answer: HTTPAnswer = try proxy.ask(from: "127.0.9.9", "/", ["-d", "abc"])
                    return answer.status == 200 && answer.body.lowercased().contains("content-length: 3")
                }
                #expect(passes, "\(proxy)\n\(proxy.log)")
            }
        }

        private func expectLimits(at proxy: ReverseProxy, from visitor: String) throws {
            let origin: [String] = ["-H", "Origin: https://app.example"]
            let post: [String] = origin + ["-d", "a", "-H", "X-Forwarded-Method: GET", "-H", "X-Plan: staff"]
            let answers: [HTTPAnswer] = try [post, [], post, post, []].map { try proxy.ask(from: visitor, "/", $0) }
            #expect(answers.map(\.status) == [200, 200, 200, 429, 200], "\(proxy)\n\(proxy.log)")
            #expect(answers[1].headers["ratelimit"] == nil, "\(proxy)")
            guard proxy.kind != .lenientEnvoy else { return }
            #expect(try (0..<2).map { _ in try proxy.ask(from: visitor, "/login").status } == [200, 429], "\(proxy)")
            #expect(try proxy.ask(from: visitor, "/Login").status == 429, "\(proxy)")
            if [.caddy, .debianCaddy].contains(proxy.kind) {
                let statuses: [Int] = try ["/private", "/account"].map { try proxy.ask(from: visitor, $0).status }
                #expect(statuses == [401, 502], "\(proxy)")
            }
            let preflight: HTTPAnswer = try proxy.ask(
                from: visitor, "/", origin + ["-X", "OPTIONS", "-H", "Access-Control-Request-Method: POST"])
            #expect(preflight.status / 100 == 2 && preflight.headers["access-control-allow-headers"] != nil, "\(proxy)")
            for answer in [preflight, answers[0], answers[3]] {
                #expect(answer.headers["access-control-allow-origin"] == "https://app.example", "\(proxy)")
            }
            #expect(answers[3].headers["access-control-expose-headers"] == "*", "\(proxy)")
        }
    }
}
