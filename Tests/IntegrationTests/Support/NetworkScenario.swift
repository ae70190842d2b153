import Foundation
import TestSupport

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
    /// Whether it varies the fault of another scenario, so that only the long tier needs it.
    let isVariant: Bool
    /// Breaks something, and returns the nodes that are cut off from the majority.
    let begin: @Sendable (Scene) throws -> Set<Int>

    init(
        _ name: String, seconds: Double, pause: Double = 1.2, scarcePause: Double = 1.2, recovery: Double = 1.5,
        isVariant: Bool = false, _ begin: @escaping @Sendable (Scene) throws -> Set<Int>
    ) {
        self.name = name
        self.seconds = seconds
        maximumPause = pause
        maximumScarcePause = scarcePause
        maximumRecovery = recovery
        self.isVariant = isVariant
        self.begin = begin
    }

    /// What happened in a run, with all times in nanoseconds.
    struct Result: CustomStringConvertible {
        var pause: Int64 = 0
        var scarcePause: Int64 = 0
        var recovery: Int64 = 0
        /// The nodes that did not serve all ranges although they should have, during the fault or after it.
        var unserved: [String] = []
        var violations: [String] = []
        /// The part of all requests that ended with an error or without an answer.
        var failed = 0.0

        var description: String {
            "longest pauses \(milliseconds(pause)) and \(milliseconds(scarcePause)), normal after"
                + " \(milliseconds(recovery))" + (unserved + violations).map { "; \($0)" }.joined()
        }
    }

    /// Whether the times were kept. They are for a release build on a quiet machine.
    func isWithinBars(_ result: Result) -> Bool {
        Double(result.pause) < maximumPause * 1e9 && Double(result.scarcePause) < maximumScarcePause * 1e9
            && Double(result.recovery) <= maximumRecovery * 1e9
    }

    /// Whether a node admits new keys of all owners, sooner or later. No allowance can answer for a new key.
    private static func serves(_ node: ClusterHarness.Node) -> Bool {
        var keys = (0..<24).map { "probe-\(MachineClock.now())-\($0)" }
        return eventually(within: 20) {
            guard let client = try? node.client(),
                let replies = try? client.ask(all: keys.map { ["CL.THROTTLE", $0, "99", "100", "1"] })
            else { return false }
            keys = zip(keys, replies).filter { $1.integers?.first != 0 }.map(\.0)
            return keys.isEmpty
        }
    }

    /// Runs the scenario. The long tier watches the cluster for five seconds longer than it may need to recover.
    func run(_ streams: [Stream], on cluster: ClusterHarness, in network: TestNetwork) throws -> Result {
        try cluster.waitUntilWhole()
        let scene = Scene(cluster: cluster, network: network, leader: try cluster.leader().id)
        let load = LoadGenerator(streams, at: cluster.nodes)
        pause(seconds: 0.4)
        let start = MachineClock.now()
        let cutOff: Set<Int>
        do { cutOff = try begin(scene) } catch {
            _ = load.stop()
            throw error
        }
        pause(seconds: seconds)
        let connected = Set(cluster.nodes.map(\.id)).subtracting(cutOff)
        var unserved = connected.sorted().filter { !Self.serves(scene.node($0)) }.map { "node \($0) during the fault" }
        try network.heal()
        let healed = MachineClock.now()
        let fallen = Set(cluster.nodes.filter { !$0.isRunning }.map(\.id))
        if Tier.isLong { pause(seconds: maximumRecovery + 5) }
        unserved += cluster.nodes.filter { $0.isRunning && !Self.serves($0) }.map { "node \($0.id) after the repair" }
        let end = MachineClock.now()
        let record = load.stop()
        for id in fallen { try cluster.start(scene.node(id)) }

        var result = Result(unserved: unserved, violations: record.violations)
        let failed = record.count(.error) + record.count(.lost)
        result.failed = Double(failed) / Double(max(1, record.outcomes.count))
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
            if outcome.kind == .error || outcome.kind == .lost {
                result.recovery = max(result.recovery, outcome.answered - healed)
            }
        }
        return result
    }
}
