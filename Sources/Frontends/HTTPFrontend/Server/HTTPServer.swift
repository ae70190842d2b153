import HTTPTypes
import HummingbirdCore
public import Logging
public import MillraceAccessTokens
import MillraceBasics
public import MillraceConnections
public import MillraceLimiterCore
import MillraceSystemCalls
public import NIOCore
public import NIOPosix
public import ServiceLifecycle

/// The HTTP server of a node: requests for tokens, rules, health and metrics. It is based on Hummingbird's HTTP/1.1
/// server.
///
/// Run it as a service. A graceful shutdown stops accepting connections, and waits for the current requests.
public final class HTTPServer: Service {
    /// Where the server listens, whom it lets in, and its limits.
    public struct Configuration: Sendable {
        /// A host name or an IP address.
        public var host: String
        /// The port. With 0, the system chooses one: see ``HTTPServer/listeningPort()``.
        public var port: Int
        /// Whose tokens are accepted, as `Authorization: Bearer …`. `/healthz` and `/readyz` need none.
        public var access: PortAccess
        /// The connections, and the memory for half-read requests, that all front ends of the node share.
        public var budget: BufferBudget
        /// How long a connection may be idle before it is closed, in seconds.
        public var idleSeconds: Int
        /// How long a graceful shutdown waits for the current requests, in seconds. Then it closes their connections.
        public var shutdownSeconds: Int
        /// Called first for each new connection, for example to add TLS.
        public var prepareConnection: (@Sendable (any Channel) throws -> Void)?
        /// Whether to add the older header fields `X-RateLimit-Limit`, `-Remaining` and `-Reset`.
        public var hasLegacyHeaders = true
        /// The DNS names under which the page is shown, besides ``host`` and `localhost`.
        public var names: [String] = []
        /// The proxies whose addresses in `X-Forwarded-For` are passed over.
        public var trustedProxies = TrustedProxies.loopback
        /// Whether the node can decide. While it cannot, a 503 ends its connection: behind one address for several
        /// nodes, only a new connection can reach another node.
        public var isReady: @Sendable () -> Bool = { true }
        /// The answer to a call with an idempotency key or an automatic id names it.
        public var leader: @Sendable () -> KnownLeader? = { nil }
        /// Where rejected calls are counted.
        package var rejectedCalls = RejectedCalls()

        /// Longer than the 600 s for which Google's load balancers keep a connection, which nobody can shorten. If the
        /// server closed first, a request that is on its way would fail.
        public static let standardIdleSeconds: Int = 620

        public init(
            host: String = "127.0.0.1", port: Int = 8080, access: PortAccess = .open,
            budget: BufferBudget = BufferBudget(), idleSeconds: Int = standardIdleSeconds, shutdownSeconds: Int = 5
        ) {
            self.host = host
            self.port = port
            self.access = access
            self.budget = budget
            self.idleSeconds = idleSeconds
            self.shutdownSeconds = shutdownSeconds
        }
    }

    /// The maximum length of the path and all header fields of a request, in bytes. Envoy takes 60 KiB from a visitor.
    static let maximumHeadBytes = 64 << 10
    /// The maximum number of header fields of a request.
    static let maximumHeaderFields = 100

    private let configuration: Configuration
    private let router: Router
    /// The mailbox of each event loop; nil if Hummingbird answers all requests.
    private let mailboxes: [ObjectIdentifier: AcquireMailbox]?
    private let group: any EventLoopGroup
    private let logger: Logger
    private let date = HTTPDate()
    private let port = ListeningPort<HTTPServerError>()

    /// Creates a server. `path` decides requests at once if it can; the others go to `handler`. `control` answers the
    /// rest.
    public convenience init(
        _ configuration: Configuration, path: SharedAllowances, handler: any PendingRequestHandler,
        control: any NodeControl,
        group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton, logger: Logger
    ) {
        let acquirer = Acquirer(
            path: path, handler: handler, pending: PendingDecisions(), turn: .real,
            hasLegacyHeaders: configuration.hasLegacyHeaders)
        self.init(configuration, acquirer: acquirer, control: control, group: group, logger: logger)
    }

    /// `hasQuickPath` says whether event loops may answer requests. Tests compare both ways.
    init(
        _ configuration: Configuration, acquirer: Acquirer, control: any NodeControl, group: any EventLoopGroup,
        logger: Logger, hasQuickPath: Bool = true
    ) {
        self.configuration = configuration
        self.group = group
        self.logger = logger
        let mailboxes = group.makeIterator().map {
            (ObjectIdentifier($0), AcquireMailbox(eventLoop: $0, handler: acquirer.handler))
        }
        self.mailboxes = hasQuickPath ? Dictionary(uniqueKeysWithValues: mailboxes) : nil
        router = Router(
            acquirer: acquirer, admin: AdminRoutes(control: control),
            checker: Checker(
                acquirer: acquirer, access: configuration.access, proxies: configuration.trustedProxies, logger: logger),
            gubernator: GubernatorRoutes(acquirer: acquirer, control: control),
            slots: SlotRoutes(handler: control), keys: KeyRoutes(control: control),
            notices: NoticeRoute(control: control), journal: JournalRoutes(control: control),
            events: EventRoutes(control: control),
            recording: RecordRoute(control: control), backups: BackupRoute(control: control),
            access: configuration.access, rejectedCalls: configuration.rejectedCalls,
            isLoopback: Address(host: configuration.host, port: configuration.port).isLoopback,
            names: Set((configuration.names + [configuration.host]).map { $0.lowercased() }))
    }

    // MARK: Running

    /// Runs the server until the service group shuts down. Throws ``HTTPServerError`` if it cannot listen.
    public func run() async throws {
        do {
            try await runWithBoundedShutdown(makeService())
        } catch {
            let error = describe(error)
            port.resolve(.failure(error))
            throw error
        }
        port.resolve(.failure(HTTPServerError(.stopped, "the HTTP server has stopped")))
    }

    /// Runs `service`, and cancels it if its graceful shutdown takes too long. Otherwise a client that sends half a
    /// request could keep the node from stopping.
    private func runWithBoundedShutdown(_ service: any Service) async throws {
        let timeout = configuration.shutdownSeconds
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await service.run() }
            group.addTask {
                try await gracefulShutdown()
                try await Task.sleep(for: .seconds(timeout))
            }
            try await group.next()
            group.cancelAll()
            // The other task was cancelled, so its error does not matter.
            while let result = await group.nextResult() { _ = result }
        }
    }

    private func makeService() -> any Service {
        let budget = configuration.budget
        let idleTime = TimeAmount.seconds(Int64(configuration.idleSeconds))
        let channelConfiguration = HTTP1Channel.Configuration(
            additionalChannelHandlers: [InboundCloseWatcher()],
            // `AcquireHandler` closes idle connections, because the server does not see all requests.
            idleTimeout: mailboxes == nil ? idleTime : nil,
            httpDecoderConfiguration: .init(
                maxHeaderFieldSize: HTTPServer.maximumHeadBytes, maxHeaderListSize: HTTPServer.maximumHeadBytes,
                maxHeaderFieldCount: HTTPServer.maximumHeaderFields))
        let child = PreparedChannel(
            // It only sets up the pipeline, so its responder is never called.
            base: HTTP1Channel(responder: { _, _, _ in }, configuration: channelConfiguration), budget: budget,
            respond: { try await self.respond(to: $0, in: $1) }, prepare: configuration.prepareConnection,
            extend: { [self] channel, place in
                guard let mailbox = mailboxes?[ObjectIdentifier(channel.eventLoop)] else { return }
                try AcquireHandler(
                    router: router, mailbox: mailbox, date: date, idleTime: idleTime, place: place,
                    isReady: configuration.isReady, leader: configuration.leader
                ).join(channel, budget: budget)
            })
        let onRunning: @Sendable (any Channel) async -> Void = { [self, logger] channel in
            // This only fails if the server is stopping already.
            try? await channel.eventLoop.submit {
                try channel.pipeline.syncOperations.addHandler(
                    AcceptPauseHandler(budget: budget) { error in
                        logger.warning(
                            "cannot accept HTTP clients; trying again in a second", metadata: ["error": "\(error)"])
                    }, position: .first)
            }.get()
            if let number = channel.localAddress?.port { port.resolve(.success(number)) }
        }
        return child.server(
            configuration: ServerConfiguration(address: .hostname(configuration.host, port: configuration.port)),
            onServerRunning: onRunning, eventLoopGroup: group, logger: logger)
    }

    /// Answers a request. Returns whether the connection stays open.
    private func respond(to head: HTTPRequest, in requests: RequestLoop) async throws -> Bool {
        if head.headerFields[.expect]?.lowercased() == "100-continue" { try await requests.askForBody() }
        let memory = RequestMemory(budget: configuration.budget, channel: requests.channel)
        defer { memory.end() }
        var response = try await RequestMemory.$current.withValue(memory) {
            try await router.respond(head, client: requests.channel) { maximum in
                if let length = head.headerFields[.contentLength].flatMap({ Int($0) }), length > maximum {
                    throw NIOTooManyBytesError(maxBytes: maximum)
                }
                return try await HTTPServer.read(requests, maximum: maximum, into: memory)
            }
        }
        // Calls have counted by now, so their answer is not replaced if the connection can take it.
        let mayBeReplaced: Bool = !head.isCall || !requests.channel.isWritable
        if let length = response.body.contentLength, length > BufferBudget.freeBytes, mayBeReplaced {
            if let problem = memory.holdResponse(length) { response = problem.response }
        }
        memory.endPage()
        // Once the connection has taken the response, its `InputPacer` counts it.
        if requests.channel.isWritable { memory.end() }
        if CheckRequest(head) != nil {
            // It names no leader: its fields are a visitor's, who may also see the answer.
            response.headers[.cacheControl] = "no-store"
        } else if head.headerFields.contains(.idempotencyKey) || head.headerFields.contains(.call) {
            configuration.leader()?.add(to: &response.headers)
        }
        response.headers.append(HTTPField(name: .date, value: date.now))
        let isLast: Bool =
            head.headerFields[.connection] == "close"
            || response.status == .serviceUnavailable && !configuration.isReady()
        // Otherwise the client may send its next request before it sees that the connection is closed.
        if isLast { response.headers[.connection] = "close" }
        try await requests.write(response)
        return !isLast
    }

    /// Reads the whole body of a request. Throws `NIOTooManyBytesError` if it is longer than `maximum`.
    private static func read(
        _ requests: RequestLoop, maximum: Int, into memory: RequestMemory
    ) async throws -> ByteBuffer {
        guard var body = try await requests.nextOfBody() else { return ByteBuffer() }
        do {
            while true {
                if body.readableBytes > BufferBudget.freeBytes { try memory.holdRequest(body.readableBytes) }
                // Nearly all bodies have only one part.
                guard var part = try await requests.nextOfBody() else { break }
                guard body.readableBytes + part.readableBytes <= maximum else {
                    throw NIOTooManyBytesError(maxBytes: maximum)
                }
                body.writeBuffer(&part)
            }
        } catch {
            try memory.check()
            throw error
        }
        try memory.check()
        guard body.readableBytes <= maximum else { throw NIOTooManyBytesError(maxBytes: maximum) }
        return body
    }

    // MARK: Listening

    /// The port on which the server listens; nil if it does not.
    public var boundPort: Int? { port.current }

    /// Waits until the server listens, and returns the port. Throws if it cannot listen or has stopped.
    public func listeningPort() async throws(HTTPServerError) -> Int { try await port.wait() }

    private func describe(_ error: any Error) -> HTTPServerError {
        let address = "\(configuration.host):\(configuration.port)"
        guard let error = error as? IOError else {
            return HTTPServerError(
                .cannotListen,
                "cannot listen for HTTP at \(address): \(error); choose another address with --http HOST:PORT")
        }
        if error.errnoCode == EADDRINUSE {
            return HTTPServerError(
                .addressInUse,
                "cannot listen for HTTP at \(address): another process listens there: stop it, or choose another "
                    + "address with --http HOST:PORT")
        }
        let hint =
            switch error.errnoCode {
            case EACCES: "ports below 1024 need special permission; choose another with --http HOST:PORT"
            case EADDRNOTAVAIL: "this machine has no such address; choose another with --http HOST:PORT"
            default: "choose another with --http HOST:PORT"
            }
        return HTTPServerError(.cannotListen, "cannot listen for HTTP at \(address): \(error); \(hint)")
    }
}
