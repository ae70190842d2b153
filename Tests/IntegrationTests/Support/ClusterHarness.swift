import Foundation
import Testing
import TestSupport

/// Real `millrace serve` processes on this machine. Each has its own folder and ports.
final class ClusterHarness {
    /// The format in which this program writes its log.
    static let newestFormat = 16
    final class Node {
        let id: Int
        let host: String
        let peerPort: Int
        let respPort: Int
        let httpPort: Int
        /// For embedded clients.
        let clientPort: Int
        let grpcPort: Int
        let dataFolder: String
        let log: String
        /// Whether it is on the list from which the cluster is formed. The others join it later.
        let isFounder: Bool
        /// Further arguments of `serve`, from the next start on.
        var extraArguments: [String] = []
        /// Further variables, from the next start on.
        var environment: [String: String] = [:]
        /// The program to start instead of the one under test.
        var program: String?
        /// Whether it goes on answering after SIGTERM for as long as it does by default.
        var delaysStop: Bool = false
        /// The host by which the other nodes know it, if not ``host``.
        var announcedHost: String?
        /// The token that ``get(_:timeout:)`` sends.
        var token: String?
        fileprivate(set) var process: ChildProcess?
        /// The decision logs, one for each start.
        fileprivate(set) var decisionLogs: [String] = []
        fileprivate(set) var isPaused = false

        fileprivate init(id: Int, host: String, ports: ArraySlice<Int>, folder: TemporaryFolder, isFounder: Bool) {
            self.isFounder = isFounder
            self.id = id
            self.host = host
            let ports = Array(ports)
            (peerPort, respPort, httpPort, clientPort, grpcPort) = (ports[0], ports[1], ports[2], ports[3], ports[4])
            dataFolder = folder.file("data-\(id)")
            log = folder.file("log-\(id)")
        }

        /// Where the other nodes reach it.
        var address: String { "\(announcedHost ?? host):\(peerPort)" }

        var isRunning: Bool { process.map { $0.ended == nil } ?? false }

        func get(_ path: String, timeout: Double = 5) throws -> HTTPAnswer {
            try HTTPCall.send(
                "GET \(path)", host: host, port: httpPort,
                headers: token.map { ["Authorization": "Bearer \($0)"] } ?? [:], timeout: timeout)
        }

        func client(timeout: Double = 10) throws -> RESPClient {
            try RESPClient(host: host, port: respPort, timeout: timeout)
        }

        /// The owner of each range, as this node sees it.
        func owners() throws -> [Int?] {
            (try get("/v1/cluster").json["ranges"] as? [[String: Any]] ?? []).map { $0["owner"] as? Int }
        }

        /// The value of a metric without labels.
        func metric(_ name: String) throws -> Double {
            let line = try get("/metrics").body.split(separator: "\n").first { $0.hasPrefix(name + " ") }
            return try #require(line.flatMap { Double($0.dropFirst(name.count + 1)) }, "\(name)")
        }

        /// The node's whole log output.
        var logText: String { Binary.text(of: log) }

        /// The format of the cluster's log, as the node sees it; nil if it does not say.
        var logFormat: Int? { (try? get("/v1/cluster"))?.json["logFormat"] as? Int }

        /// The end of the node's log output, for the message of a failing test.
        var logTail: String { logText.split(separator: "\n").suffix(25).joined(separator: "\n") }
    }

    let folder: TemporaryFolder
    let nodes: [Node]
    private let binary: String
    private let network: TestNetwork?
    /// The ranges of the `CL.THROTTLE` keys that were looked up.
    private var ranges: [String: Int] = [:]

    private init(nodes founders: Int, spares: Int, in network: TestNetwork?) throws {
        let count = founders + spares
        self.network = network
        binary = try Binary.path()
        let folder = try TemporaryFolder()
        self.folder = folder
        let ports = try FreePorts.take(5 * count)
        nodes = (1...count).map { id in
            Node(
                id: id, host: network?.address(of: id) ?? "127.0.0.1", ports: ports[(5 * id - 5)..<(5 * id)],
                folder: folder, isFounder: id <= founders)
        }
    }

    /// Runs `body` with a formed cluster, and always ends all processes. The nodes use the loopback interface, or
    /// `network`. The spares are not started, and do not belong to the cluster yet. `prepare` sees each node before any
    /// starts, and `beforeStart` each founder when those before it are running.
    static func run<Result>(
        nodes count: Int, spares: Int = 0, in network: TestNetwork? = nil, with arguments: [String] = [],
        prepare: (Node) -> Void = { _ in }, beforeStart: (Node) -> Void = { _ in }, leavingDead dead: Int? = nil,
        _ body: (ClusterHarness) throws -> Result
    ) throws -> Result {
        let cluster = try ClusterHarness(nodes: count, spares: spares, in: network)
        defer { cluster.destroy() }
        for node in cluster.nodes {
            node.extraArguments = arguments
            prepare(node)
        }
        for node in cluster.nodes where node.isFounder && node.id != dead {
            beforeStart(node)
            try cluster.start(node)
        }
        try cluster.waitUntilWhole()
        return try body(cluster)
    }

    private func destroy() {
        for node in nodes { node.process?.send(SIGKILL) }
        for node in nodes { node.process?.destroy() }
    }

    // MARK: Processes

    /// The value of `--cluster`.
    var members: String { nodes.filter(\.isFounder).map { "\($0.id)=\($0.address)" }.joined(separator: ",") }

    func arguments(of node: Node) -> [String] {
        let grpc: [String] = ["--grpc", "\(node.host):\(node.grpcPort)"]
        // The harness asks for `/readyz` like a load balancer, but needs no time to notice a stop.
        let stop: [String] = node.program == nil && !node.delaysStop ? ["--stop-delay", "0s"] : []
        return [
            "serve", "--node", "\(node.id)",
        ]
            + (node.isFounder
                ? ["--cluster", members]
                : ["--join", nodes[1].address + "," + nodes[2].address, "--address", node.address])
            + [
                "--data", node.dataFolder, "--resp",
                "\(node.host):\(node.respPort)", "--http", "\(node.host):\(node.httpPort)", "--clients",
                "\(node.host):\(node.clientPort)",
            ] + grpc + stop + (network == nil ? [] : ["--insecure"]) + node.extraArguments
    }

    func start(_ node: Node) throws {
        precondition(!node.isRunning, "node \(node.id) runs already")
        let decisions = folder.file("decisions-\(node.id)-\(node.decisionLogs.count)")
        node.decisionLogs.append(decisions)
        node.isPaused = false
        let program = node.program ?? binary
        let command = try network?.command(at: node.id, program) ?? [program]
        node.process = try ChildProcess(
            command[0], Array(command.dropFirst()) + arguments(of: node) + ["--decision-log", decisions],
            environment: node.environment, output: node.log, errors: node.log)
    }

    /// Kills the process with `kill -9`.
    func kill(_ node: Node) {
        node.process?.send(SIGKILL)
        _ = node.process?.wait(upTo: 30)
    }

    /// Pauses the process with SIGSTOP. Its connections stay open.
    func freeze(_ node: Node) {
        node.isPaused = true
        node.process?.send(SIGSTOP)
    }

    func thaw(_ node: Node) {
        node.process?.send(SIGCONT)
        node.isPaused = false
    }

    /// Sends SIGTERM. Returns how the process ended, or nil if it did not end in time.
    func terminate(_ node: Node, within seconds: Double = 20) -> ChildProcess.End? {
        node.process?.send(SIGTERM)
        return node.process?.wait(upTo: seconds)
    }

    /// Sends a signal to all nodes at once, and waits until they have ended.
    func endAll(with signal: Int32) {
        for node in nodes { node.process?.send(signal) }
        for node in nodes {
            let end = node.process?.wait(upTo: 30)
            #expect(end == (signal == SIGKILL ? .signalled(signal) : .exited(0)), "\(node.logTail)")
        }
    }

    /// Starts the nodes that are not running, and waits until the cluster is whole.
    func startAll() throws {
        for node in nodes where !node.isRunning { try start(node) }
        try waitUntilWhole()
    }

    /// The processes that ended by themselves, with the end of their log output.
    var fallen: [String] {
        nodes.filter { !$0.isRunning }.map { "node \($0.id): \($0.process?.ended as Any)\n\($0.logTail)" }
    }

    // MARK: The state of the cluster

    /// Waits until all running nodes can decide and every range has a running owner.
    func waitUntilWhole(within seconds: Double = 60) throws {
        let running = nodes.filter { $0.isRunning && !$0.isPaused }
        let isWhole = eventually(within: seconds, every: 0.05) {
            running.allSatisfy { node in
                guard (try? node.get("/readyz"))?.status == 200, let owners = try? node.owners(), owners.count == 64
                else { return false }
                return owners.allSatisfy { owner in running.contains { $0.id == owner } }
            }
        }
        if !isWhole {
            let logs = nodes.map { "--- node \($0.id), \($0.process?.ended as Any)\n\($0.logTail)" }.joined(
                separator: "\n")
            throw HarnessError("the cluster did not become whole within \(seconds) s\n\(logs)")
        }
    }

    /// The leader according to a majority of the nodes.
    func leader(within seconds: Double = 20) throws -> Node {
        var found: Node?
        _ = eventually(within: seconds) {
            let running = nodes.filter { $0.isRunning && !$0.isPaused }
            let named = running.compactMap { (try? $0.get("/v1/cluster").json)?["leader"] as? Int }
            found = running.first { node in named.count(where: { $0 == node.id }) * 2 > nodes.count }
            return found != nil
        }
        guard let found else { throw HarnessError("no leader within \(seconds) s") }
        return found
    }

    /// The node that owns the range of a `CL.THROTTLE` key. Call it first while the key's node is not under load.
    func owner(ofKey key: String, askedAt node: Node) throws -> Node {
        var owner: Node?
        _ = try eventually(within: 20) {
            guard let range = try range(ofKey: key, askedAt: node) else { return false }
            let id: Int? = try node.owners()[range]
            owner = nodes.first { $0.id == id }
            return owner != nil
        }
        guard let owner else { throw HarnessError("node \(node.id) knows no owner of \(key)") }
        return owner
    }

    /// A look puts the key on the node's list of keys, and changes neither its usage nor its rate.
    private func range(ofKey key: String, askedAt node: Node) throws -> Int? {
        if let known = ranges[key] { return known }
        _ = try node.client().ask("CL.THROTTLE", key, "0", "1", "1", "0")
        let listed = try node.get("/v1/keys?top=1000").json["keys"] as? [[String: Any]] ?? []
        ranges[key] = listed.first { $0["key"] as? String == key }?["range"] as? Int
        return ranges[key]
    }

    /// A key for each node that the node owns. It tries `name-0`, `name-1` and so on.
    func keys(_ name: String) throws -> [Int: String] {
        var found: [Int: String] = [:]
        for i in 0..<200 where found.count < nodes.count {
            let key = "\(name)-\(i)"
            let owner = try owner(ofKey: key, askedAt: nodes[0])
            if found[owner.id] == nil { found[owner.id] = key }
        }
        guard found.count == nodes.count else { throw HarnessError("no key of \(name) for some node: \(found)") }
        return found
    }

    /// Applies a rules file in JSON, whatever that loses, and waits until all running nodes have it.
    func apply(_ rules: String) throws {
        let answer = try HTTPCall.send("PUT /v1/rules?force=true", port: nodes[0].httpPort, body: rules)
        guard answer.status == 200 else { throw HarnessError("\(rules) was not applied: \(answer)") }
        // This call waits for all changes so far.
        for node in nodes.dropFirst() where node.isRunning { _ = try node.get("/v1/rules") }
    }

    /// All admissions of all processes so far.
    func admissions() throws -> [LoggedAdmission] { try DecisionLogReader.all(nodes.flatMap(\.decisionLogs)) }
}
