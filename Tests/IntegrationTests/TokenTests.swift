import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// `millrace token new` and `--tokens`, as docs/operating/security.md describes them.
    @Suite(.timeLimit(.minutes(3)))
    struct TokenTests {
        /// A token with its line for the file.
        static func newToken(_ name: String, _ scopes: String...) throws -> (secret: String, line: String) {
            let arguments = ["token", "new", name] + scopes.flatMap { ["--scope", $0] }
            let made = try Binary.run(program: Binary.path(), arguments)
            #expect(made.code == 0, "\(made)")
            let secret = made.errors.split(whereSeparator: \.isWhitespace).first { $0.hasPrefix("millrace-token-") }
            return (String(try #require(secret)), made.output)
        }

        @Test("Each token may do what its scopes allow, and a changed file counts without a restart")
        func scopes() throws {
            let folder = try TemporaryFolder()
            let reader = try Self.newToken("reader", "read")
            let web = try Self.newToken("web", "decide")
            let deploy = try Self.newToken("deploy", "rules:api-", "read")
            let file = try folder.write("tokens", reader.line + web.line + deploy.line)
            let rules = try folder.write("rules.yaml", "rules: [{name: api-a, rate: {tokens: 5, per: 1h}}]")
            try ClusterHarness.run(nodes: 1, with: ["--tokens", file], prepare: { $0.token = reader.secret }) {
                cluster in
                let node = cluster.nodes[0]
                func apply(_ token: String) throws -> Binary.Result {
                    try Binary.run(
                        "rules", "apply", "-f", rules, "--http", "127.0.0.1:\(node.httpPort)",
                        environment: ["MILLRACE_TOKEN": token])
                }
                let refused = try apply(web.secret)
                #expect(refused.code == 1 && refused.errors.contains("--scope rules:"), "\(refused)")
                #expect(try apply("wrong").errors.contains("MILLRACE_TOKEN"))
                let applied = try apply(deploy.secret)
                #expect(applied.code == 0, "\(applied)")

                let client = try node.client()
                #expect(try client.ask("MR.ACQUIRE", "api-a", "k").errorText?.hasPrefix("NOAUTH") == true)
                #expect(try client.ask("AUTH", "reader", reader.secret).errorText?.hasPrefix("NOPERM") == true)
                #expect(try client.ask("AUTH", "web", web.secret).errorText == nil)
                #expect(try client.ask("MR.ACQUIRE", "api-a", "k").integers?.first == 0)

                // A broken file changes nothing, and the log names its line.
                _ = try folder.write("tokens", reader.line + "oops\n")
                #expect(
                    eventually(within: 20) { node.logText.contains("line 2: after the name") }, "\(node.logTail)")
                #expect(try client.ask("MR.ACQUIRE", "api-a", "k").integers?.first == 0)
                #expect(try node.metric("millrace_token_file_ok") == 0)
                _ = try folder.write("tokens", reader.line)
                let isOut = try eventually(within: 20) {
                    try client.ask("MR.ACQUIRE", "api-a", "k").errorText?.hasPrefix("NOAUTH") == true
                }
                #expect(isOut, "\(node.logTail)")
                #expect(try node.get("/v1/rules").status == 200 && node.metric("millrace_token_file_ok") == 1)
                #expect(cluster.fallen.isEmpty)
            }
        }

        @Test("One password closes every port", arguments: ["token", "resp-password"])
        func onePassword(setting: String) throws {
            let folder = try TemporaryFolder()
            let ports: [Int] = try FreePorts.take(4)
            let (http, resp, grpc) = (ports[0], ports[1], ports[2])
            let file = try folder.write(
                "node.yaml",
                """
                {node: 1, cluster: "1=127.0.0.1:\(ports[3])", data: \(folder.file("data")), \(setting): hunter2,
                 http: "127.0.0.1:\(http)", resp: "127.0.0.1:\(resp)", grpc: "127.0.0.1:\(grpc)"}
                """)
            let log: String = folder.file("log")
            let node = try ChildProcess(Binary.path(), ["serve", "--config", file], output: log, errors: log)
            defer { node.destroy() }
            func status(_ request: String, _ headers: [String: String] = [:]) throws -> Int {
                try HTTPCall.send(request, port: http, headers: headers).status
            }
            func redis(_ options: String...) throws -> String {
                try Binary.run(
                    program: Tool.path("redis-cli"), ["-p", "\(resp)"] + options + ["MR.ACQUIRE", "api", "k"]
                )
                .output
            }
            try #require(
                eventually(within: 60) { (try? status("GET /readyz")) == 200 && (try? redis())?.isEmpty == false },
                "\(Binary.text(of: log))")
            #expect(try status("GET /v1/backup") == 401 && status("GET /v1/rules/api/keys/k") == 401)
            #expect(try status("GET /v1/rules/api/keys/k", ["Authorization": "Bearer hunter2"]) == 404)
            #expect(try redis().hasPrefix("NOAUTH"))
            #expect(try redis("-a", "hunter2").contains("'api'"))
            let call = try Binary.run(
                program: Tool.path("curl"),
                [
                    "-si", "--noproxy", "*", "--http2-prior-knowledge", "-H", "content-type: application/grpc", "-d",
                    "",
                    "127.0.0.1:\(grpc)/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit",
                ])
            #expect(call.output.contains("grpc-status: 16"), "\(call)")
        }

        @Test("A node does not start with a broken token file, and names the line")
        func brokenFile() throws {
            let folder = try TemporaryFolder()
            let file = try folder.write("tokens", "# ours\nweb hunter2 decide\n")
            let result = try Binary.run(
                "serve", "--node", "1", "--cluster", "1=127.0.0.1:7101", "--data", folder.file("data"), "--tokens", file
            )
            #expect(result.code == 78 && result.errors.contains("line 2: after the name"), "\(result)")
            #expect(!result.errors.contains("hunter2"))
            let scope = try Binary.run("token", "new", "web", "--scope", "write")
            #expect(scope.code == 1 && scope.errors.contains("'write' is not a scope"), "\(scope)")
            #expect(try Binary.run("token", "new", "web").code == 64)
        }
    }
}
