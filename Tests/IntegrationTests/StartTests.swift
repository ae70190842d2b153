import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What a script meets that uses a node as soon as it can.
    @Suite(.timeLimit(.minutes(10)))
    struct StartTests {
        private let rules: String = "rules: [{name: api, quota: 5/month}]\n"

        private struct Addresses: Decodable {
            struct Node: Decodable {
                var id: Int
                var http: String
                var resp: String
                var grpc: String
                var clients: String
            }
            var nodes: [Node]
        }

        private func port(_ address: String) throws -> Int {
            try #require(address.wholeMatch(of: #/127\.0\.0\.1:(\d+)/#).flatMap { Int($0.1) })
        }

        private func acquire(at port: Int) throws -> HTTPAnswer {
            try HTTPCall.send("POST /v1/acquire", port: port, body: #"{"rule":"api","key":"ann"}"#, timeout: 30)
        }

        @Test("Several clusters start at once on free ports, each with its rules and its own clock")
        func freePorts() throws {
            let folder = try TemporaryFolder()
            let file: String = try folder.write("rules.yaml", rules)
            let sizes: [Int] = [1, 3, 1, 3]
            let clusters: [ChildProcess] = try sizes.enumerated().map { i, size in
                // The last one reads its rules from a pipe.
                let script: String = i < 3 ? #"exec "$@" --rules "$0""# : #"exec "$@" --rules <(cat "$0")"#
                let dev: [String] = [try Binary.path(), "dev", "--free-ports", "--date", "2027-01-31"]
                return try ChildProcess(
                    "/bin/bash", ["-c", script, file] + dev + ["--nodes", "\(size)"],
                    environment: ["TMPDIR": folder.path], output: folder.file("output-\(i)"),
                    errors: folder.file("errors-\(i)"))
            }
            defer { for cluster in clusters { cluster.destroy() } }
            for (i, size) in sizes.enumerated() {
                var output: String { Binary.text(of: folder.file("output-\(i)")) }
                try #require(
                    eventually(within: 120) { output.hasSuffix("\n") }, "\(Binary.text(of: folder.file("errors-\(i)")))"
                )
                let nodes: [Addresses.Node] = try JSONDecoder().decode(Addresses.self, from: Data(output.utf8)).nodes
                #expect(nodes.map(\.id) == Array(1...size))
                for node in nodes {
                    #expect(try acquire(at: port(node.http)).json["remaining"] as? Int == 5 - node.id)
                    for other in [node.resp, node.grpc, node.clients] { _ = try Socket(port: port(other)) }
                }
                #expect(try Binary.run("clock", "skip", "--to", "2027-02-01", "--http", nodes[0].http).code == 0)
                #expect(try acquire(at: port(nodes[0].http)).json["remaining"] as? Int == 4)
                clusters[i].send(SIGTERM)
                #expect(clusters[i].wait(upTo: 30) == .exited(0))
                #expect(output.split(separator: "\n").count == 1)
            }
            let left: [String] = try FileManager.default.contentsOfDirectory(atPath: folder.path)
            #expect(!left.contains { $0.hasPrefix("millrace-dev") })
        }

        @Test(
            "A starting node answers or closes every connection, and has its rules when it is ready",
            arguments: ["dev", "serve"])
        func firstAnswers(command: String) throws {
            for _ in 0..<(Tier.isLong ? 100 : 5) {
                let folder = try TemporaryFolder()
                let (log, offset) = (folder.file("log"), try FreePorts.takeOffset(for: Binary.devPorts))
                let (http, resp) = (8_081 + offset, 6_381 + offset)
                let dev: [String] = ["dev", "--nodes", "1", "--port-offset", "\(offset)", "--log-level", "info"]
                let serve: [String] = [
                    "serve", "--node", "1", "--cluster", "1=127.0.0.1:\(7_101 + offset)", "--data", folder.file("data"),
                    "--http", "127.0.0.1:\(http)", "--resp", "127.0.0.1:\(resp)",
                ]
                let node = try ChildProcess(
                    Binary.path(), (command == "dev" ? dev : serve) + ["--rules", folder.write("rules.yaml", rules)],
                    environment: ["TMPDIR": folder.path], output: log, errors: log)
                defer { node.destroy() }
                try #require(try eventually(within: 60, every: 0.001) { try isReady(http) }, "\(Binary.text(of: log))")
                #expect(try acquire(at: http).status == 200)
                #expect(
                    try RESPClient(host: "127.0.0.1", port: resp).ask("MR.ACQUIRE", "api", "ann").integers?.first == 0)
                #expect(Binary.text(of: log).contains(#/time_zones=\d{4}[a-z]/#))
            }
        }

        @Test("A node tells systemd when it is ready, logs JSON, and has the usual metrics of a process")
        func conventions() throws {
            let (folder, ports) = (try TemporaryFolder(), try FreePorts.take(2))
            let (log, heard, socket) = (folder.file("log"), folder.file("heard"), "@millrace-test-\(ports[0])")
            let listen: String = """
                import socket, sys
                own = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
                own.bind(sys.argv[1].replace("@", "\\0"))
                print("bound", flush=True)
                print(own.recv(99).decode(), flush=True)
                """
            let systemd = try ChildProcess(Tool.path("python3"), ["-c", listen, socket], output: heard, errors: heard)
            defer { systemd.destroy() }
            try #require(eventually(within: 60) { Binary.text(of: heard) == "bound\n" })
            let serve: [String] = [
                "serve", "--node", "1", "--cluster", "1=127.0.0.1:\(ports[0])", "--data", folder.file("data"),
                "--http", "127.0.0.1:\(ports[1])", "--log-format", "json",
            ]
            let node = try ChildProcess(
                Binary.path(), serve, environment: ["NOTIFY_SOCKET": socket], output: log, errors: log)
            defer { node.destroy() }
            try #require(eventually(within: 60) { Binary.text(of: heard) == "bound\nREADY=1\n" })
            #expect(try isReady(ports[1]))

            let metrics: String = try HTTPCall.send("GET /metrics", port: ports[1]).body
            #expect(metrics.contains(#/\nprocess_resident_memory_bytes \d{7,10}\n/#))
            #expect(metrics.contains(#/\nprocess_open_fds \d\d\n/#))
            let lines: [[String: String]] = try Binary.text(of: log).split(separator: "\n").map {
                try JSONDecoder().decode([String: String].self, from: Data($0.utf8))
            }
            #expect(lines.contains { $0["level"] == "info" && $0["time_zones"] != nil })
            #expect(lines.allSatisfy { $0["message"] != nil && $0["time"]?.hasSuffix("Z") == true })
        }

        @Test("A node does not start without the rules that it was given")
        func refusedRules() throws {
            let folder = try TemporaryFolder()
            let file: String = try folder.write("rules.yaml", "rules: [{name: trial, tries: absent, rate: 1/s}]\n")
            let result: Binary.Result = try Binary.run("dev", "--free-ports", "--rules", file, within: 60)
            #expect(result.code == 78 && result.output.isEmpty, "\(result)")
            #expect(result.errors.contains("--rules: rule 'trial' is tried beside 'absent'"), "\(result)")
        }

        /// Throws if a connection stays open without an answer, or after a 503.
        private func isReady(_ port: Int) throws -> Bool {
            guard let socket = try? Socket(port: port, timeout: 30) else { return false }
            try socket.write(Array("GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
            var answer: [UInt8] = []
            while try socket.read(into: &answer) {
                if answer.starts(with: "HTTP/1.1 200".utf8) { return true }
                // The node may have become ready between its verdict and its answer.
                let text = String(decoding: answer, as: UTF8.self)
                if text.hasSuffix("}"), !text.contains("Connection: close") { break }
            }
            return false
        }

        @Test("A node that has lost the others ends a connection with its 503")
        func cutOff() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","quota":"5/month"}]}"#)
                for node in cluster.nodes.dropFirst() { cluster.kill(node) }
                try #require(try eventually(within: 30) { try cluster.nodes[0].get("/readyz").status == 503 })
                let body: String = #"{"rule":"api","key":"ann"}"#
                let head: String =
                    "POST /v1/acquire HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.count)\r\n\r\n"
                // It reads until the node closes.
                let answer: HTTPAnswer = try HTTPCall.raw(
                    Array((head + body).utf8), port: cluster.nodes[0].httpPort, timeout: 30)
                #expect(answer.status == 503 && answer.headers["connection"] == "close", "\(answer)")
            }
        }
    }
}
