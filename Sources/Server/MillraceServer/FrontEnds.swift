import MillraceAccessTokens
import MillraceAdminAPI
import MillraceBasics
import MillraceConnections
import MillraceGRPCFrontend
import MillraceHTTPFrontend
import MillraceLimiterCore
import MillracePeerSecurity
import MillraceRESPFrontend
import NIOCore
import ServiceLifecycle
import Synchronization

/// The ports for applications and operators: RESP, HTTP and gRPC. Each is open only if the options have an address for
/// it.
final class FrontEnds: Service {
    private let node: Node
    private let handler: NodeDriver
    private let http: HTTPServer?
    private let resp: RESPServer?
    private let grpc: GRPCServer?

    /// How long requests in progress may take when the ports close.
    private static let closingSeconds = 1
    /// How long Redis clients wait for a node that has just started. After that, they get an error that says what is
    /// wrong.
    private static let startTimeout = Duration.seconds(5)

    init(node: Node, at addresses: ListeningAddresses, handler: NodeDriver, group: any EventLoopGroup) {
        self.node = node
        self.handler = handler
        http = addresses[.http].map { address in
            var configuration = HTTPServer.Configuration(
                host: address.host, port: address.port,
                access: node.clientAccess, budget: node.budget,
                idleSeconds: Int(node.options.httpIdleTimeout.components.seconds),
                shutdownSeconds: FrontEnds.closingSeconds)
            configuration.prepareConnection = node.files.tls?.prepare
            configuration.rejectedCalls = node.rejectedCalls
            configuration.isReady = { node.notReadyReason == nil }
            configuration.leader = { [own = Int(node.options.node)] in
                handler.leader.map { KnownLeader(id: Int($0.rawValue), isThisNode: Int($0.rawValue) == own) }
            }
            configuration.trustedProxies = node.options.trustedProxies
            configuration.names = node.options.httpNames + [node.options.http?.host].compactMap { $0 }
            return HTTPServer(
                configuration, path: node.path, handler: handler, control: node, group: group, logger: node.logger)
        }
        resp = addresses[.resp].map { address in
            var options = RESPServer.Options(
                host: address.host, port: address.port,
                access: node.respAccess,
                budget: node.budget, shutdownTime: .seconds(Int64(FrontEnds.closingSeconds)))
            options.prepareConnection = node.files.tls?.prepare
            options.rejectedCalls = node.rejectedCalls
            options.scripts = node.options.redisScripts
            options.version = Node.version
            if let name = node.options.sentinelName, !options.sentinelNames.contains(name) {
                options.sentinelNames.append(name)
            }
            options.topology = handler.knownNodes.withLock { $0.topology(leader: nil) { _ in false } }
            let server = RESPServer(options, path: node.path, handler: handler, group: group, logger: node.logger)
            handler.topologyReceiver.set { [weak server, weak handler] topology in
                guard let server else { return }
                server.update(topology)
                handler?.publishUnsupported(of: server)
            }
            return server
        }
        grpc = addresses[.grpc].map { address in
            var options = GRPCServer.Options(
                host: address.host, port: address.port,
                access: node.clientAccess, budget: node.budget,
                isReady: { node.isReady == .ready }, shutdownTime: .seconds(Int64(FrontEnds.closingSeconds)))
            options.prepareConnection = node.files.tls?.prepareHTTP2
            options.rejectedCalls = node.rejectedCalls
            options.memberCount = { await node.members().members.count }
            return GRPCServer(
                options, path: node.path, handler: handler, network: handler, group: group, logger: node.logger)
        }
    }

    func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            if let http { tasks.addTask { try await self.open(http) } }
            if let grpc { tasks.addTask { try await self.open(grpc) } }
            if let resp {
                tasks.addTask {
                    // Until the node knows the rules, it could only refuse its first callers.
                    await cancelWhenGracefulShutdown {
                        await self.node.rulesAreKnown.wait(atMost: FrontEnds.startTimeout)
                    }
                    try await self.open(resp)
                }
                tasks.addTask {
                    guard let port: Int = try? await resp.listeningPort() else { return }
                    self.handler.announce { $0.respOpened(port: port) }
                    self.node.respIsOpen.reach()
                }
            }
            // A node without any port also runs until it is shut down.
            tasks.addTask { try await gracefulShutdown() }
            // The first failure ends the others; `waitForAll` would wait for them.
            for try await _ in tasks {}
        }
    }

    /// Runs the server of a port. If it fails, the operator has to change its address.
    private func open(_ server: any Service) async throws {
        do { try await server.run() } catch { throw StartFailure(.configuration, "\(error)") }
    }

    /// Waits until the ports for HTTP and gRPC are open. Returns false if one cannot be opened.
    func areOpen() async -> Bool {
        if let http, (try? await http.listeningPort()) == nil { return false }
        if let grpc, (try? await grpc.listeningPort()) == nil { return false }
        return true
    }
}
