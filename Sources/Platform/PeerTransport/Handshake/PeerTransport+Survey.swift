package import MillraceBasics
import MillraceWire

// What a node without a cluster has heard about the clusters of others.

extension PeerTransport {
    /// Whether the node at each seed belongs to a cluster, according to its last answer. Seeds that have not answered
    /// are missing.
    package var answersOfSeeds: [Address: Bool] {
        var answers: [Address: Bool] = [:]
        for seed in seeds {
            if let address = seed.address { answers[address] = seed.hasCluster }
        }
        return answers
    }

    /// The peers that belonged to a cluster when they were last heard, in ascending order.
    package var peersWithCluster: [NodeID] { peers.filter { $0.hasCluster == true }.map(\.id) }

    /// The peers that have a cluster of which this node is not a member, in ascending order.
    package var peersDenyingMembership: [NodeID] { peers.filter(\.deniesMembership).map(\.id) }
}

extension Peer {
    func noteCluster(in hello: Hello) { (hasCluster, deniesMembership) = (hello.cluster != 0, false) }

    /// Notes what the refusal of a dial says about the node that was dialled.
    func noteCluster(in refusal: Refusal) {
        deniesMembership = refusal.reason == .unknownNode
        guard id == NodeID(0) else { return }
        switch refusal.reason {
        case .unknownNode, .otherCluster: hasCluster = true
        // A redundant dial has reached this node itself, or a peer whose own hello counts.
        case .noCluster, .redundant: hasCluster = false
        default: break
        }
    }
}
