import Foundation
import NIOCore
import NIOPosix

/// How long callers wait for decisions while others are connected to the same node, and while they are not.
///
/// The callers ask at a steady rate, far below what the node can do. So the result shows delays and not throughput.
struct LatenciesBeside {
    let load: Bench.Load
    /// A description of the other connections, for the report.
    let others: String
    /// The rows: a name, the share of the answers that were faster, and the target for the ratio.
    let targets: [(name: String, share: Double, target: String)]
    /// Connects the others.
    let connect: (any EventLoopGroup) async throws -> [any Channel]

    /// How often each caller asks.
    private static let interval = TimeAmount.milliseconds(50)

    func run(_ cluster: BenchCluster) async throws {
        let clients = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        say(
            "  \(load.connections) connections ask 20 times a second each, \(load.seconds) s, \(load.rounds) rounds\n")
        // The first requests need an owner's answer.
        _ = try await measure(cluster, clients)
        var (alone, beside): ([PacedLoad.Result], [PacedLoad.Result]) = ([], [])
        for round in 0..<load.rounds {
            Bench.tell("with and without \(others)", round: round, of: load.rounds)
            // Alternate which one runs first.
            for isBeside in round.isMultiple(of: 2) ? [false, true] : [true, false] {
                let channels = isBeside ? try await connect(clients) : []
                let result = try await measure(cluster, clients)
                for channel in channels { try? await channel.close() }
                if isBeside { beside.append(result) } else { alone.append(result) }
            }
        }
        for (name, share, target) in targets {
            let (without, with) = (
                median(alone.map { $0.microseconds(share) }), median(beside.map { $0.microseconds(share) })
            )
            Bench.row(
                "\(name) beside \(others)", String(format: "%.0f us", with),
                String(format: "without %.0f us", without), ratio: with / without, target: target)
        }
        let errors = (alone + beside).map(\.errors).reduce(0, +)
        if errors > 0 { say("    \(errors) error answers") }
        try? await clients.shutdownGracefully()
    }

    private func measure(_ cluster: BenchCluster, _ clients: any EventLoopGroup) async throws -> PacedLoad.Result {
        try await PacedLoad(
            port: cluster.respPorts[0], connections: load.connections, interval: Self.interval, lines: 6
        ) { respCommand(["CL.THROTTLE", "k\($0)", "999999", "1000000", "1", "1"]) }
        .run(seconds: load.seconds, group: clients)
    }
}
