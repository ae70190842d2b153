import FrontendTestSupport
import Logging
import MillraceConnections
import MillraceRESPFrontend
import NIOCore
import NIOPosix
import ServiceLifecycle

/// A server with real sockets, which runs until the test stops it.
struct RunningServer: Sendable {
    let address: SocketAddress
    let budget: BufferBudget
    private let server: RESPServer
    private let group: ServiceGroup
    private let running: Task<Void, any Error>

    init(_ node: TestNode, _ change: (inout RESPServer.Options) -> Void = { _ in }) async throws {
        var options = RESPServer.Options(port: 0)
        change(&options)
        budget = options.budget
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let server = RESPServer(options, path: node.path, handler: node.slots, logger: logger)
        let group = ServiceGroup(configuration: .init(services: [.init(service: server)], logger: logger))
        running = Task { try await group.run() }
        self.server = server
        self.group = group
        address = try SocketAddress(ipAddress: options.host, port: try await server.listeningPort())
    }

    var statistics: RESPStatistics { server.statistics }

    func update(_ topology: Topology) { server.update(topology) }

    /// Shuts the server down gracefully. Returns when all connections are closed.
    func stop() async {
        await group.triggerGracefulShutdown()
        try? await running.value
    }
}
