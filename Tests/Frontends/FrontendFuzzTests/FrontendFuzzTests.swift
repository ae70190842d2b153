import MillraceBasics
import MillraceLimiterCore
import MillraceSimulator
import TestSupport
import Testing

/// Whole nodes in virtual time that get changed Redis commands and HTTP bodies, while a node dies and comes back.
@Suite struct FrontendFuzzTests {
    /// Drained slow buckets, requests for more than a bucket holds, reads, and fill times of decades.
    private static let commands = [
        String(repeating: "CL.THROTTLE x 0 1 1152921504\r\n", count: 9),
        "CL.THROTTLE k1 4 1 40 5\r\n", "CL.THROTTLE k1 4 1 40 6\r\nPING\r\n", "CL.THROTTLE k2 4 1 3600\r\n",
        "CL.THROTTLE k2 4 1 3600 0\r\nCL.THROTTLE k2 4 1 3600\r\n", "CL.THROTTLE k3 4 5 31536000\r\n",
        "GCRA k4 9 10 1.5 TOKENS 2\r\n", "MR.ACQUIRE r k1\r\nMR.ACQUIRE r k1 20\r\nMR.ACQUIRE r k1 0\r\n",
        "MR.ACQUIRE r k2 5 CRITICAL\r\n", "MR.ACQUIRE yearly k1\r\nMR.ACQUIRE yearly k1 0\r\n",
        "*3\r\n$10\r\nMR.ACQUIRE\r\n$1\r\nr\r\n$2\r\nk3\r\n",
    ]
    /// Windows, resets and plans.
    private static let accountCommands: [String] = [
        "INCREX k1 BYINT 2 UBOUND 9 PX 300 ENX\r\nGET k1\r\n",
        "INCREX k2 BYINT 7 UBOUND 9 SATURATE EX 1\r\nPTTL k2\r\n",
        "INCREX k1 BYINT -1 LBOUND 0\r\nINCREX k3 UBOUND 1 EXAT 4000000000\r\n", "DEL k1 k2\r\nTTL k1\r\n",
        "MR.ACQUIRE sold k1 2\r\nMR.ACQUIRE sold k1 9 PLAN pro\r\n",
        "DECRBY k1 7\r\nSET k2 9223372036854775807 PX 50\r\n",
    ]
    private static let bodies = [
        #"{"rule":"r","key":"k1","cost":1}"#, #"{"rule":"r","key":"k1","cost":20,"waitMs":500}"#,
        #"{"rule":"yearly","key":"k1","waitMs":9223372036854775807}"#, #"{"rule":"yearly","key":"k2","cost":0}"#,
        #"{"permits":[{"rule":"r","key":"k2","cost":2},{"rule":"yearly","key":"k3"}]}"#,
        #"{"rule":"r","key":"k2","cost":5,"ttlMs":900}"#, #"{"rule":"r","key":"k3","cost":300000}"#,
    ]

    @Test("Nodes survive what clients write through a failover, and then serve everybody", arguments: [false, true])
    func changedRequests(toAccounts: Bool) throws {
        let corpus: [String] = toAccounts ? Self.accountCommands : Self.commands
        var decisions = 0
        for number in FuzzRun("clusters with changed commands and bodies", usually: 4) {
            let seed = UInt64(number)
            let nodes = try AttackedNodes(
                seed: seed,
                commands: Mutator(corpus: corpus, words: ["\r\n", " ", "k1", "r", "yearly"], seed: seed),
                bodies: Mutator(corpus: Self.bodies, words: ["k1", "\"", ",", "r", "yearly"], seed: seed, nests: true))
            nodes.attack(for: 300 * millisecond)
            nodes.cluster.crash(Int(seed % 3), restartingAfter: 900 * millisecond)
            nodes.attack(for: 1_500 * millisecond)
            decisions += nodes.decisions
            #expect(nodes.cluster.run(atMost: 5 * second) { $0.isServedOnce }, "seed \(seed)")
            // The cluster's ledgers take each request for one to a token bucket, so they cannot judge accounts.
            let problems: [String] = toAccounts ? nodes.cluster.failures : nodes.cluster.problems()
            for node in nodes.cluster.living {
                let reply = nodes.reply(to: "MR.ACQUIRE r new-\(node)", at: node)
                #expect(reply.hasPrefix("*5\r\n:0\r\n"), "seed \(seed): node \(node + 1) answers \(reply)")
                let counted: String = nodes.reply(to: "INCREX new-\(node) UBOUND 1 EX 9 ENX", at: node)
                #expect(counted == "*2\r\n:1\r\n:1\r\n", "seed \(seed): node \(node + 1) answers \(counted)")
            }
            #expect(problems.isEmpty, "seed \(seed): \(problems)")
        }
        #expect(decisions > FuzzRun.share(of: 1_000), "too few of the changed requests reach a node")
    }
}

private let millisecond: Int64 = 1_000_000
private let second: Int64 = 1_000_000_000

/// A cluster whose clients send changed commands and bodies to all living nodes.
private final class AttackedNodes {
    let cluster: SimulatedCluster
    private var commands: Mutator
    private var bodies: Mutator
    private var commits: Mutator
    private var frontends: [Int: SimulatedFrontends] = [:]
    /// The number of decisions that have reached clients.
    private(set) var decisions = 0

    init(seed: UInt64, commands: Mutator, bodies: Mutator) throws {
        self.commands = commands
        self.bodies = bodies
        commits = Mutator(corpus: [#"{"actual":1}"#, #"{"actual":4}"#], words: [], seed: seed)
        var options = SimulatedCluster.Options()
        options.nodes = 3
        options.rules = [
            try Rule(name: "r", limit: Limit(tokens: 100, per: second, burst: 20), onLimit: .delay(second)),
            try Rule(name: "yearly", limit: Limit(tokens: 5, per: 365 * 86_400 * second, burst: 5)),
            try Rule(name: "sold", limit: Limit(tokens: 100, per: second, burst: 20)).with(
                quotas: [Quota(tokens: 5, per: .duration(second / 2))], plans: [Plan(name: "pro", quotas: [])]),
        ]
        cluster = SimulatedCluster(seed: seed, options: options)
        cluster.keepsDecisions = true
        cluster.form()
    }

    /// The front ends of a node. A new process has new ones.
    private func frontends(of node: Int) -> SimulatedFrontends {
        if let known = frontends[node], known.isAlive { return known }
        let new = SimulatedFrontends(cluster, node: node)
        frontends[node] = new
        return new
    }

    func attack(for time: Int64) {
        let end = cluster.time + time
        while cluster.time < end {
            for node in cluster.living {
                let frontends = frontends(of: node)
                for _ in 0..<3 { frontends.send(commands.next()) }
                // A changed command may lack its end, and swallow all that follow.
                if commands.below(8) == 0 { frontends.reconnect() }
                switch bodies.below(4) {
                case 0: frontends.reserve(bodies.next(), commit: commits.next())
                case 1: frontends.charge(bodies.next())
                default: frontends.post(bodies.next())
                }
            }
            cluster.run(for: 10 * millisecond)
            for node in cluster.living { decisions += frontends(of: node).settle() }
        }
    }

    /// The reply to one command on a new connection.
    func reply(to command: String, at node: Int) -> String {
        let frontends = frontends(of: node)
        frontends.reconnect()
        frontends.send(Array("\(command)\r\n".utf8))
        _ = cluster.run(atMost: second) { _ in
            _ = frontends.settle()
            return !frontends.replies.isEmpty
        }
        return frontends.replies
    }
}
