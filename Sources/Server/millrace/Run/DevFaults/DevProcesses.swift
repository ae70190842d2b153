import MillraceServer

/// The processes of all nodes of `millrace dev`. It keeps them, their disks and their links as the faults demand.
actor DevProcesses {
    private let cluster: DevCluster
    private let board: FaultBoard
    private var processes: [DevProcess]
    private var faults = FaultsInForce()

    /// - Parameter file: where `cluster` is saved.
    init(of cluster: DevCluster, savedIn file: String) throws(StartFailure) {
        let board = try FaultBoard(of: cluster)
        self.cluster = cluster
        self.board = board
        processes = cluster.nodes.map { DevProcess(node: $0, clusterFile: file, board: board) }
    }

    /// The nodes that are neither down nor frozen.
    var running: [Int] { cluster.nodes.filter { faults.process(of: $0) == .running } }

    /// Starts the nodes that should run, and waits until they are ready. It does not wait while a fault may keep them
    /// from that.
    func start() async throws {
        try apply()
        while !faults.separatesNodes, processes.contains(where: \.isStarting) {
            try await Task.sleep(for: FaultBoard.pollInterval)
        }
    }

    /// The fault is in force on return.
    func begin(_ number: Int, _ effect: RealFault.Effect, at nodes: [Int]) throws(StartFailure) {
        faults.begin(number, effect, at: nodes)
        try apply()
    }

    /// Ends a fault, and waits until the nodes that start again are ready.
    func end(_ number: Int) async throws {
        faults.end(number)
        try await start()
    }

    /// Runs until it is cancelled. Throws if a node ends by itself, as `millrace dev` without faults would end, too.
    func watch() async throws {
        while true {
            try apply()
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    func reload() { for process in processes { process.reload() } }

    func endAll() { for i in processes.indices { processes[i].end() } }

    private func apply() throws(StartFailure) {
        for i in processes.indices { try check(&processes[i]) }
        for node in cluster.nodes {
            board[diskDelayOf: node] = faults.diskDelay(of: node)
            for other in cluster.nodes { board[linkFrom: node, to: other] = faults.link(between: node, and: other) }
        }
        for i in processes.indices { try processes[i].change(to: faults.process(of: processes[i].node)) }
    }

    /// A node gives up on a disk that hangs. It then starts again, as it would under a service manager.
    private func check(_ process: inout DevProcess) throws(StartFailure) {
        guard let status: CInt = process.unexpectedEnd else { return }
        guard status == StartFailure.Code.disk.exitCode, !process.isStarting || board[diskDelayOf: process.node] > .zero
        else {
            let codes: [StartFailure.Code] = [.bug, .disk, .temporary, .configuration, .corrupted]
            throw StartFailure(
                codes.first { $0.exitCode == status } ?? .failed, "node \(process.node) has ended with status \(status)"
            )
        }
        process.end()
    }
}
