import Foundation
import Testing

extension SystemTests {
    /// `millrace top` and the metrics, on a running cluster.
    @Suite(.timeLimit(.minutes(5)))
    struct TopTests {
        @Test("Without a terminal, it prints one line a second about the whole cluster")
        func lines() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let port = cluster.nodes[0].httpPort
                let client = try cluster.nodes[2].client()
                var last = ""
                let isShown = try eventually(within: 60) {
                    for _ in 0..<10 {
                        _ = try client.ask("CL.THROTTLE", "<img src=x onerror=alert(1)>\u{1B}[2J", "4", "1", "3600")
                    }
                    let result = try Binary.run("top", "--http", "127.0.0.1:\(port)", "--lines", "3")
                    last = result.output + result.errors
                    #expect(result.code == 0 && result.output.split(separator: "\n").count == 3, "\(last)")
                    return last.contains(#"busiest: CL.THROTTLE <img src=x onerror=alert(1)>\u{1b}[2J"#)
                }
                #expect(isShown, "\(last)")
                #expect(last.contains("leader ") && !last.contains("\u{1B}"))
            }
        }

        @Test("It follows a key, says if there is no such rule, and notices a node that stands still")
        func following() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let rule = #"{"rate":{"tokens":1,"per":"1h"},"burst":5}"#
                #expect(try HTTPCall.send("PUT /v1/rules/api", port: node.httpPort, body: rule).status == 200)
                let address = "127.0.0.1:\(node.httpPort)"
                let unknown = try Binary.run("top", "--http", address, "--follow", "nope k", "--lines", "3")
                // It goes on printing while nothing happens.
                #expect(unknown.code == 0 && unknown.output.split(separator: "\n").count == 3, "\(unknown)")
                #expect(unknown.output.contains("following nope k: there is no rule 'nope'"), "\(unknown)")
                _ = try node.client().ask("MR.ACQUIRE", "api", "<b>&a b", "2")
                let log = cluster.folder.file("top")
                let top = try ChildProcess(
                    try Binary.path(), ["top", "--http", address, "--follow", "api <b>&a b"], output: log, errors: log)
                #expect(eventually(within: 30) { Binary.text(of: log).contains("api <b>&a b: 3 of 5 tokens left") })
                cluster.freeze(node)
                defer { cluster.thaw(node) }
                #expect(top.wait(upTo: 60) == .exited(1))
                #expect(Binary.text(of: log).contains("has been silent"))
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
                let promtool = try Tool.path("promtool")
                let file = try cluster.folder.write("metrics", text)
                let result = try Binary.run(
                    program: "/bin/sh", ["-c", "'\(promtool)' check metrics < '\(file)'"])
                #expect(result.code == 0 && result.output.isEmpty && result.errors.isEmpty, "\(result)")
            }
        }
    }
}
