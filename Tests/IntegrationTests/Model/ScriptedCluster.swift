import Foundation
import MillraceLimiterModel

/// Three real nodes that many scripts share. A script mostly waits for its keys to be quiet, so they take turns.
struct ScriptedCluster {
    private let cluster: ClusterHarness
    private let players: [ScriptPlayer]
    private let client: ClientInterface
    private let interfaces: [any ModelInterface]

    /// A fault hits all scripts, and widens what their judges allow. So those that come sooner are left out.
    private static let secondsBetweenFaults: Double = 8

    /// Plays the scripts to their ends on a new cluster.
    static func play(_ players: [ScriptPlayer]) throws {
        try ClusterHarness.run(nodes: 3) { try ScriptedCluster($0, players).play() }
    }

    private init(_ cluster: ClusterHarness, _ players: [ScriptPlayer]) throws {
        (self.cluster, self.players) = (cluster, players)
        client = try ClientInterface(ports: cluster.nodes.map(\.clientPort))
        interfaces = [
            HTTPInterface(ports: cluster.nodes.map(\.httpPort)), RESPInterface(ports: cluster.nodes.map(\.respPort)),
            GRPCInterface(ports: cluster.nodes.map(\.grpcPort)), client,
        ]
        try cluster.apply(#"{"rules":[{"name":"probe","rate":"1/s"}]}"#)
        // Each script begins by replacing these rules.
        let limit: String = #""rate_limit":{"unit":"day","requests_per_unit":1}"#
        for player in players {
            try cluster.apply(
                #"{"domain":"seed\#(player.seed)","descriptors":[{"key":"r",\#(limit)},{"key":"s",\#(limit)}]}"#)
        }
    }

    private func play() throws {
        var (planned, lastFault) = (try settle(), Date())
        while players.contains(where: { !$0.steps.isEmpty }) {
            for player in players where player.isReady {
                let fault: ScriptStep? = player.step(over: interfaces)
                if fault != nil || player.disagreement != nil, try epochs() != planned {
                    for other in players where other === player || !other.steps.isEmpty { other.isDisturbed = true }
                }
                guard let fault, -lastFault.timeIntervalSinceNow > Self.secondsBetweenFaults else { continue }
                (planned, lastFault) = (try perform(fault), Date())
            }
            pause(seconds: 0.01)
        }
        guard cluster.fallen.isEmpty else { throw HarnessError("\(cluster.fallen)") }
    }

    private func perform(_ fault: ScriptStep) throws -> [Int] {
        let (numbers, signal): ([Int], Int32) =
            switch fault {
            case .restart(let numbers): (numbers, SIGTERM)
            case .crash(let numbers): (numbers, SIGKILL)
            default: preconditionFailure("a script in real time cannot \(fault)")
            }
        // A busy key may lose more than the judge allows.
        while !players.allSatisfy(\.isQuiet) { pause(seconds: 0.01) }
        let nodes: [ClusterHarness.Node] = numbers.map { cluster.nodes[$0] }
        for node in nodes { node.process?.send(signal) }
        for node in nodes where node.process?.wait(upTo: 30) != (signal == SIGKILL ? .signalled(signal) : .exited(0)) {
            throw HarnessError("node \(node.id) did not end as it should:\n\(node.logTail)")
        }
        try cluster.startAll()
        defer { for player in players { player.survived(fault, isCrash: signal == SIGKILL) } }
        return try settle()
    }

    /// Waits until no more ranges will move, and the client is connected. Returns the ranges' epochs.
    private func settle() throws -> [Int] {
        let isSettled: Bool = try eventually(within: 60, every: 0.1) {
            let owners: [Int?] = try cluster.nodes[0].owners()
            return !owners.contains(nil) && cluster.nodes.allSatisfy { node in owners.count { $0 == node.id } >= 21 }
                && (try? client.answer(to: .key(rule: "probe", key: "k", .look), at: 0))?.status == .ok
        }
        guard isSettled else { throw HarnessError("the ranges are not spread evenly, or the client has no node") }
        try cluster.waitUntilWhole()
        return try epochs()
    }

    private func epochs() throws -> [Int] {
        (try cluster.nodes[0].get("/v1/cluster").json["ranges"] as? [[String: Any]] ?? []).compactMap {
            $0["epoch"] as? Int
        }
    }
}
