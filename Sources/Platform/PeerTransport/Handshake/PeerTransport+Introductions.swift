public import MillraceBasics
import MillraceWire
import NIOCore

// Each side of a new connection says a few things about itself before its first pulse, and again when they change.
//
// An introduction travels as a relay frame from node 0, which no cluster has. It is the first frame on a connection, so
// a peer whose release this node cannot work with is refused before any of its messages counts.

extension PeerTransport {
    /// The origin that marks a relay frame as an introduction.
    static let introducer = NodeID(0)

    /// Sets what this node says about itself to the peers that are connected now, and to those that connect later.
    public func introduce(with introduction: [UInt8]) {
        loop.preconditionInEventLoop()
        self.introduction = introduction
        inCall { for peer in peers { introduce(to: peer) } }
    }

    /// Whether `peer` has introduced itself on its latest connection.
    public func hasIntroducedItself(_ peer: NodeID) -> Bool { self.peer(peer)?.hasIntroducedItself == true }

    func introduce(to peer: Peer) {
        guard let introduction else { return }
        peer.connection?.send(introduction: introduction)
    }

    /// Tells the delegate what a peer has said; nil if another frame came first. Returns false if the peer is refused.
    func received(introduction: ArraySlice<UInt8>?, from peer: Peer) -> Bool {
        peer.hasIntroducedItself = introduction != nil
        guard let objection = delegate?.peerIntroduced(peer.id, with: introduction) else { return true }
        totals.refusedHandshakes += 1
        complainOnce(peer.id, .refusedByUs(.otherVersion), "refused a peer connection: \(objection)")
        peer.connection?.refuse(Refusal(.otherVersion, objection))
        return false
    }

    /// Whether a frame of this peer may be handled. One that has begun without an introduction may be refused.
    func admits(_ peer: Peer) -> Bool { peer.hasIntroducedItself != nil || received(introduction: nil, from: peer) }
}
