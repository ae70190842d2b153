import Basics
import NIOCore
import PeerTransport
import Synchronization

/// What the nodes say about themselves. Any thread may call these.
extension NodeDriver {
    /// The version that a node ran when this one last met it; nil if it never has.
    func version(of node: NodeID) -> String? { knownNodes.withLock { $0[node]?.version } }

    func isDiskNearlyFull(at node: NodeID) -> Bool { knownNodes.withLock { $0[node]?.isDiskNearlyFull == true } }

    /// Changes this node's own facts, and tells the other nodes.
    func announce(_ change: (inout KnownNodes) -> Void) {
        knownNodes.withLock { change(&$0) }
        withTransport { [self] transport in transport.introduce(with: knownNodes.withLock { $0.own.encoded }) }
    }
}
