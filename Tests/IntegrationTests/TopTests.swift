import Foundation
import Testing

extension IntegrationTests {
    /// `millrace top` and the metrics, on a running cluster.
    @Suite(.timeLimit(.minutes(5)))
    struct TopTests {
        private static let promtool = ["/usr/bin/promtool", "/usr/local/bin/promtool"].first {
            FileManager.default.isExecutableFile(atPath: $0)
        }

        @Test("Without a terminal, it prints one line a second about the whole cluster")
        func lines() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let port = cluster.nodes[0].httpPort
                let client = try cluster.nodes[2].client()
                var last = ""
                let isShown = try eventually(within: 60) {
                    for _ in 0..<10 { _ = try client.ask("CL.THROTTLE", "evil\u{1B}[2J", "4", "1", "3600") }
                    let result = try Binary.run("top", "--http", "127.0.0.1:\(port)", "--lines", "3")
                    last = result.output + result.errors
                    #expect(result.code == 0 && result.output.split(separator: "\n").count == 3, "\(last)")
                    return last.contains(#"busiest: CL.THROTTLE evil\u{1b}[2J"#)
                }
                #expect(isShown, "\(last)")
                #expect(last.contains("leader ") && !last.contains("\u{1B}"))
            }
        }

        @Test("It goes on printing while nothing happens")
        func quiet() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let result = try Binary.run("top", "--http", "127.0.0.1:\(cluster.nodes[0].httpPort)", "--lines", "4")
                #expect(result.code == 0 && result.output.split(separator: "\n").count == 4, "\(result)")
            }
        }

        @Test("A wrong address gives one error, which says what to do")
        func nobody() throws {
            let result = try Binary.run("top", "--http", "127.0.0.1:1", "--lines", "1")
            #expect(result.code == 1 && result.errors.contains("is --http right?"), "\(result)")
        }

        @Test("The metrics say who was refused, and promtool has nothing to object")
        func metrics() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let rules = #"{"rules":[{"name":"api","rate":{"tokens":5,"per":"1h"}}]}"#
                #expect(try HTTPCall.send("PUT /v1/rules", port: node.httpPort, body: rules).status == 200)
                let client = try node.client()
                for _ in 0..<20 { _ = try client.ask("MR.ACQUIRE", "api", "k") }
                let text = try node.get("/metrics").body
                func count(_ outcome: String) -> Int {
                    text.split(separator: "\n").filter {
                        $0.hasPrefix("millrace_decisions_total{rule=\"api\",outcome=\"\(outcome)\"")
                    }.compactMap { $0.split(separator: " ").last.flatMap { Int($0) } }.reduce(0, +)
                }
                #expect(count("allowed") == 5 && count("limited") == 15, "\(text)")
                #expect(text.contains("\nmillrace_burst_left_ratio{rule=\"api\"} 0.0\n"))
                guard let promtool = Self.promtool else { return print("  promtool is not installed") }
                let file = try cluster.folder.write("metrics", text)
                let result = try Binary.run(
                    program: "/bin/sh", ["-c", "'\(promtool)' check metrics < '\(file)'"])
                #expect(result.code == 0 && result.output.isEmpty && result.errors.isEmpty, "\(result)")
            }
        }
    }
}
