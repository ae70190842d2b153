public import MillraceBasics
public import NIOCore

/// The messages between this node and one other that go through third nodes, with the signatures of their senders.
///
/// Without it, any node can speak for another one. All methods are called on the transport's event loop.
public protocol RelaySession: AnyObject {
    /// Adds a signature to a message for the other node.
    func sign(_ message: [UInt8]) -> [UInt8]

    /// Checks a message that claims to come from the other node. `host` is that node's host in the configuration.
    func open(_ signed: ArraySlice<UInt8>, at host: String) -> RelayOpening
}

/// The result of ``RelaySession/open(_:at:)``.
public enum RelayOpening {
    /// The other node has sent this message.
    case message(ArraySlice<UInt8>)
    /// The other node's certificate is being checked. When the future completes, open the same bytes again.
    case later(EventLoopFuture<Void>)
    /// The message is repeated, late, or cannot be checked yet. This also happens without an attacker.
    case ignored
    /// The message cannot come from the other node, for this reason.
    case refused(String)
}

/// The two ends of a relayed conversation.
public struct RelayEnds: Sendable {
    /// This node.
    public var node: NodeID
    /// The random number of this node's process.
    public var incarnation: UInt64
    public var peer: NodeID

    public init(node: NodeID, incarnation: UInt64, peer: NodeID) {
        self.node = node
        self.incarnation = incarnation
        self.peer = peer
    }
}
