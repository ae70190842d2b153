import Foundation
import Testing

extension SystemTests {
    /// Embedded clients in their own processes. Clients and nodes are killed and frozen at random.
    @Suite(.timeLimit(.minutes(10)))
    struct ClientsUnderFireTests {
        @Test("Clients and nodes together keep the promise while both are killed, restarted and frozen")
        func clients() throws {
            try ClusterHarness.run(nodes: 3) { cluster in try ClientOrdeal(cluster, clients: 8).run() }
        }
    }
}

/// One run with eight clients whose demand exceeds the limits. A random fault happens every third of a second.
private struct ClientOrdeal {
    /// One client. Each new process writes a new decision log.
    private final class Client {
        var process: ChildProcess
        var logs: [String]

        init(_ process: ChildProcess, _ log: String) {
            self.process = process
            logs = [log]
        }
    }

    let cluster: ClusterHarness
    private let clients: [Client]
    private let binary: String
    private let addresses: String

    private static let rules = """
        rules:
          - name: fast
            rate: {tokens: 1000, per: 1s}
            burst: 500
          - name: ample
            rate: {tokens: 2000, per: 1s}
            burst: 4000
          - name: slow
            rate: {tokens: 20, per: 1s}
            burst: 30
          - name: one
            rate: {tokens: 2, per: 1s}
            burst: 1

        """
    /// The streams of each client. The total demand is about twice the limits, but `ample` stays within its own:
    /// owners decide most requests for an empty bucket, and clients must also be killed while they hold allowances.
    private static let streams = ["fast:a:250", "fast:b:30", "slow:c:5", "one:d:1", "slow:e:3:5", "ample:f:100"]

    init(_ cluster: ClusterHarness, clients count: Int) throws {
        self.cluster = cluster
        binary = try Binary.path()
        let file = try cluster.folder.write("rules.yaml", Self.rules)
        let applied = try Binary.run("rules", "apply", "-f", file, "--http", "127.0.0.1:\(cluster.nodes[0].httpPort)")
        guard applied.code == 0 else { throw HarnessError("the rules were not applied: \(applied)") }
        addresses = cluster.nodes.map { "127.0.0.1:\($0.clientPort)" }.joined(separator: ",")
        var clients: [Client] = []
        for i in 0..<count {
            let log = cluster.folder.file("client-\(i)-0")
            clients.append(Client(try Self.start(binary, addresses, cluster.folder, log), log))
        }
        self.clients = clients
    }

    private static func start(
        _ binary: String, _ addresses: String, _ folder: TemporaryFolder, _ log: String
    ) throws -> ChildProcess {
        try ChildProcess(
            binary,
            ["client-load", "--nodes", addresses, "--decision-log", log] + streams.flatMap { ["--stream", $0] },
            output: folder.file("client-output"), errors: folder.file("client-output"))
    }

    func run() throws {
        defer { for client in clients { client.process.destroy() } }
        // Begin without faults, until all clients are connected and served.
        let isServed = try eventually(within: 60) { try areServed(since: 0, alone: 2_000) }
        #expect(
            isServed,
            "the clients are not served: \(Binary.text(of: cluster.folder.file("client-output")).suffix(2_000))")
        let calm = MachineClock.now()
        pause(seconds: 4)
        let calmEnd = MachineClock.now()

        var frozen: [Int: Double] = [:]
        for step in 0..<36 {
            let i = Int.random(in: clients.indices)
            switch Int.random(in: 0..<6) {
            case 0, 1, 2:
                // Kill a client that has allowances, and start another process in its place at once.
                clients[i].process.destroy()
                frozen[i] = nil
                let log = cluster.folder.file("client-\(i)-\(clients[i].logs.count)")
                clients[i].logs.append(log)
                clients[i].process = try Self.start(binary, addresses, cluster.folder, log)
            case 3, 4:
                clients[i].process.send(SIGSTOP)
                frozen[i] = Double(step) + Double.random(in: 0.5...8)
            default: break
            }
            switch step {
            case 8: cluster.kill(cluster.nodes[0])
            case 14: try cluster.start(cluster.nodes[0])
            case 20: cluster.freeze(cluster.nodes[1])
            case 25: cluster.thaw(cluster.nodes[1])
            case 29:
                cluster.kill(cluster.nodes[2])
                try cluster.start(cluster.nodes[2])
            default: break
            }
            pause(seconds: 0.33)
            for (i, until) in frozen where until <= Double(step) {
                clients[i].process.send(SIGCONT)
                frozen[i] = nil
            }
        }
        for i in frozen.keys { clients[i].process.send(SIGCONT) }
        try cluster.waitUntilWhole()
        pause(seconds: 2)
        let healed = MachineClock.now()
        let isServedAgain = try eventually(within: 30, every: 1) { try areServed(since: healed, alone: 200) }
        #expect(isServedAgain, "clients are served again")
        // A graceful shutdown reports the last usage and causes no error.
        clients[0].process.send(SIGTERM)
        #expect(clients[0].process.wait(upTo: 30) == .exited(0))
        for client in clients { client.process.destroy() }

        let noted = try cluster.admissions() + admissions(of: clients)
        let violations = PromiseChecker.violations(noted)
        #expect(violations.isEmpty, "\(violations.prefix(10))")
        #expect(cluster.fallen.isEmpty)
        // In the calm phase, at least half of the limit must be used. This is a weak check, because test machines are
        // busy. EmbeddedClientTests makes it exactly, in virtual time.
        let fast = noted.filter { $0.tolerance == 500_000_000 && $0.emissionInterval == 1_000_000 }
        let byKey = Dictionary(grouping: fast.filter { calm <= $0.at && $0.at < calmEnd }, by: \.bucket)
        let used = Double(byKey.values.map(\.count).max() ?? 0)
        let possible = Double(calmEnd - calm) / 1e6
        #expect(used > 0.5 * possible, "\(used) of \(possible)")
        print(
            "  \(noted.count) admissions, of which \(try admissions(of: clients).count) by clients alone; in the calm phase "
                + String(format: "%.3f of the limit was used", used / possible))
    }

    /// Whether every stream has been admitted since `time`, and clients have admitted more than `alone` by themselves.
    private func areServed(since time: Int64, alone: Int) throws -> Bool {
        let own = try admissions(of: clients).filter { $0.at >= time }
        guard own.count > alone else { return false }
        return Set((own + (try cluster.admissions().filter { $0.at >= time })).map(\.bucket)).count
            >= Self.streams.count
    }

    private func admissions(of clients: [Client]) throws -> [LoggedAdmission] {
        try DecisionLogReader.all(clients.flatMap(\.logs))
    }
}
