import Foundation

/// Something that happens to the network of a cluster, and how much harm it may do.
struct NetworkScenario: Sendable {
    /// The cluster when the scenario begins.
    struct Scene {
        let cluster: ClusterHarness
        let network: TestNetwork
        let leader: Int
        var followers: [Int] { cluster.nodes.map(\.id).filter { $0 != leader } }

        func node(_ id: Int) -> ClusterHarness.Node { cluster.nodes[id - 1] }
    }

    /// Whether faults last as long as real ones, and the bars hold without any allowance for a busy machine.
    static let isLong = ProcessInfo.processInfo.environment["MILLRACE_LONG"] != nil

    let name: String
    /// How long the network stays as `begin` has left it, in seconds.
    let seconds: Double
    /// The maximum time without an admission for a key at a node that is not cut off, in seconds.
    let maximumPause: Double
    /// The same for a key with a token a second, beyond that second.
    let maximumScarcePause: Double
    /// The maximum time from the repair of the network until every node admits again and gives no more errors,
    /// in seconds.
    let maximumRecovery: Double
    /// Breaks something, and returns the nodes that are cut off from the majority.
    let begin: @Sendable (Scene) throws -> Set<Int>

    init(
        _ name: String, seconds: Double, pause: Double = 1.2, scarcePause: Double = 1.2, recovery: Double = 1.5,
        _ begin: @escaping @Sendable (Scene) throws -> Set<Int>
    ) {
        self.name = name
        self.seconds = seconds
        maximumPause = pause
        maximumScarcePause = scarcePause
        maximumRecovery = recovery
        self.begin = begin
    }

    /// What happened in a run, with all times in nanoseconds.
    struct Result: CustomStringConvertible {
        var pause: Int64 = 0
        var scarcePause: Int64 = 0
        var recovery: Int64 = 0
        /// The longest time that any node needed to answer a `PING`. A busy machine delays everything by as much.
        var delay: Int64 = 0
        /// How long the cluster was watched beyond the bar for its recovery.
        var overtime: Int64 = 0
        var violations: [String] = []
        /// The part of all requests that ended with an error or without an answer.
        var failed = 0.0

        var description: String {
            "longest pauses \(milliseconds(pause)) and \(milliseconds(scarcePause)), normal after"
                + " \(milliseconds(recovery)), PING took \(milliseconds(delay))"
        }
    }

    /// The number of times that a machine can delay the same failover: silence, votes, the log, the owner, the caller.
    private static let steps = 5.0

    func isWithinBars(_ result: Result) -> Bool {
        let slack = Self.isLong ? 0 : Double(result.delay) * Self.steps
        return Double(result.pause) < maximumPause * 1e9 + slack
            && Double(result.scarcePause) < maximumScarcePause * 1e9 + slack
            // A cluster that never recovers has its last error when the watching ends.
            && Double(result.recovery) <= maximumRecovery * 1e9 + min(slack, Double(result.overtime) / 2)
    }

    /// Runs the scenario, and watches the cluster for `overtime` seconds longer than it may need to recover.
    func run(
        _ streams: [Stream], on cluster: ClusterHarness, in network: TestNetwork, overtime: Double = 0.1
    ) throws -> Result {
        try cluster.waitUntilWhole()
        let scene = Scene(cluster: cluster, network: network, leader: try cluster.leader().id)
        let load = LoadGenerator(streams + [.ping], at: cluster.nodes)
        pause(seconds: 0.4)
        let start = MachineClock.now()
        let cutOff: Set<Int>
        do { cutOff = try begin(scene) } catch {
            _ = load.stop()
            throw error
        }
        pause(seconds: seconds)
        try network.heal()
        let healed = MachineClock.now()
        let fallen = Set(cluster.nodes.filter { !$0.isRunning }.map(\.id))
        pause(seconds: maximumRecovery + overtime)
        let end = MachineClock.now()
        let record = load.stop()
        for id in fallen { try cluster.start(scene.node(id)) }

        var result = Result(overtime: Int64(overtime * 1e9), violations: record.violations)
        let failed = record.count(.error) + record.count(.lost)
        result.failed = Double(failed) / Double(max(1, record.outcomes.count - record.count(.echoed)))
        let connected = Set(cluster.nodes.map(\.id)).subtracting(cutOff)
        for (i, stream) in streams.enumerated() where !connected.isEmpty {
            if stream.isScarce {
                // Its tokens do not suffice for all nodes. Those that a node gets while it is connected are not
                // missing.
                let longest = record.longestPause(of: i, from: start, to: end)
                result.scarcePause = max(result.scarcePause, longest - stream.emissionInterval)
            } else {
                let longest = connected.map { record.longestPause(of: i, at: [$0], from: start, to: end) }.max()!
                result.pause = max(result.pause, longest)
            }
        }
        // A node that refuses everything, or does not answer, gives no errors either.
        for (i, stream) in streams.enumerated() where !stream.isScarce {
            for node in cutOff.subtracting(fallen) {
                result.recovery = max(result.recovery, record.longestPause(of: i, at: [node], from: healed, to: end))
            }
        }
        for outcome in record.outcomes where !fallen.contains(outcome.node) {
            if outcome.kind == .echoed, outcome.sent >= start {
                result.delay = max(result.delay, outcome.answered - outcome.sent)
            }
            if outcome.kind == .error || outcome.kind == .lost {
                result.recovery = max(result.recovery, outcome.answered - healed)
            }
        }
        return result
    }
}
