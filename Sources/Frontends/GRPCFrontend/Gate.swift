import Logging
import MillraceConnections
import MillraceEnvoyRateLimit
import MillraceGubernator
import MillraceLimiterCore
import NIOCore
import NIOHTTP2
import Synchronization

/// Sets up new connections, or refuses them if there are too many. It knows all that are open.
final class Gate: Sendable {
    private struct State {
        var isClosed = false
        var connections: [ObjectIdentifier: any Channel] = [:]
    }

    private let options: GRPCServer.Options
    private let path: SharedAllowances
    private let waiting: [ObjectIdentifier: WaitingCalls]
    private let quotas: QuotaService
    private let gubernator: GubernatorService
    private let logger: Logger
    private let state = Mutex(State())

    init(
        options: GRPCServer.Options, path: SharedAllowances, handler: any PendingRequestHandler,
        network: (any QuotaNetwork)?, group: any EventLoopGroup, logger: Logger
    ) {
        self.options = options
        self.path = path
        self.logger = logger
        // Subscriptions get only part of the memory, and messages need the rest. Otherwise a data plane with too many
        // buckets would lose its connection.
        quotas = QuotaService(
            eventLoop: group.next(), path: path, handler: handler, network: network,
            maximumBytes: options.budget.maximumBytes / 4 * 3)
        gubernator = GubernatorService(path: path, handler: handler)
        waiting = Dictionary(
            uniqueKeysWithValues: group.makeIterator().map {
                (ObjectIdentifier($0), WaitingCalls(eventLoop: $0, path: path, handler: handler))
            })
    }

    /// Sets up a new connection. Called on its event loop.
    func admit(_ channel: any Channel) throws {
        try options.prepareConnection?(channel)
        let budget = options.budget
        // The state of HTTP/2 takes nearly all the memory that an idle connection may use.
        try ReadBuffers.use(for: channel, keptBytes: 16)
        guard let place = budget.enter(channel) else {
            return try channel.pipeline.syncOperations.addHandler(RefusingHandler(answer: Gate.refusal, budget: budget))
        }
        guard let waiting = waiting[ObjectIdentifier(channel.eventLoop)] else {
            preconditionFailure("the connection's event loop does not belong to the server's group")
        }
        let isClosed = state.withLock { state in
            state.connections[ObjectIdentifier(channel)] = channel
            return state.isClosed
        }
        do {
            guard !isClosed else { throw ChannelError.ioOnClosedChannel }
            try addHandlers(to: channel, waiting: waiting)
            try channel.pipeline.syncOperations.handler(type: ConnectionHandler.self).join(budget, at: place, of: self)
        } catch {
            remove(channel, from: place)
            throw error
        }
    }

    /// Forgets a closed connection. Its handler calls this, which needs less memory than a callback.
    func remove(_ channel: any Channel, from place: BufferBudget.Place) {
        place.leave()
        state.withLock { $0.connections[ObjectIdentifier(channel)] = nil }
    }

    private func addHandlers(to channel: any Channel, waiting: WaitingCalls) throws {
        let pipeline = channel.pipeline.syncOperations
        try pipeline.addHandler(http2)
        try pipeline.addHandler(
            ConnectionHandler(
                path: path, waiting: waiting, quotas: quotas, gubernator: gubernator,
                options: options,
                logger: logger))
    }

    private var http2: NIOHTTP2Handler {
        let (connection, stream) = Gate.configuration
        return NIOHTTP2Handler(mode: .server, connectionConfiguration: connection, streamConfiguration: stream)
    }

    private static let configuration = {
        var connection = NIOHTTP2Handler.ConnectionConfiguration()
        connection.initialSettings = [
            HTTP2Setting(parameter: .maxConcurrentStreams, value: GRPCServer.maximumStreams),
            HTTP2Setting(parameter: .maxHeaderListSize, value: GRPCServer.maximumHeadBytes),
            HTTP2Setting(parameter: .initialWindowSize, value: GRPCServer.streamWindow),
        ]
        // The node hardly ever resets a stream.
        connection.maximumRecentlyResetStreams = 8
        var stream = NIOHTTP2Handler.StreamConfiguration()
        // A negative window turns NIO's rate limits off. `FrameCutter` limits resets and settings, and NIO's glitch
        // count limits errors. Pings cost less than calls, and some clients send one with every call.
        let never = TimeAmount.nanoseconds(-1)
        (stream.streamResetFrameRateLimit.maximumCount, stream.streamResetFrameRateLimit.windowLength) = (1, never)
        (stream.streamErrorRateLimit.maximumCount, stream.streamErrorRateLimit.windowLength) = (1, never)
        (connection.controlFrameRateLimit.maximumCount, connection.controlFrameRateLimit.windowLength) = (1, never)
        return (connection: connection, stream: stream)
    }()

    /// Closes the connections that have been idle for too long. A timer for each would need more memory.
    func closeIdleConnections(after pause: TimeAmount) {
        let check = ConnectionHandler.IdleCheck(pause: pause, idleTime: options.idleTime)
        for channel in state.withLock({ Array($0.connections.values) }) {
            channel.pipeline.fireUserInboundEventTriggered(check)
        }
    }

    /// Tells all clients to send further calls elsewhere. Returns when the current calls are answered and the
    /// connections are closed, or when the time for that is over.
    func close() async {
        let connections = state.withLock { state in
            state.isClosed = true
            return Array(state.connections.values)
        }
        for channel in connections {
            channel.eventLoop.execute {
                channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
                // Some clients never end their calls, or never answer the ping that ends a graceful shutdown.
                let forced = channel.eventLoop.scheduleTask(in: self.options.shutdownTime) {
                    channel.close(promise: nil)
                }
                channel.closeFuture.whenComplete { _ in forced.cancel() }
            }
        }
        for channel in connections { try? await channel.closeFuture.get() }
    }

    /// The settings that begin each connection, and a GOAWAY with the code ENHANCE_YOUR_CALM: RFC 9113, sections 6.5
    /// and 6.8. All bytes are below 128, so the text has the same bytes.
    private static let refusal: String = {
        let reason = "too many connections at this node"
        let settings: [UInt8] = [0, 0, 0, 4, 0, 0, 0, 0, 0]
        let goAway: [UInt8] = [0, 0, UInt8(8 + reason.utf8.count), 7, 0, 0, 0, 0, 0] + [0, 0, 0, 0, 0, 0, 0, 11]
        return String(decoding: settings + goAway + reason.utf8, as: UTF8.self)
    }()
}
