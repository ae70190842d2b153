public import MillraceBasics

/// Counters since the transport was created.
public struct PeerTransportStatistics: Equatable, Sendable {
    /// Traffic between this node and one peer.
    public struct Peer: Equatable, Sendable {
        /// Messages from this peer, by any route.
        public var messagesReceived: UInt64 = 0
        /// Messages that were queued for the direct connection to this peer.
        public var messagesSent: UInt64 = 0
        /// Bytes read from established connections to this peer, framing included.
        public var bytesReceived: UInt64 = 0
        /// Bytes of frames queued for the connection to this peer, its own and relayed ones.
        public var bytesSent: UInt64 = 0

        /// Messages sent to and received from this peer as datagrams.
        public var datagramsSent: UInt64 = 0
        public var datagramsReceived: UInt64 = 0

        /// Established connections, dialled by either side.
        public var connects: UInt64 = 0
        /// Failed dials to this peer, at any stage.
        public var failedDials: UInt64 = 0

        /// Messages to this peer that were sent through a third node.
        public var relayedAway: UInt64 = 0
        /// Messages from this peer that came through a third node.
        public var relayedIn: UInt64 = 0
        /// Relayed messages that were dropped because they may be forged or replayed: the peer's direct connection
        /// works, or the signature does not match.
        public var droppedRelays: UInt64 = 0
        /// Messages from other nodes that this node relayed to this peer.
        public var relayedFor: UInt64 = 0

        /// Messages to this peer that were dropped because there was no route.
        public var droppedUnreachable: UInt64 = 0
        /// Messages to this peer that were dropped because its queue was full.
        public var droppedFull: UInt64 = 0
        /// Frames for this peer that were dropped because they had waited too long.
        public var droppedStale: UInt64 = 0
        /// Messages to this peer that were dropped because they were too long for a frame.
        public var droppedTooLarge: UInt64 = 0
        /// Frames that were still queued when the connection to this peer broke or fell silent.
        public var droppedUnsent: UInt64 = 0
    }

    public var peers: [NodeID: Peer] = [:]
    /// Connections that this node refused in the handshake.
    public var refusedHandshakes: UInt64 = 0
    /// Connections that this node closed because the other side violated the protocol.
    public var violations: UInt64 = 0
    /// Datagrams that failed authentication or were duplicates.
    public var droppedDatagrams: UInt64 = 0
    /// Accepted connections that were closed because too many were in their handshake.
    public var rejectedAccepts: UInt64 = 0
    /// Embedded clients that are connected now.
    public var clients: UInt64 = 0
    /// Embedded clients that were accepted.
    public var clientConnects: UInt64 = 0
    /// Embedded clients that were refused.
    public var refusedClients: UInt64 = 0
    /// Embedded clients that were disconnected because they did not read.
    public var clientsTooSlow: UInt64 = 0
    public var clientMessagesReceived: UInt64 = 0
    public var clientMessagesSent: UInt64 = 0
}
