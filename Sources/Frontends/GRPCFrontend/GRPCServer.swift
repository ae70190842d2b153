public import Logging
import MillraceConnections
public import MillraceLimiterCore
public import NIOCore
import NIOHTTP2
public import NIOPosix
public import ServiceLifecycle

/// The server for Envoy's rate limit service, for gubernator's, and for gRPC's health checks and reflection.
///
/// Requests that the node's table can decide are answered at once. The others go to the ``PendingRequestHandler``.
///
/// Run it as a service. A graceful shutdown stops accepting connections, and tells clients to send further calls
/// elsewhere. Each connection is closed when its calls are answered, or after ``Options/shutdownTime``.
public final class GRPCServer: Service {
    private let options: Options
    private let group: any EventLoopGroup
    private let gate: Gate
    private let port = ListeningPort<GRPCServerError>()
    private let logger: Logger

    /// Creates a server. Its connections will run on the event loops of `group`. Without a `network`, quotas are
    /// divided only among the data planes of this node.
    public init(
        _ options: Options, path: SharedAllowances, handler: any PendingRequestHandler,
        network: (any QuotaNetwork)? = nil, group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger
    ) {
        self.options = options
        self.group = group
        self.logger = logger
        gate = Gate(
            options: options, path: path, handler: handler, network: network, group: group, logger: logger)
    }

    /// Runs the server until the service group shuts down. Throws ``GRPCServerError`` if it cannot listen.
    public func run() async throws {
        let listener: any Channel
        do throws(GRPCServerError) { listener = try await listen() } catch {
            port.resolve(.failure(error))
            throw error
        }
        let pause = min(options.idleTime, options.grownIdleTime)
        let idleChecks = listener.eventLoop.scheduleRepeatedTask(initialDelay: pause, delay: pause) { [gate] _ in
            gate.closeIdleConnections(after: pause)
        }
        defer { idleChecks.cancel() }
        // Thrown if the task is cancelled: the connections are closed all the same.
        try? await gracefulShutdown()
        try? await listener.close()  // It may already be closed.
        await gate.close()
        port.resolve(.failure(GRPCServerError("the server for gRPC has stopped")))
    }

    /// Waits until the server listens, and returns the port. Throws if it cannot listen or has stopped.
    public func listeningPort() async throws(GRPCServerError) -> Int { try await port.wait() }

    private func listen() async throws(GRPCServerError) -> any Channel {
        let listener: any Channel
        do {
            listener = try await bootstrap.bind(host: options.host, port: options.port).get()
        } catch {
            throw GRPCServerError(binding: "\(options.host):\(options.port)", error)
        }
        guard let address = listener.localAddress, let port = address.port else {
            preconditionFailure("a listening socket has an address with a port")
        }
        logger.info("listening for gRPC", metadata: ["address": "\(address)"])
        self.port.resolve(.success(port))
        return listener
    }

    private var bootstrap: ServerBootstrap {
        let (gate, logger, budget) = (gate, logger, options.budget)
        return ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: 1024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            // Detects clients whose machine or network has failed.
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(
                        AcceptPauseHandler(budget: budget) { error in
                            logger.warning(
                                "cannot accept gRPC clients; trying again in a second", metadata: ["error": "\(error)"])
                        })
                }
            }
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try gate.admit(channel) }
            }
    }
}
