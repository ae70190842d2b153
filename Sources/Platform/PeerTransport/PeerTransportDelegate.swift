public import MillraceBasics
import MillraceWire

/// Receives messages and events. All methods are called on the transport's event loop.
///
/// No method is called while a method of ``PeerTransport`` runs. So the delegate can send and flush while it is
/// changing its own state. Inside these methods, it may call all methods of the transport.
public protocol PeerTransportDelegate: AnyObject {
    /// Handles a message from `peer`, which came directly or through a third node.
    ///
    /// `message` is a slice of the buffer that the whole read went into (one allocation and one copy per read, none per
    /// message; deciding code can read it without knowing NIO). Copy what you keep, since a slice keeps
    /// the whole buffer alive.
    ///
    /// Throws if no correct node can have sent the message. The transport then closes the connection.
    func received(_ message: ArraySlice<UInt8>, from peer: NodeID) throws

    /// All messages of one burst of reads were delivered. This is the time to handle them as one batch and to flush
    /// once.
    func readBurstEnded()

    /// There is a new direct connection to `peer`. Earlier messages to it may be lost.
    func peerConnected(_ peer: NodeID)

    /// `peer` has introduced itself (``PeerTransport/introduce(with:)``). Nil if a new connection began without that.
    /// Returns why this node cannot work with the peer's release, which ends the connection; nil if it can.
    func peerIntroduced(_ peer: NodeID, with introduction: ArraySlice<UInt8>?) -> String?

    /// The direct connection to `peer` is gone. If a new connection replaces it, ``peerConnected(_:)`` follows at once,
    /// because messages may have been lost in between.
    func peerDisconnected(_ peer: NodeID)

    /// The process of `peer` has ended, as far as the nodes can tell. If that is wrong, ``peerConnected(_:)`` or its
    /// next message shows it.
    func processEnded(of peer: NodeID)

    /// The cluster refuses this node, and trying again will not help. This is called once for each cause. The transport
    /// keeps trying, and the delegate decides whether to end the process.
    func fatal(_ error: PeerTransportError)

    /// An embedded client has connected. The number identifies its connection.
    func clientConnected(_ client: UInt64)

    /// Handles a client's message, with the same rules as ``received(_:from:)``.
    func received(_ message: ArraySlice<UInt8>, fromClient client: UInt64) throws

    /// The connection to a client is gone.
    func clientDisconnected(_ client: UInt64)
}

extension PeerTransportDelegate {
    public func peerIntroduced(_ peer: NodeID, with introduction: ArraySlice<UInt8>?) -> String? { nil }
    public func processEnded(of peer: NodeID) {}
    public func clientConnected(_ client: UInt64) {}
    public func received(_ message: ArraySlice<UInt8>, fromClient client: UInt64) throws {
        throw ProtocolViolation("no clients here")
    }
    public func clientDisconnected(_ client: UInt64) {}
}
