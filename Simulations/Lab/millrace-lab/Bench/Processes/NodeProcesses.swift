import Foundation
import MillraceAdminAPI
import MillraceServer

/// Three nodes, each in a process of its own. They are numbered from 1.
final class NodeProcesses {
    private let program: URL
    private let owner: BenchProcesses
    private let options: [String]
    private let environment: [String: String]
    private let ports: [(peer: Int, resp: Int, http: Int)]
    /// The ports at which the other nodes reach each one. They differ from its own if something lies in between.
    private let announced: [Int]
    /// The ports for embedded clients; none unless the nodes serve those.
    let clientPorts: [Int]
    /// The ports for gRPC; none unless the nodes serve that.
    let grpcPorts: [Int]
    /// The processes by node number.
    private(set) var processes: [Int: Process] = [:]

    /// Starts the nodes with this `millrace` program. `route` takes a node's port for its peers, and returns the one
    /// that they should use.
    init(
        _ program: URL, in owner: BenchProcesses, options: [String] = [], environment: [String: String] = [:],
        servesClients: Bool = false, servesGRPC: Bool = false, route: (Int) throws -> Int = { $0 }
    ) throws {
        (self.program, self.owner, self.options, self.environment) = (program, owner, options, environment)
        ports = try (1...3).map { _ in (try owner.freePort(), try owner.freePort(), try owner.freePort()) }
        clientPorts = servesClients ? try (1...3).map { _ in try owner.freePort() } : []
        grpcPorts = servesGRPC ? try (1...3).map { _ in try owner.freePort() } : []
        announced = try ports.map { try route($0.peer) }
        for node in 1...3 { try start(node) }
    }

    /// The folder that has their data.
    var folder: URL { owner.folder }

    /// Its parent is named after a port, because a benchmark may have two clusters.
    private func data(of node: Int) -> URL { folder.appending(path: "\(ports[0].peer)/\(node)") }

    func respPort(of node: Int) -> Int { ports[node - 1].resp }

    func httpPort(of node: Int) -> Int { ports[node - 1].http }

    func start(_ node: Int) throws {
        let members: String = (1...3).map { "\($0)=127.0.0.1:\(announced[$0 - 1])" }.joined(separator: ",")
        // Earlier releases do not know this option.
        let peer: Int = ports[node - 1].peer
        let listen: [String] = announced[node - 1] == peer ? [] : ["--listen", "127.0.0.1:\(peer)"]
        let clients: [String] = clientPorts.isEmpty ? [] : ["--clients", "127.0.0.1:\(clientPorts[node - 1])"]
        let grpc: [String] = grpcPorts.isEmpty ? [] : ["--grpc", "127.0.0.1:\(grpcPorts[node - 1])"]
        processes[node] = try owner.start(
            program,
            [
                "serve", "--node", "\(node)", "--cluster", members, "--data",
                data(of: node).path, "--resp", "127.0.0.1:\(respPort(of: node))", "--http",
                "127.0.0.1:\(ports[node - 1].http)",
            ] + listen + clients + grpc + options, environment: environment)
    }

    /// Ends a node at once, and deletes its data.
    func lose(_ node: Int) throws {
        processes.removeValue(forKey: node)?.kill()
        try FileManager.default.removeItem(at: data(of: node))
    }

    /// Waits until all nodes serve their part of the ranges.
    @discardableResult
    func settled(seconds: Int = 60) async throws -> ClusterStatus {
        for _ in 0..<10 * seconds where processes.values.allSatisfy(\.isRunning) {
            try await Task.sleep(for: .milliseconds(100))
            var all: [ClusterStatus] = []
            for node in 1...3 { if let status = status(of: node) { all.append(status) } }
            let isWell = all.count == 3 && all.allSatisfy { $0.health == "ok" && $0.leader == all[0].leader }
            guard isWell, all[0].leader != nil else { continue }
            let served = (1...3).map { node in all[0].ranges.count { $0.owner == node } }
            if served.min()! >= 20 { return all[0] }
        }
        if let ended = processes.values.first(where: { !$0.isRunning }) {
            throw StartFailure(
                .failed,
                "a node has ended with code \(ended.terminationStatus): is '\(program.path)' the millrace program?")
        }
        throw StartFailure(.failed, "three nodes of '\(program.path)' did not share the ranges within \(seconds) s")
    }

    func status(of node: Int) -> ClusterStatus? {
        // A node that is about to start does not answer.
        guard let data = try? LatencyProbe.page("/v1/cluster", port: ports[node - 1].http) else { return nil }
        return try? JSONDecoder().decode(ClusterStatus.self, from: data)
    }

    /// The highest term that a node knows, which grows with each election.
    var term: UInt64 { (1...3).compactMap { status(of: $0)?.term }.max() ?? 0 }

    /// What all keys of a rule have used in the current window.
    func usage(of rule: String) throws -> Int {
        let table: String = try InstalledProgram(at: program).output(
            ["usage", rule, "--http", "127.0.0.1:\(httpPort(of: 1))"], against: Array(processes.values))
        let rows: [[Substring]] = table.split(separator: "\n").map {
            $0.split(separator: ",", omittingEmptySubsequences: false)
        }
        guard let column = rows.first?.firstIndex(of: "used") else {
            throw StartFailure(.failed, "the export has failed: \(table.prefix(600))")
        }
        return rows.compactMap { $0.dropFirst(column).first.flatMap { Int($0) } }.reduce(0, +)
    }
}
