import Foundation
import MillraceServer

/// The servers that `millrace bench overload` floods: three nodes, or Redis with two replicas.
enum FloodedServers {
    case nodes(NodeProcesses)
    /// Redis with `INCREX`, which syncs its files once a second.
    case counters(RedisPeer)
    case bills(RedisBiller)

    static func start(_ way: FloodWay, _ limit: FloodLimit, with tools: SameWorkTools, in owner: BenchProcesses)
        async throws -> FloodedServers
    {
        switch (way, limit) {
        case (.redis, .rate):
            return .counters(
                try await RedisPeer.start(from: RedisPeer.folder(of: tools.redis), .everySecond, in: owner))
        case (.redis, .meter): return .bills(try await RedisBiller.start(with: tools, in: owner))
        default:
            let file: URL = owner.folder.appending(path: "rules.yaml")
            try limit.rules(for: way).write(to: file, atomically: false, encoding: .utf8)
            let nodes = try NodeProcesses(
                tools.checkout.millrace, in: owner, options: ["--rules", file.path], servesGRPC: way == .grpc)
            try await nodes.settled()
            return .nodes(nodes)
        }
    }

    var processes: [Process] {
        switch self {
        case .nodes(let nodes): Array(nodes.processes.values)
        case .counters(let peer): peer.processes
        case .bills(let biller): biller.peer.processes
        }
    }

    /// Nil for Redis, which has no elections.
    var term: UInt64? { if case .nodes(let nodes) = self { nodes.term } else { nil } }

    func ports(for way: FloodWay) -> [Int] {
        switch self {
        case .nodes(let nodes):
            way == .grpc ? nodes.grpcPorts : (1...3).map(way == .resp ? nodes.respPort : nodes.httpPort)
        case .counters(let peer): [peer.port]
        case .bills(let biller): [biller.peer.port]
        }
    }

    func processorTime() throws -> Double { try processes.reduce(0) { try $0 + $1.processorTime() } }

    /// Empties the journal's outbox. Nobody reads a journal during a flood, as in `bench same-work`.
    func readJournal() throws {
        if case .nodes(let nodes) = self { try JournalReader.drain(port: nodes.httpPort(of: 1)) { _ in } }
    }

    /// What the flooded meter has billed.
    func usage(for way: FloodWay) throws -> Int {
        switch self {
        case .nodes(let nodes):
            try nodes.usage(of: (way == .grpc ? "envoy.bench." : "") + FloodLimit.Rule.flooded.rawValue)
        case .counters: 0
        case .bills(let biller): try biller.books().usage
        }
    }
}
