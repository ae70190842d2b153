public import MillraceAccessTokens
public import MillraceConnections
public import NIOCore

extension GRPCServer {
    /// The server's address, access control and limits.
    public struct Options: Sendable {
        /// An IP address or a host name.
        public var host: String
        /// The port. With 0, the system chooses one.
        public var port: Int
        /// Whose tokens are accepted, as the metadata `authorization: Bearer …`.
        public var access: PortAccess
        /// The connections, and the memory for half-read messages, that all front ends of the node share.
        public var budget: BufferBudget
        /// Whether the node can decide requests, for gRPC's health checks.
        public var isReady: @Sendable () -> Bool
        /// The number of the cluster's members, for gubernator's health check.
        public var memberCount: @Sendable () async -> Int = { 1 }
        /// How long a connection may have no calls before it is closed.
        public var idleTime: TimeAmount = .hours(1)
        /// The same for a connection whose buffers have grown, since only closing it frees them.
        public var grownIdleTime: TimeAmount = .seconds(30)
        /// How long a graceful shutdown waits for the current calls. Then it closes their connections.
        public var shutdownTime: TimeAmount
        /// Called first for each new connection, for example to add TLS.
        public var prepareConnection: (@Sendable (any Channel) throws -> Void)?
        /// Where rejected calls are counted.
        package var rejectedCalls = RejectedCalls()

        public init(
            host: String = "127.0.0.1", port: Int = 9080, access: PortAccess = .open,
            budget: BufferBudget = BufferBudget(), isReady: @escaping @Sendable () -> Bool = { true },
            shutdownTime: TimeAmount = .seconds(5)
        ) {
            self.host = host
            self.port = port
            self.access = access
            self.budget = budget
            self.isReady = isReady
            self.shutdownTime = shutdownTime
        }
    }

    /// The maximum number of calls at a time on one connection. Clients open further connections if they need more.
    static let maximumStreams = 1_000
    /// The maximum length of all header fields of a call, in bytes.
    static let maximumHeadBytes = 16 << 10
    /// The number of bytes that a client may send on one stream before the node has read them. A message fits.
    static let streamWindow = MessageReader.maximumMessageBytes + MessageReader.prefixBytes
    /// The maximum number of calls that the clients of a connection may cancel in ``cancellationPeriod``. Envoy cancels
    /// each call that takes longer than 20 ms, and there may be many of those while a key has no owner.
    static let maximumCancellations = 100_000
    static let cancellationPeriod = TimeAmount.seconds(30)
}
