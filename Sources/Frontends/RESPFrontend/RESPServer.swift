package import Logging
package import MillraceAccounts
import MillraceConnections
package import MillraceLimiterCore
package import MillraceSlots
import MillraceSystemCalls
package import NIOCore
import NIOPosix
public import ServiceLifecycle
import Synchronization

/// The server for Redis clients.
///
/// Requests that the node's table can decide are answered at once. The others go to the ``PendingRequestHandler``.
/// Replies are always sent in the order of the commands.
///
/// Run it as a service. A graceful shutdown stops accepting connections and reading commands. Each connection is closed
/// when its commands are answered, or after ``Options/shutdownTime``.
public final class RESPServer: Service {
    private let options: Options
    private let group: any EventLoopGroup
    private let mailboxes: [ConnectionMailbox]
    private let gate: Gate
    private let totals = SharedCounts()
    private let state: ServerState
    private let port = ListeningPort<RESPServerError>()
    private let logger: Logger

    /// Creates a server. Its connections will run on the event loops of `group`.
    package init(
        _ options: Options, path: SharedAllowances,
        handler: any PendingRequestHandler & SlotHandler & PlainCommandHandler,
        group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton, logger: Logger
    ) {
        self.options = options
        self.group = group
        self.logger = logger
        state = ServerState(options.topology)
        mailboxes = group.makeIterator().map { ConnectionMailbox(eventLoop: $0, path: path, runtime: handler) }
        gate = Gate(
            options: options, path: path, totals: totals, state: state, mailboxes: mailboxes, slots: handler,
            logger: logger)
    }

    /// The current values of all counters.
    public var statistics: RESPStatistics { totals.snapshot }

    /// Tells the server what the node knows of its cluster, so that it can answer as a Sentinel.
    ///
    /// Call it from one thread, about every 100 ms or more often, also if nothing has changed. That is cheap.
    public func update(_ topology: Topology) {
        let now = Int64(clamping: NIODeadline.now().uptimeNanoseconds)
        guard let move = state.update(topology, now: now), gate.isOpen else { return }
        logger.debug("naming a primary to Sentinel clients", metadata: ["node": "\(move.to.id)"])
        for mailbox in mailboxes {
            mailbox.eventLoop.execute { for connection in mailbox.all() { connection.announce(move) } }
        }
    }

    /// What clients have sent that the server does not have. It writes the new entries to the log.
    package func reviewUnsupported(now: ClockTime) -> UnsupportedRequests {
        let (new, full, all) = state.unsupported.withLock { ($0.takeNew(now: now), $0.takeFullKinds(), $0) }
        for entry in new {
            logger.warning(
                "a Redis client got an error, and may now admit everybody: see docs/guides/libraries.md",
                metadata: ["request": "\(entry.text)"])
        }
        for kind in full {
            logger.warning(
                "the list of unsupported Redis requests is full: more of this kind are not logged until it has room",
                metadata: ["kind": "\(kind)"])
        }
        return all
    }

    // MARK: Running

    /// Runs the server until the service group shuts down. Throws ``RESPServerError`` if it cannot listen.
    public func run() async throws {
        let listener: any Channel
        do throws(RESPServerError) { listener = try await listen() } catch {
            port.resolve(.failure(error))
            throw error
        }
        // Thrown if the task is cancelled: the connections are closed all the same.
        try? await gracefulShutdown()
        await stop(listener)
        port.resolve(.failure(RESPServerError(code: .stopped, description: "the server for Redis clients has stopped")))
    }

    /// Waits until the server listens, and returns the port. Throws if it cannot listen or has stopped.
    public func listeningPort() async throws(RESPServerError) -> Int { try await port.wait() }

    private func listen() async throws(RESPServerError) -> any Channel {
        let listener: any Channel
        do {
            listener = try await bootstrap.bind(host: options.host, port: options.port).get()
        } catch {
            throw RESPServerError(binding: "\(options.host):\(options.port)", error)
        }
        guard let address = listener.localAddress, let port = address.port else {
            preconditionFailure("a listening socket has an address with a port")
        }
        gate.setPort(port)
        logger.info("listening for Redis clients", metadata: ["address": "\(address)"])
        self.port.resolve(.success(port))
        return listener
    }

    private var bootstrap: ServerBootstrap {
        let (gate, budget, logger) = (gate, options.budget, logger)
        return ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: 1024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .serverChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(
                        AcceptPauseHandler(budget: budget) { error in
                            logger.warning(
                                "cannot accept Redis clients; trying again in a second", metadata: ["error": "\(error)"]
                            )
                        })
                }
            }
            // Detects clients whose machine or network has failed.
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            // Each connection keeps a buffer for reading. It only grows when many commands arrive together.
            .childChannelOption(
                .recvAllocator, value: AdaptiveRecvByteBufferAllocator(minimum: 512, initial: 1024, maximum: 64 << 10)
            )
            .childChannelOption(.writeBufferWaterMark, value: .init(low: 8 << 10, high: 16 << 10))
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try gate.admit(channel) }
            }
    }

    /// Closes the listener and all connections. Returns when all are closed.
    private func stop(_ listener: any Channel) async {
        gate.close()
        try? await listener.close()  // It may already be closed.
        let bound = options.shutdownTime
        let loops = mailboxes.map { mailbox in
            mailbox.eventLoop.flatSubmit {
                let connections = mailbox.all()
                let futures = connections.compactMap { $0.closeFuture }
                for connection in connections { connection.finish() }
                let forced = mailbox.eventLoop.scheduleTask(in: bound) {
                    for connection in mailbox.all() { connection.abandon() }
                }
                return EventLoopFuture.andAllComplete(futures, on: mailbox.eventLoop).map { forced.cancel() }
            }
        }
        for loop in loops { try? await loop.get() }  // Errors do not matter here: the connections are closed.
    }
}

extension RESPServerError {
    init(binding address: String, _ error: any Error) {
        let code: Code =
            switch (error as? IOError)?.errnoCode {
            case EADDRINUSE: .addressInUse
            case EADDRNOTAVAIL: .addressNotAvailable
            case EACCES: .notPermitted
            default: .other
            }
        let remedy = listeningRemedy(for: error, option: "--resp")
        self.init(code: code, description: "cannot listen for Redis clients on \(address): \(remedy)", cause: error)
    }
}
