import Foundation
import MillraceAdminAPI
import NIOCore
import NIOHTTP1
import NIOSSL

/// Finds the leader of a `millrace dev` by asking its nodes.
struct LeaderSearch {
    let cluster: DevCluster
    let processes: DevProcesses

    /// How long an election may take.
    static let patience: Duration = .seconds(30)
    private static let answerTimeout: TimeAmount = .seconds(5)

    /// Nil if there is none within ``patience``.
    func leader() async throws -> Int? {
        let deadline: ContinuousClock.Instant = .now + LeaderSearch.patience
        while .now < deadline {
            // A leader that is cut off may not know yet that another one has a later term.
            let leading: [ClusterStatus] = await statuses().filter { $0.leader == $0.node }
            if let latest = leading.max(by: { $0.term < $1.term }) { return latest.node }
            try await Task.sleep(for: .milliseconds(20))
        }
        return nil
    }

    private func statuses() async -> [ClusterStatus] {
        await withTaskGroup(of: ClusterStatus?.self) { tasks in
            for node in await processes.running { tasks.addTask { try? await status(of: node) } }
            return await tasks.compactMap { $0 }.reduce(into: []) { $0.append($1) }
        }
    }

    private func status(of node: Int) async throws -> ClusterStatus {
        let tls: TLSConfiguration? = cluster.authority.map { authority in
            var tls: TLSConfiguration = .makeClientConfiguration()
            tls.trustRoots = .file(authority)
            return tls
        }
        let exchange = HTTPExchange(
            address: DevPorts.address(cluster.ports[node - 1].http), tls: tls,
            connectTimeout: LeaderSearch.answerTimeout, silence: LeaderSearch.answerTimeout)
        let body: ByteBuffer = try await exchange.run(method: .GET, path: "/v1/cluster") { _, body in
            try await body.collect(upTo: 1 << 20)
        }
        return try JSONDecoder().decode(ClusterStatus.self, from: Data(body.readableBytesView))
    }
}
