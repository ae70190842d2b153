import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// The third promise, on real processes.
    @Suite(.timeLimit(.minutes(10)))
    struct BillsUnderFireTests {
        /// 1 July 2027, in seconds since 1970.
        private let july: Int = 1_814_400_000

        @Test("The export equals the successes through kills, pauses, cuts, a month's end and a backup")
        func exactly() throws {
            let (network, clock) = (try TestNetwork(nodes: 3), try FakeWallClock())
            let error: Int = july - 900 - clock.now
            try clock.set(error: error)
            try ClusterHarness.run(nodes: 3, in: network, prepare: { $0.environment = clock.environment }) { cluster in
                // A crash may cost six seconds of refill. With a minute's burst, every refusal is wrong.
                let rule: String = "rules: [{name: api, rate: 6000000/minute, quota: 100000000/month}]"
                try run("rules", "apply", cluster.folder.write("rules.yaml", rule), at: cluster)
                try run("key", "set", "api", "prepaid", "--quota", "0/month", at: cluster)
                let callers: [BilledCaller] = (0..<8).map {
                    BilledCaller(name: "\($0)", nodes: cluster.nodes.map { ($0.host, $0.httpPort) })
                }
                defer { for caller in callers { caller.stop() } }
                try BilledCaller.proceed(callers)
                for _ in 0..<(Tier.isLong ? 10 : 1) { try injure(cluster, network, under: callers) }
                // The other half goes on calling.
                try BilledCaller.hold(callers.prefix(4)) {
                    try clock.set(error: error + july - clock.now)
                    try #require(
                        try eventually(within: 60, every: 0.5) {
                            _ = try? run("clock", "sync", at: cluster)
                            return try !export(cluster, "--previous").isEmpty
                        })
                    cluster.endAll(with: SIGKILL)
                    try cluster.startAll()
                }
                try BilledCaller.proceed(callers)
                try BilledCaller.hold(callers[...]) { try restore(cluster) }
                for caller in callers { caller.stop() }
                try #require(eventually(within: 60) { callers.allSatisfy(\.hasStopped) })
                // June's bill is final in the middle of July, however short a time the cluster has run.
                try clock.set(error: clock.error + 16 * 86_400)
                try compare(callers.map(\.books), with: cluster)
            }
        }

        private func injure(_ cluster: ClusterHarness, _ network: TestNetwork, under callers: [BilledCaller]) throws {
            cluster.kill(try cluster.leader())
            try BilledCaller.proceed(callers)
            try cluster.startAll()
            let paused: ClusterHarness.Node = try cluster.leader()
            cluster.freeze(paused)
            try BilledCaller.proceed(callers)
            cluster.thaw(paused)
            let alone: Int = try cluster.leader().id
            try network.cut((1...3).filter { $0 != alone }.map { (alone, $0) })
            try BilledCaller.proceed(callers)
            try network.heal()
            try cluster.waitUntilWhole()
        }

        private func restore(_ cluster: ClusterHarness) throws {
            let (file, folder, first) = (cluster.folder.file("backup"), cluster.folder.file("new"), cluster.nodes[0])
            try #require(eventually(within: 60) { (try? run("backup", file, at: cluster)) != nil })
            cluster.endAll(with: SIGKILL)
            try #require(
                try Binary.run("restore", file, "--node", "1", "--address", first.address, "--data", folder).code == 0)
            first.extraArguments = ["--cluster", "1=\(first.address)", "--data", folder]
            try cluster.start(first)
            try cluster.waitUntilWhole()
            try #require(eventually(within: 60) { (try? run("close-restore", at: cluster)) != nil })
        }

        private func compare(_ books: [BilledCaller.Books], with cluster: ClusterHarness) throws {
            #expect(books.flatMap(\.surprises) == [])
            let isFinal: Bool = try eventually(within: 60, every: 1) {
                _ = try? run("clock", "sync", at: cluster)
                return try export(cluster, "--previous").allSatisfy(\.final)
            }
            #expect(isFinal)
            let (june, current) = (try export(cluster, "--previous"), try export(cluster))
            #expect(Set(june.map(\.end) + current.map(\.start)) == ["2027-07-01T00:00:00Z"])
            #expect(
                june.count == 5 && current.count == 5 && !current.contains(where: \.final))
            let used = Dictionary(books.flatMap(\.used).map { ($0, $1) }, uniquingKeysWith: +)
            #expect(Dictionary((june + current).map { ($0.key, Int($0.used)) }, uniquingKeysWith: +) == used)
            #expect((june + current).allSatisfy { $0.fromCredits == ($0.key == "prepaid" ? $0.used : 0) })
            let left: Int = books.flatMap(\.credits.values).reduce(0, +) - (used["prepaid"] ?? 0)
            #expect(try cluster.nodes[0].get("/v1/rules/api/keys/prepaid").json["credits"] as? Int == left)
            print(
                "  \(books.map(\.calls).reduce(0, +)) calls, \(books.map(\.unanswered).reduce(0, +)) repeats"
            )
        }

        private func export(_ cluster: ClusterHarness, _ options: String...) throws -> [UsageRow] {
            let text: String = try run(["usage", "api", "--json"] + options, at: cluster)
            return try JSONDecoder().decode(CommandDesk.Listed.self, from: Data(text.utf8)).usage ?? []
        }

        private func run(_ words: String..., at cluster: ClusterHarness) throws { _ = try run(words, at: cluster) }

        private func run(_ words: [String], at cluster: ClusterHarness) throws -> String {
            let nodes: String = cluster.nodes.map { "\($0.host):\($0.httpPort)" }.joined(separator: ",")
            let result: Binary.Result = try Binary.run(program: Binary.path(), words + ["--http", nodes])
            guard result.code == 0 else { throw HarnessError("\(words): \(result)") }
            return result.output
        }
    }
}
