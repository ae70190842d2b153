import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Tests with redis-py and Valkey GLIDE, which are not our own clients.
    @Suite(.timeLimit(.minutes(5)))
    struct RedisClientTests {
        private static func arguments(_ scenario: String, _ cluster: ClusterHarness) -> [String] {
            [Repository.file("Tests/Fixtures/redis-clients.py").path, scenario] + cluster.nodes.map { "\($0.respPort)" }
        }

        /// Waits until all running nodes name the same running node as the primary.
        private static func primary(of cluster: ClusterHarness) throws -> ClusterHarness.Node {
            var primary: ClusterHarness.Node?
            _ = try eventually(within: 30) {
                let running = cluster.nodes.filter(\.isRunning)
                let answers = try running.map { try $0.client().ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "millrace") }
                primary = running.first { node in
                    answers.allSatisfy { $0 == .array([.bulk(node.host), .bulk("\(node.respPort)")]) }
                }
                return primary != nil
            }
            return try #require(primary, "the nodes do not agree on a primary")
        }

        @Test("Clients work with their defaults")
        func defaults() throws {
            let python = try Tool.path("python3")
            try ClusterHarness.run(nodes: 3) { cluster in
                let redis = try Binary.run(program: python, Self.arguments("defaults", cluster), within: 120)
                #expect(
                    redis.output == """
                        pipeline [0, 5, 0] [1, 5, 0]
                        pipeline [0, 5, 0] [1, 5, 0]
                        asyncio [0, 5, 4]
                        aborted [0, 5, 4]
                        refund [0, 5, 2] [0, 5, 3]
                        delete 1 [0, 5, 4]
                        increx [2, 2] b'2' [2, 0]
                        databases [0, 5, 4] [0, 5, 4] [0, 5, 3]
                        script [0, 5, 4] [0, 5, 3]
                        script in a pipeline [0, 5, 2]
                        info 7.2.0 master

                        """, "\(redis.errors)")
                let glide = try Binary.run(program: python, Self.arguments("glide", cluster), within: 120)
                #expect(
                    glide.output == String(repeating: "glide [0, 5, 4] [0, 5, 3] [0, 5, 2]\n", count: 2),
                    "\(glide.errors)")
            }
        }

        @Test("redis-py follows the primary when it is killed and when it stops, and the primary then stays")
        func failover() throws {
            let python = try Tool.path("python3")
            try ClusterHarness.run(nodes: 3) { cluster in
                for isKilled in Tier.sample([true, false]) {
                    let old = try Self.primary(of: cluster)
                    let log = cluster.folder.file("client-\(isKilled)")
                    let client = try ChildProcess(python, Self.arguments("failover", cluster), output: log, errors: log)
                    defer { client.destroy() }
                    try #require(
                        eventually(within: 60) { Binary.text(of: log).contains("loading \(old.respPort)\n") },
                        "\(Binary.text(of: log))")
                    if isKilled { cluster.kill(old) } else { #expect(cluster.terminate(old) == .exited(0)) }
                    #expect(client.wait(upTo: 60) == .exited(0), "\(Binary.text(of: log))")
                    let new = try Self.primary(of: cluster)
                    let expected =
                        "message millrace 127.0.0.1 \(old.respPort) 127.0.0.1 \(new.respPort)\nuses \(new.respPort)\n"
                    #expect(Binary.text(of: log).contains(expected), "\(Binary.text(of: log))")
                    try cluster.startAll()
                    #expect(try Self.primary(of: cluster).id == new.id)
                }
            }
        }
    }
}
