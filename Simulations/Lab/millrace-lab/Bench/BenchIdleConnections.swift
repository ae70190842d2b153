import Foundation
import MillraceCommandLineSupport
import MillraceServer
import NIOCore
import NIOPosix

/// `millrace bench resp --idle 2000`: how long active callers wait while many others are connected and silent.
struct BenchIdleConnections {
    let load: Bench.Load
    let idle: Int

    /// The maximum number of idle connections. A node accepts 10,000 in all.
    static let maximum = 9_000

    func run() async throws {
        // Both ends of each connection are in this process.
        let files = OpenFileLimit.raise()
        guard files >= idle * 4 + 1_000 else {
            throw StartFailure(
                .failed,
                "this process may open only \(files) files: raise the limit with ulimit -n, or use fewer "
                    + "idle connections")
        }
        let cluster = try await BenchCluster.start { $0.maximumFiles = files }
        let port = cluster.respPorts[0]
        try await LatenciesBeside(
            load: load, others: "\(idle) idle connections", targets: [("median", 0.5, "none"), ("p99", 0.99, "2x")]
        ) { group in try await connect(port, group) }
        .run(cluster)
        await cluster.stop()
    }

    /// Opens the idle connections, a few at a time. Each makes one request.
    private func connect(_ port: Int, _ group: any EventLoopGroup) async throws -> [any Channel] {
        var channels: [any Channel] = []
        while channels.count < idle {
            let some = (0..<min(100, idle - channels.count)).map { _ in
                ClientBootstrap(group: group).connect(host: "127.0.0.1", port: port).flatMap { channel in
                    channel.writeAndFlush(ByteBuffer(bytes: respCommand(["PING"]))).map { channel }
                }
            }
            channels += try await EventLoopFuture.whenAllSucceed(some, on: group.next()).get()
        }
        return channels
    }
}
