public import MillraceBasics
import MillraceWire
import NIOCore

// Each side of a new connection says a few things about itself before its first pulse, and again when they change.
//
// An introduction travels as a relay frame from node 0, which no cluster has. Nodes of version 0.1 drop such a frame.
// A new kind of frame or message, or a longer hello, would make them close the connection.

extension PeerTransport {
    /// The origin that marks a relay frame as an introduction.
    static let introducer = NodeID(0)

    /// Sets what this node says about itself to the peers that are connected now, and to those that connect later.
    public func introduce(with introduction: [UInt8]) {
        loop.preconditionInEventLoop()
        self.introduction = introduction
        inCall { for peer in peers { introduce(to: peer) } }
    }

    /// Whether `peer` has introduced itself on its latest connection. Nodes of version 0.1 never do.
    public func hasIntroducedItself(_ peer: NodeID) -> Bool { self.peer(peer)?.hasIntroducedItself == true }

    func introduce(to peer: Peer) {
        guard let introduction else { return }
        peer.connection?.send(introduction: introduction)
    }

    /// Tells the delegate what a peer has said. Nil if its first pulse came instead.
    func received(introduction: ArraySlice<UInt8>?, from peer: Peer) {
        peer.hasIntroducedItself = introduction != nil
        delegate?.peerIntroduced(peer.id, with: introduction)
    }
}
