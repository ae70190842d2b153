import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Limiter libraries, unmodified, with three nodes as their Redis.
    @Suite(.timeLimit(.minutes(10)))
    struct LibraryTests {
        private func check(_ arguments: [String], _ cluster: ClusterHarness) throws {
            let ports: String = cluster.nodes.map { "\($0.respPort)" }.joined(separator: ",")
            let result: Binary.Result = try Binary.run(
                program: Tool.path("python3"),
                ["-B", Repository.file("Tests/Fixtures/libraries/check.py").path, ports] + arguments, within: 500,
                environment: ["PATH": ProcessInfo.processInfo.environment["PATH"] ?? ""])
            #expect(result.code == 0, "\(result.output)\(result.errors.suffix(3_000))")
        }

        @Test func librariesRefuseResetAndExpire() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let few: [String] = [
                    "limits-moving", "limits-sliding", "limits-respaced", "traefik",
                ]
                try check(Tier.isLong ? ["all"] : few, cluster)
                #expect(try !cluster.nodes[0].get("/v1/cluster").body.contains("has refused"))
            }
        }

        @Test func noCountIsLostOrRepeatedWhenTheLeaderIsKilled() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let leader: ClusterHarness.Node = try cluster.leader()
                try check(["failover", "\(try #require(leader.process).pid)"], cluster)
                #expect(leader.process?.ended != nil)
                cluster.kill(leader)
            }
        }

        @Test func anUnknownScriptShowsEverywhereUnlessItIsMapped() throws {
            // The SHA-1 of "abc".
            let digest: String = "a9993e364706816aba3e25717850c26c9cd0d89d"
            let mapping: [String] = ["--redis-script", "\(digest)=kong"]
            try ClusterHarness.run(nodes: 2, prepare: { if $0.id == 2 { $0.extraArguments = mapping } }) { cluster in
                let (first, second, call) = (cluster.nodes[0], cluster.nodes[1], ["EVAL", "abc", "1", "k", "9"])
                let replies: [Reply] = try first.client().ask(all: [["CLIENT", "SETNAME", "shop"], call, call])
                #expect(replies[2].errorText?.contains(digest) == true)
                #expect(try second.client().ask(call) == .integer(0))
                #expect(try eventually(within: 30) { try second.get("/v1/cluster").body.contains(digest) })
                let status: String = try Binary.run("status", "--http", "127.0.0.1:\(second.httpPort)").output
                #expect(status.contains("Node 1 has refused the unknown script \(digest) from 127.0.0.1:"), "\(status)")
                #expect(try eventually(within: 30) { try first.get("/metrics").body.contains(#"(shop)"} 2"#) })
                #expect(Binary.text(of: first.log).ranges(of: digest).count == 1)
                let scripts: [[String]] = (1...20).map { ["EVAL", "abc\($0)", "0"] }
                _ = try first.client().ask(all: scripts + [["SET", "v", "x"]])
                #expect(try eventually(within: 30) { try second.get("/v1/cluster").body.contains("and 9 more") })
                #expect(try second.get("/v1/cluster").body.contains("that is not an integer"))
            }
        }
    }
}
