public import MillraceAccessTokens
public import MillraceConnections
public import NIOCore

extension RESPServer {
    /// The server's address, access control and limits.
    public struct Options: Sendable {
        /// An IP address or a host name.
        public var host: String
        /// The port. With 0, the system chooses one.
        public var port: Int
        /// Whose passwords and tokens are accepted, with `AUTH` or `HELLO`.
        public var access: PortAccess
        /// The connections, and the memory for half-read commands and unread replies, that all front ends of the node
        /// share. A connection that exceeds it gets an error and is closed.
        public var budget: BufferBudget
        /// The maximum number of replies that wait on one connection. At this limit, no more commands are read. Replies
        /// that are ready also count if they are behind one that is not.
        public var maximumWaiting = 1024
        /// The maximum number of bytes of replies that wait on one connection. At this limit, no more commands are
        /// read. The last reply may exceed the limit.
        public var maximumOutput = 256 << 10
        /// How long a connection may be idle. It is closed after this time at the earliest, and twice this time at the
        /// latest. Nil means forever.
        public var idleTimeout: TimeAmount?
        /// How long a graceful shutdown waits for the answers to earlier commands. Then it closes their connections.
        public var shutdownTime: TimeAmount
        /// The version that `HELLO` and `INFO` show.
        public var version = "0.1.0"
        /// What the node knows of its cluster until the first call of ``RESPServer/update(_:)``.
        public var topology = Topology.alone
        /// The names by which Sentinel clients may ask for the primary.
        public var sentinelNames: [String] = ["millrace"]
        /// The libraries' scripts that it answers.
        public var scripts: KnownScripts = .standard
        /// Called first for each new connection, for example to add TLS.
        public var prepareConnection: (@Sendable (any Channel) throws -> Void)?
        /// Where rejected calls are counted.
        package var rejectedCalls = RejectedCalls()

        public init(
            host: String = "127.0.0.1", port: Int = 6380, access: PortAccess = .open,
            budget: BufferBudget = BufferBudget(), idleTimeout: TimeAmount? = .hours(1),
            shutdownTime: TimeAmount = .seconds(5)
        ) {
            self.host = host
            self.port = port
            self.access = access
            self.budget = budget
            self.idleTimeout = idleTimeout
            self.shutdownTime = shutdownTime
        }
    }
}
