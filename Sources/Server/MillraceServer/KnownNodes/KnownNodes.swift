import MillraceBasics
import MillraceNodeRuntime
import MillraceRESPFrontend
import WriteAheadLog

/// What a node knows about the nodes of its cluster, besides what the log says.
struct KnownNodes: Equatable, Sendable {
    let node: NodeID
    private(set) var own: NodeFacts
    /// What each peer said last. One that this process has never met is missing.
    private var peers: [NodeID: NodeFacts] = [:] {
        didSet { if peers != oldValue { compare() } }
    }
    /// Nil until two nodes have reported a digest of the same entry.
    private(set) var comparison: ReplicaComparison?

    init(node: NodeID, facts: NodeFacts) {
        self.node = node
        own = facts
    }

    subscript(node: NodeID) -> NodeFacts? { node == self.node ? own : peers[node] }

    // MARK: Events

    /// This node's Redis port has opened. The number counts only if the system was to choose it.
    mutating func respOpened(port: Int) {
        if own.respAddress?.port == 0 { own.respAddress?.port = port }
        // A stop may have begun before.
        if own.phase == .starting { own.phase = .serving }
    }

    mutating func diskChanged(isNearlyFull: Bool) { own.isDiskNearlyFull = isNearlyFull }

    mutating func rulesFileChanged(isRefused: Bool) { own.isRulesFileRefused = isRefused }
    mutating func folderChanged(to span: FolderSpan) { own.folder = span }

    mutating func overloadChanged(to rules: [String]) {
        own.overloadedRules = Array(rules.prefix(NodeFacts.maximumOverloadedRules))
    }

    mutating func wantRenewal(at index: LogIndex) { own.wantedRenewal = max(own.wantedRenewal, index) }

    mutating func refused(unsupported: [String], more: UInt8) {
        own.unsupported = unsupported
        own.moreUnsupported = more
    }

    mutating func digested(_ digest: StateDigest) {
        own.digests = own.digests.suffix(NodeFacts.maximumDigests - 1) + [digest]
        compare()
    }

    private mutating func compare() {
        comparison = ReplicaComparison(of: peers.mapValues(\.digests).merging([node: own.digests]) { $1 })
    }

    mutating func stopBegan() { own.phase = .stopping }

    /// A peer has a new connection, perhaps from a new process. It serves nobody until it says so.
    mutating func connected(_ peer: NodeID, hasIntroducedItself: Bool) {
        if !hasIntroducedItself { peers[peer]?.phase = .starting }
    }

    /// Records what a peer has said; nil if it has said nothing on a new connection.
    mutating func introduced(_ peer: NodeID, with introduction: ArraySlice<UInt8>?) {
        peers[peer] = introduction.map { NodeFacts(decoding: $0) } ?? NodeFacts.ofFirstVersion
    }

    /// Forgets all other peers than these.
    mutating func keep(_ kept: some Collection<NodeID>) { peers = peers.filter { kept.contains($0.key) } }

    // MARK: Answers

    /// Why this node cannot work with a peer; nil if it can.
    func objection(to peer: NodeID) -> String? {
        guard let facts = peers[peer], facts.isTooOld else { return nil }
        return "node \(peer) runs Millrace \(facts.version), and node \(node) works only with 0.6.0 or later: stop all "
            + "nodes, copy their data folders, and start them all with the new program (docs/operating/upgrades.md)"
    }

    /// Why this node is not ready, if its runtime gives this reason or none.
    func notReadyReason(given reason: String?) -> String? {
        // Its answers and its backups may be wrong.
        if comparison?.outvotes(node) == true { return "this node's state differs from that of the majority" }
        guard let reason else { return nil }
        return peers.keys.sorted().lazy.compactMap(objection).first.map { "\(reason); \($0)" } ?? reason
    }

    /// What the node needs to answer as a Sentinel.
    func topology(leader: NodeID?, isConnected: (NodeID) -> Bool) -> Topology {
        let others: [Topology.Node] = peers.sorted { $0.key < $1.key }.map { id, facts in
            Topology.Node(id: id, address: facts.respAddress, isUp: facts.phase == .serving && isConnected(id))
        }
        // Whoever asks this node has found its port open.
        return Topology(
            own: Topology.Node(id: node, address: own.respAddress, isUp: own.phase != .stopping), others: others,
            leader: leader)
    }
}
