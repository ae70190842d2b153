import Foundation
import Logging
import MillraceClient
import TestSupport
import Testing

extension SystemTests {
    /// No slip takes a service down or slows it unseen.
    @Suite(.timeLimit(.minutes(5)))
    struct RuleInUseTests {
        private static let inUse: String = "it has had calls in the last 10 minutes"

        private func ask(_ rule: String, at node: ClusterHarness.Node, headers: [String: String] = [:]) throws -> Int {
            try HTTPCall.send(
                "POST /v1/acquire", port: node.httpPort, headers: headers, body: #"{"rule":"\#(rule)","key":"k"}"#
            ).status
        }

        /// Runs an embedded client until `body` returns.
        private func withClient(
            at node: ClusterHarness.Node, token: String? = nil,
            _ body: @escaping @Sendable (MillraceClient) async throws -> Void
        ) throws {
            var configuration = MillraceClient.Configuration(nodes: .list(["127.0.0.1:\(node.clientPort)"]))
            (configuration.token, configuration.startTimeout) = (token, .seconds(30))
            let client = try MillraceClient(configuration, logger: Logger(label: "application"))
            let ended = DispatchSemaphore(value: 0)
            Task {
                let running = Task { try await client.run() }
                await #expect(throws: Never.self) { try await body(client) }
                running.cancel()
                _ = await running.result
                ended.signal()
            }
            ended.wait()
        }

        @Test func aRuleWithCallsAtAnotherNodeIsDeletedOnlyByForce() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let (desk, other) = (CommandDesk(cluster: cluster), cluster.nodes[2])
                let rules: String = """
                    rules: [{name: api, rate: 9/s}, {name: embedded, rate: 9/s}, {name: jobs, concurrency: 1},
                      {name: unused, rate: 9/s}, {name: trial, tries: api, rate: 1/s}]
                    """
                try desk.run("rules apply \(cluster.folder.write("rules.yaml", rules))")
                _ = try other.get("/v1/rules")
                #expect(try ask("api", at: other) == 200)
                try withClient(at: other) { client in
                    _ = try await client.tryAcquire("embedded", key: "k")
                    try await client.withSlot("jobs", key: "k", within: .seconds(9)) { _ in }
                }
                for rule in ["unused", "trial"] { try desk.run("rules delete \(rule)") }
                for rule in ["api", "embedded", "jobs"] {
                    let answer: HTTPAnswer = try HTTPCall.send(
                        "DELETE /v1/rules/\(rule)", port: cluster.nodes[0].httpPort)
                    #expect(answer.status == 409 && answer.body.contains("\(rule): \(Self.inUse)"), "\(answer)")
                }
                for change in ["rules delete api", "rules rollback 1"] {
                    let refusal: String = try desk.run(change, code: 1)
                    #expect(refusal.contains("api: \(Self.inUse)") && refusal.contains("--force"), "\(refusal)")
                }
                #expect(try ask("api", at: other) == 200)
                try desk.run("rules delete api --force")
                #expect(try eventually(within: 10) { try ask("api", at: other) == 404 })
            }
        }

        @Test func onlyAWatchedFileDropsALimitOfEnvoyThatIsInUse() throws {
            func domain(_ keys: String...) -> String {
                let limits: [String] = keys.map { "{key: \($0), rate_limit: {unit: second, requests_per_unit: 9}}" }
                return "{domain: web, descriptors: [\(limits.joined(separator: ", "))]}"
            }
            let folder = try TemporaryFolder()
            let file: String = try folder.write("watched.yaml", domain("user", "team"))
            try ClusterHarness.run(nodes: 1, with: ["--rules", file, "--watch-rules"]) { cluster in
                let (desk, node) = (CommandDesk(cluster: cluster), cluster.nodes[0])
                let call: String = #"{"domain":"web","descriptors":[{"entries":[{"key":"team","value":"a"}]}]}"#
                #expect(try HTTPCall.send("POST /json", port: node.httpPort, body: call).status == 200)
                let smaller: String = try folder.write("smaller.yaml", domain("user"))
                for change in ["delete --domain web", "apply \(smaller)", "apply \(smaller) --dry-run"] {
                    #expect(try desk.run("rules " + change, code: 1).contains("envoy.web.team: \(Self.inUse)"))
                }
                _ = try folder.write("watched.yaml", domain("user"))
                #expect(try eventually(within: 30) { try node.get("/v1/rules/envoy.web.team").status == 404 })
            }
        }

        @Test func theHistoryNamesTheTokenThatHasMovedARule() throws {
            let folder = try TemporaryFolder()
            var (lines, secrets): (String, [String: String]) = ("", [:])
            for name in ["admin", "http", "redis", "embedded", "reserver"] {
                let made = try Binary.run("token", "new", name, "--scope", name == "admin" ? name : "decide")
                lines += made.output
                secrets[name] = String(try #require(made.errors.firstMatch(of: #/millrace-token-[\w-]+/#)).0)
            }
            func bearer(_ name: String) -> [String: String] { ["Authorization": "Bearer \(secrets[name]!)"] }
            try ClusterHarness.run(
                nodes: 3, with: ["--tokens", folder.write("tokens", lines)], prepare: { $0.token = secrets["admin"] }
            ) { cluster in
                let nodes: [ClusterHarness.Node] = cluster.nodes
                let names: [String] = ["embedded", "http", "redis", "reserver"]
                let rules: String = (names + ["plain"]).map { #"{"name":"by-\#($0)","rate":"9/s"}"# }.joined(
                    separator: ",")
                _ = try HTTPCall.send(
                    "PUT /v1/rules", port: nodes[0].httpPort, headers: bearer("admin"), body: #"{"rules":[\#(rules)]}"#)
                for node in nodes { _ = try node.get("/v1/rules") }

                #expect(try ask("by-plain", at: nodes[0], headers: bearer("http")) == 200)
                let withID: [String: String] = bearer("http").merging(["Idempotency-Key": "a"]) { $1 }
                // On a busy machine, the move may outlast the call. A client then repeats it.
                var status: Int = 0
                _ = try eventually(within: 30) {
                    status = try ask("by-http", at: nodes[0], headers: withID)
                    return status != 503
                }
                #expect(status == 200)
                _ = try HTTPCall.send(
                    "POST /v1/reserve", port: nodes[1].httpPort, headers: bearer("reserver"),
                    body: #"{"rule":"by-reserver","key":"k"}"#)
                let redis: RESPClient = try nodes[1].client()
                _ = try redis.ask("AUTH", secrets["redis"]!)
                _ = try redis.ask("MR.ACQUIRE", "by-redis", "k", "ID", "a")
                try withClient(at: nodes[2], token: secrets["embedded"]) {
                    _ = try await $0.tryAcquire("by-embedded", key: "k", idempotencyKey: "a")
                }

                var shown: [String] = []
                let areNamed: Bool = try eventually(within: 10) {
                    let moves = try nodes[0].get("/v1/history").json["moves"] as? [[String: Any]] ?? []
                    shown = moves.map { "\($0["rule"] ?? "") \($0["by"] ?? "")" }.sorted()
                    return shown == names.map { "by-\($0) \($0)" }
                }
                #expect(areNamed, "\(shown)")
                let history: Binary.Result = try Binary.run(
                    program: "/usr/bin/env",
                    [
                        "MILLRACE_TOKEN=\(secrets["admin"]!)", Binary.path(), "rules", "history", "by-http", "--http",
                        "127.0.0.1:\(nodes[2].httpPort)",
                    ])
                #expect(history.output.contains("Z  http\n  ~ by-http moved to the log"), "\(history)")
            }
        }
    }
}
