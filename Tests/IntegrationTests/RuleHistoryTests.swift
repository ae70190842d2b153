import Foundation
import Testing

extension SystemTests {
    /// `millrace rules history` and `millrace rules rollback`.
    @Suite(.timeLimit(.minutes(3)))
    struct RuleHistoryTests {
        @Test("A rule goes back to an earlier version at all nodes, and its empty bucket stays empty")
        func rollBack() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let http = cluster.nodes.map { "127.0.0.1:\($0.httpPort)" }
                func rules(_ arguments: String..., node: Int = 0) throws -> String {
                    let result = try Binary.run(
                        program: Binary.path(), ["rules"] + arguments + ["--http", http[node]])
                    #expect(result.code == 0, "\(result)")
                    return result.output
                }
                func apply(burst: Int) throws {
                    let text = "rules: [{name: api, rate: {tokens: 1, per: 24h}, burst: \(burst)}]"
                    _ = try rules("apply", "-f", cluster.folder.write("rules.yaml", text))
                }
                func ask() throws -> [Int64]? {
                    try cluster.nodes[0].client().ask("MR.ACQUIRE", "api", "k").integers
                }
                try apply(burst: 5)
                var admitted = 0
                for _ in 0..<8 where try ask()?.first == 0 { admitted += 1 }
                #expect((3...5).contains(admitted), "\(admitted) of 5")
                try apply(burst: 6)
                _ = try rules("delete", "api", "--force")

                let history = try rules("history", "api", node: 1)
                let lines = history.split(separator: "\n")
                let versions = lines.filter { $0.hasPrefix("version") }
                #expect(
                    versions.count == 3 && versions.allSatisfy { $0.hasSuffix("user:\(NSUserName())") }, "\(history)")
                #expect(lines.contains { $0.hasPrefix("  - api") } && lines.contains { $0.hasPrefix("  ~ api") })
                let first = String(try #require(versions.last).split(separator: " ")[1])

                _ = try rules("rollback", first, node: 2)
                #expect(try eventually(within: 10) { try ask()?[1] == 5 })
                for _ in 0..<8 where try ask()?.first == 0 { admitted += 1 }
                #expect(admitted <= 5, "the bucket was refilled: \(admitted) of 5")
                let future = try Binary.run("rules", "rollback", "999999", "--http", http[0])
                #expect(future.code == 1 && future.errors.contains("no version 999999 yet"), "\(future)")
                let guessed = try Binary.run("rules", "rollback", "1", "--force", "--http", http[2])
                #expect(guessed.code == 0 && guessed.errors.contains("this has deleted api"), "\(guessed)")
                #expect(cluster.fallen.isEmpty)
            }
        }
    }
}
