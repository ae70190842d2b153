import MillraceHolders
public import NIOCore
import NIOPosix

extension MillraceClient {
    /// Where the cluster is, and how much one client may use.
    public struct Configuration: Sendable {
        /// Where to find nodes.
        public var nodes: Nodes
        /// A token with the scope `decide`, if the nodes ask for one.
        public var token: String?
        /// The client's name in the nodes' logs, and in its own metrics.
        public var name = "client"
        /// This client's weight, from 1 to 100. When demand exceeds a key's limit, clients share it in proportion to
        /// their weights.
        ///
        /// A client that wants less than its share gets all it wants.
        public var weight = 1
        /// The maximum number of keys with an allowance. The client allocates about 80 bytes for each when it is made.
        /// Requests for further keys take a round trip to the node.
        public var capacity = 65_536
        /// How long a request waits for the cluster's answer before the rule's `onIsolation` decides.
        public var requestTimeout: Duration = .milliseconds(1_250)
        /// How long the first requests wait for a connection before they fail. Later ones fail at once.
        public var startTimeout: Duration = .seconds(5)
        /// The maximum number of open reservations.
        public var maximumReservations = 65_536
        /// How long a client that shuts down waits for its calls, commits and undos, and to report its last usage.
        public var shutdownTimeout: Duration = .seconds(1)
        /// Called first for each new connection to a node, to add handlers of your own. For TLS, see <doc:Settings>.
        public var prepareConnection: (@Sendable (any Channel) throws -> Void)?
        /// Adds TLS to a connection. It gets the name or address under which the node was found.
        package var secureConnection: (@Sendable (any Channel, _ host: String) throws -> Void)?
        /// The client does its own work on one event loop of this group.
        public var eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton
        /// How long a node may be silent before the client leaves it; nil for the usual time. Tests that count exactly
        /// raise it, because a request that is repeated at another node may count twice.
        package var silence: Duration?

        /// A configuration for a cluster.
        ///
        /// ```swift
        /// var configuration = MillraceClient.Configuration(
        ///     nodes: .list([.hostname("10.0.0.1", port: 7201), .hostname("10.0.0.2", port: 7201)]))
        /// configuration.name = "checkout"
        /// ```
        public init(nodes: Nodes) { self.nodes = nodes }

        /// Throws if the client cannot work with these settings.
        func validate() throws(MillraceClientError) {
            func fail(_ message: String) throws(MillraceClientError) {
                throw MillraceClientError(.invalidConfiguration, message)
            }
            _ = try nodes.names()
            if !(64...16_777_216).contains(capacity) {
                try fail("the capacity must be from 64 to 16777216, not \(capacity)")
            }
            if !(1...Int(Report.maximumClientWeight)).contains(weight) {
                try fail("the weight must be from 1 to \(Report.maximumClientWeight), not \(weight)")
            }
            if maximumReservations < 1 { try fail("maximumReservations must be at least 1") }
            if requestTimeout <= .zero { try fail("the request timeout must be longer than 0") }
            if name.utf8.count > 128 { try fail("the client's name has more than 128 bytes") }
        }
    }
}
