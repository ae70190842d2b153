public import MillraceBasics
public import MillraceConnections
import MillraceWire
public import NIOCore

extension PeerTransport {
    /// This node's identity, its peers, and all limits.
    public struct Configuration: Sendable {
        /// This node's id; never 0.
        public var node: NodeID
        /// The random number of this node's cluster; 0 if it does not belong to one yet. See
        /// ``PeerTransport/join(cluster:)``.
        public var cluster: UInt64
        /// A random number that is drawn when the process starts. It distinguishes a restarted node from the earlier
        /// process.
        public var incarnation: UInt64
        /// Where to listen for peers. With port 0, the system chooses one: see ``PeerTransport/boundAddress``.
        public var listen: Address
        /// Where to listen for embedded clients; nil to accept none. With port 0, the system chooses one.
        public var clientListen: Address?
        /// The other members, without this node.
        public var peers: [NodeID: Address]
        /// Addresses of nodes whose numbers are not known. A node with no connections looks for its cluster there.
        public var seeds: [Address] = []
        /// Nodes that vote or form a new cluster with this one, and whose addresses are not known. This node also looks
        /// for them at the seeds.
        public var expected: [NodeID] = []
        /// Authenticates and encrypts connections between nodes; nil for neither.
        public var protection: (any PeerProtection)?
        /// Seals short messages that travel as datagrams; nil if all use the connections. Both ends need it.
        public var datagrams: (any DatagramProtection)?
        /// The numeric addresses of a host name. It may block. The default finds only the first one.
        package var lookUpHost: @Sendable (String) throws -> [String] = { host in
            [try SocketAddress.makeAddressResolvingHost(host, port: 0).ipAddress].compactMap { $0 }
        }
        /// The seed of the random numbers that spread reconnect attempts.
        public var seed: UInt64

        /// The maximum length of a frame in bytes, without its four bytes of length. A peer that announces a longer one
        /// is disconnected.
        public var maximumFrameBytes = 16 << 20
        /// The maximum number of bytes queued for one peer before the kernel takes them. Beyond that, messages are
        /// dropped.
        public var maximumBufferedBytesPerPeer = 64 << 20
        /// The maximum number of unfinished handshakes on each port. Beyond that, the address with the most of them
        /// loses its oldest one.
        public var maximumHandshakes = 256

        /// The maximum number of embedded clients. Further ones are sent to another node.
        public var maximumClients = 1_024
        /// The maximum length of a client's frame in bytes, without its four bytes of length.
        public var maximumClientFrameBytes = 8 << 20
        /// The memory for half-read messages of all clients, and for messages that they have not read. The node's other
        /// ports may share it. The client that needs the most loses its connection.
        public var clientBudget = BufferBudget()
        /// The maximum number of bytes queued for one client. Beyond that, it is disconnected. Shared data counts
        /// separately, and may be twice the size of what a new client receives.
        public var maximumBufferedBytesPerClient = 32 << 20
        /// Says why an embedded client with this token is refused; nil if it is not. Without this function, all are
        /// accepted.
        public var clientRefusal: (@Sendable (_ token: String) -> String?)?
        /// Called first for each connection of an embedded client, for example to add TLS.
        public var prepareClientConnection: (@Sendable (any Channel) throws -> Void)?

        /// How often connected peers tell each other that they are alive.
        public var pulseInterval: Duration = .milliseconds(50)
        /// A clock that reads about the same on all nodes, in nanoseconds. With it, they pulse at the same moments, so
        /// an idle node sleeps longer at a time. Nothing else depends on it.
        public var sharedClock: (@Sendable () -> Int64)?
        /// A connected peer that is silent for this long counts as unreachable. Messages for it then go through other
        /// nodes, and it is dialled again. The time leaves room for a pulse and a heartbeat within 400 ms, when the
        /// leader gives a silent node's ranges to others.
        public var silenceLimit: Duration = .milliseconds(250)
        /// A message that has waited for this long is dropped, because its sender has repeated it by now.
        public var queueingLimit: Duration = .milliseconds(500)
        /// An embedded client that is silent for this long is disconnected. Correct clients send something every ten
        /// seconds.
        public var clientSilenceLimit: Duration = .seconds(30)

        /// Reconnect attempt `n` (from 0) waits a random time up to `min(reconnectCap, reconnectBase * 2^n)`.
        public var reconnectBase: Duration = .milliseconds(20)
        public var reconnectCap: Duration = .milliseconds(500)
        /// After a connection that lasted this long, the backoff is reset.
        public var healthyAfter: Duration = .seconds(1)
        /// How long the node with the lower id waits to be dialled before it dials, too.
        public var reverseDialAfter: Duration = .seconds(2)
        /// The maximum time for the TCP connect, without the look-up. The kernel repeats a lost request only after a
        /// second, so it is quicker to dial again.
        public var connectTimeout: Duration = .milliseconds(500)
        /// The maximum time for the handshake on an open connection.
        public var handshakeTimeout: Duration = .seconds(2)
        /// How long the transport waits before it logs the same problem with the same node again.
        public var complaintInterval: Duration = .seconds(600)
        /// The kernel closes a connection when sent bytes were not acknowledged for this long. It probes idle
        /// connections, so those end after about the same time. (Raft notices dead nodes much earlier.)
        public var unacknowledgedTimeout: Duration = .seconds(5)

        public init(
            node: NodeID, cluster: UInt64, incarnation: UInt64, listen: Address, peers: [NodeID: Address], seed: UInt64
        ) {
            self.node = node
            self.cluster = cluster
            self.incarnation = incarnation
            self.listen = listen
            self.peers = peers
            self.seed = seed
        }

        /// Adapts to slow networks: scales all failure detection timeouts.
        public mutating func scaleTimes(percent: Int64) {
            silenceLimit = silenceLimit * percent / 100
            queueingLimit = queueingLimit * percent / 100
            connectTimeout = connectTimeout * percent / 100
            handshakeTimeout = handshakeTimeout * percent / 100
            // Even at a small percentage, several pulses must fit into the silence limit.
            pulseInterval = min(pulseInterval, silenceLimit / 4)
        }

        /// The maximum length of a message, in bytes. It leaves room for what is added when the message is relayed.
        public var maximumMessageBytes: Int { maximumFrameBytes - maximumRelayOverhead }

        private var maximumRelayOverhead: Int { Frame.relayHeaderBytes + (protection?.maximumSignatureBytes ?? 0) }

        /// Traps if the caller has a bug. It never checks anything that operators write: a wrong name or address shows
        /// up when it is used.
        func checkInvariants() {
            precondition(node.rawValue != 0, "node id 0 is reserved")
            precondition(peers[node] == nil, "node \(node) is listed among its own peers")
            precondition(peers[NodeID(0)] == nil, "node id 0 is reserved")
            precondition(
                expected.allSatisfy { $0 != node && $0.rawValue != 0 && peers[$0] == nil },
                "only other nodes without an address are expected at the seeds")
            precondition(
                maximumFrameBytes > maximumRelayOverhead && maximumFrameBytes <= 1 << 30,
                "maximumFrameBytes is \(maximumFrameBytes), beyond \(maximumRelayOverhead + 1)...2^30")
            precondition(
                maximumBufferedBytesPerPeer >= maximumFrameBytes + Frame.lengthBytes,
                "maximumBufferedBytesPerPeer is \(maximumBufferedBytesPerPeer), too small for one frame of \(maximumFrameBytes)"
            )
            precondition(silenceLimit > pulseInterval && pulseInterval > .zero, "0 < pulseInterval < silenceLimit")
            precondition(maximumHandshakes > 0, "maximumHandshakes must be positive")
            precondition(reconnectBase > .zero && reconnectCap >= reconnectBase, "0 < reconnectBase <= reconnectCap")
        }
    }
}
