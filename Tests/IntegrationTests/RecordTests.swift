import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// `millrace record`, on a running cluster.
    @Suite(.timeLimit(.minutes(5)))
    struct RecordTests {
        private static func json(_ line: Substring) throws -> [String: Any] {
            try #require(try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any])
        }

        @Test(
            "With too many keys, a recording has a sample of them, even while a rule is tried",
            .long)
        func manyKeys() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let rate = #""rate":{"tokens":1000,"per":"1s"}"#
                let rules = #"{"rules":[{"name":"api",\#(rate)},{"name":"next","tries":"api",\#(rate)}]}"#
                #expect(try HTTPCall.send("PUT /v1/rules", port: node.httpPort, body: rules).status == 200)
                let (file, log) = (cluster.folder.file("traffic"), cluster.folder.file("record"))
                let child = try ChildProcess(
                    try Binary.path(), ["record", file, "--http", "127.0.0.1:\(node.httpPort)"], output: log,
                    errors: log)
                #expect(eventually(within: 30) { Binary.text(of: log).contains("recording for") })
                let redis = try node.client()
                for key in 0..<100_000 { _ = try redis.ask("MR.ACQUIRE", "api", "\(key)") }
                child.send(SIGINT)
                #expect(child.wait(upTo: 60) == .exited(0), "\(Binary.text(of: log))")
                let lines = Binary.text(of: file).split(separator: "\n")
                let head = try Self.json(try #require(lines.first))
                let part = try #require(head["part"] as? Double)
                #expect(part < 1 && abs(Double(lines.count) / part - 100_000) < 5_000, "\(lines.count) at \(part)")
            }
        }

        @Test("A recording has every request of the cluster, with numbers instead of keys, and outlives nodes")
        func recorded() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let node = cluster.nodes[0]
                let rules = #"{"rules":[{"name":"api","rate":{"tokens":5,"per":"24h"}}]}"#
                #expect(try HTTPCall.send("PUT /v1/rules", port: node.httpPort, body: rules).status == 200)
                let redis = try cluster.nodes[1].client()
                #expect(try eventually(within: 20) { try redis.ask("MR.ACQUIRE", "api", "used", "2").integers != nil })
                let (file, log) = (cluster.folder.file("traffic"), cluster.folder.file("record"))
                // The recording just before must leave no trace.
                let earlier = ["record", file + "-earlier", "--http", "127.0.0.1:\(node.httpPort)"]
                #expect(
                    try Binary.run(program: Binary.path(), earlier + ["--seconds", "1", "--part", "0.01"]).code == 0)
                let child = try ChildProcess(
                    try Binary.path(), ["record", file, "--http", "127.0.0.1:\(node.httpPort)", "--seconds", "600"],
                    output: log, errors: log)
                #expect(eventually(within: 30) { Binary.text(of: log).contains("recording for 600 s") })
                // All nodes have been asked by now. A node asks the others with its next tick.
                Thread.sleep(forTimeInterval: 0.5)
                for _ in 0..<4 { _ = try redis.ask("MR.ACQUIRE", "api", "used") }
                for _ in 0..<7 {
                    let body = #"{"rule":"api","key":"new"}"#
                    _ = try HTTPCall.send("POST /v1/acquire", port: cluster.nodes[2].httpPort, body: body)
                }
                _ = try redis.ask("CL.THROTTLE", "own", "9", "1", "3600", "3")
                // The node through which it records dies last.
                for dying in [cluster.nodes[2], node] {
                    Thread.sleep(forTimeInterval: 1.5)
                    cluster.kill(dying)
                }
                #expect(child.wait(upTo: 60) == .exited(0), "\(Binary.text(of: log))")
                let said = Binary.text(of: log)
                #expect(said.contains("Node 3 was silent from") && said.contains("ended early"), "\(said)")

                let lines = Binary.text(of: file).split(separator: "\n")
                let head = try Self.json(try #require(lines.first, "\(Binary.text(of: log))"))
                #expect(head["nodes"] as? Int == 3 && head["lost"] as? Int == 0 && head["part"] as? Double == 1)
                let names = try Binary.text(of: file + ".names").split(separator: "\n").map(Self.json)
                let permissions = try FileManager.default.attributesOfItem(atPath: file + ".names")[.posixPermissions]
                #expect(permissions as? Int == 0o600)
                let keys = head["keys"] as? [[String: Any]] ?? []
                let requests = try lines.dropFirst().map(Self.json)
                func expect(_ name: String, had tokens: Double, _ outcomes: [String: Int], node: Int) throws {
                    let number = names.first { $0["name"] as? String == name }?["key"] as? Int
                    let had = keys.first { $0["key"] as? Int == number }?["tokens"] as? Double
                    #expect(abs((had ?? -1) - tokens) < 0.01, "\(name) had \(had ?? -1)")
                    let own = requests.filter { $0["key"] as? Int == number }
                    let counts = Dictionary(grouping: own) { $0["outcome"] as? String ?? "" }.mapValues(\.count)
                    #expect(counts == outcomes && own.allSatisfy { $0["node"] as? Int == node }, "\(name)")
                }
                try expect("used", had: 3, ["allowed": 3, "limited": 1], node: 2)
                try expect("new", had: 5, ["allowed": 5, "limited": 2], node: 3)
                try expect("own", had: 10, ["allowed": 1], node: 2)
                #expect(requests.count == 12 && !Binary.text(of: file).contains("used"))

                let again = try Binary.run("record", file, "--http", "127.0.0.1:\(node.httpPort)")
                #expect(again.code == 1 && again.errors.contains("exists"))
            }
        }
    }
}
