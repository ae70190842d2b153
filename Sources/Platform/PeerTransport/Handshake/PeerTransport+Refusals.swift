import Logging
import MillraceBasics
import MillraceWire
import NIOCore

/// A problem with one node; 0 stands for an unknown one. It is logged once, and again only after
/// ``PeerTransport/Configuration/complaintInterval`` or a connection to that node.
struct Complaint: Hashable {
    enum Cause: Hashable {
        case unreachable
        case silent
        case refusedByUs(Refusal.Reason)
        case refusesUs(Refusal.Reason)
        case violation
        /// A relayed message may come from somebody else.
        case forged
        case unprotected(Refusal.Reason, kind: CertificateFault.Kind?)
        case tooLarge
        case clientOfOtherVersion
    }

    var node: NodeID
    var cause: Cause
}

extension PeerTransport {
    func hello(to target: NodeID, attempt: UInt64) -> Hello {
        Hello(
            cluster: handshake.cluster, node: handshake.node, target: target,
            incarnation: handshake.incarnation, attempt: attempt)
    }

    func refusal(of reading: Hello.Reading, dialled: NodeID?) -> Refusal? {
        handshake.refusal(of: reading, dialled: dialled, isMember: { self.peer($0) != nil })
    }

    /// A cluster's number as logs and `millrace status` show it.
    private func name(of cluster: UInt64) -> String { String(cluster, radix: 16) }

    private func comparison(with cluster: UInt64) -> String {
        "(here: \(name(of: handshake.cluster)), there: \(name(of: cluster)))"
    }

    /// Ends the connection to a peer that has turned out to belong to another cluster.
    func leaveOtherCluster(_ peer: Peer) {
        guard let hello = peer.hello, let refusal = handshake.refusal(of: peer.id, in: hello.cluster) else { return }
        totals.refusedHandshakes += 1
        complainOnce(
            peer.id, .refusedByUs(.otherCluster),
            "disconnecting: \(refusal.text) \(comparison(with: hello.cluster))")
        peer.datagrams = nil
        peer.connection?.refuse(refusal)
    }

    /// The reason to refuse a connection whose peer is the expected one; nil to accept it.
    func refusal(of identity: ConnectionIdentity, of peer: Peer) -> Refusal? {
        switch peer.pair.choice(for: identity) {
        case .adopt, .replace: return nil
        case .duplicate: return handshake.duplicate(peer.id)
        case .redundant: return handshake.redundant(peer.id)
        }
    }

    /// Logs that the sender of `reading` is refused.
    func refusing(_ connection: PeerConnection, _ reading: Hello.Reading, _ refusal: Refusal) {
        guard refusal.reason != .redundant else { return }
        totals.refusedHandshakes += 1
        // Strangers may claim any id, so only members get an entry of their own in the list of complaints.
        var node = NodeID(0)
        if case .hello(let hello) = reading, peer(hello.node) != nil { node = hello.node }
        if case .helloSent(let peer, _) = connection.state {
            node = peer.id
            noteMisfit(peer, refusal)
        }
        var text = "refused a peer connection: \(Refusal.printable(refusal.text))"
        if case .hello(let hello) = reading, refusal.reason == .otherCluster {
            text += " \(comparison(with: hello.cluster))"
        }
        complainOnce(node, .refusedByUs(refusal.reason), text, remote: connection.remoteAddress)
    }

    /// Handles a refusal from the other side.
    func refused(by connection: PeerConnection, _ refusal: Refusal) {
        let peer: Peer
        switch connection.state {
        case .helloSent(let it, _):
            peer = it
            peer.noteCluster(in: refusal)
            noteMisfit(peer, refusal)
        case .awaitingConfirmation(let it, _), .established(let it): peer = it
        // No refusal is read in these states.
        case .dialling, .awaitingHello, .awaitingClientHello, .client, .closed: return
        }
        guard refusal.reason != .redundant else { return }
        // Without protection, anybody can claim to be this node, or refuse it. That must not stop the node.
        let isClaim = refusal.reason == .duplicateNode && configuration.protection == nil
        complainOnce(
            peer.id, .refusesUs(refusal.reason),
            "\(peer.name) refuses us: \(refusal.text)"
                + (isClaim
                    ? ". If there is no such process, a stranger claims to be this node: use --secret-file" : ""),
            remote: connection.remoteAddress, level: isClaim ? .error : .warning)
        // One such refusal is enough. A correct peer sends it only if it has met a newer process with this node's id.
        if refusal.reason == .duplicateNode, !isClaim { tellFatal(.duplicateNode, refusal.text) }
    }

    /// The node at the other end; 0 if it has not yet said which one it is.
    private func node(of connection: PeerConnection) -> NodeID {
        switch connection.state {
        case .dialling(let peer, _), .helloSent(let peer, _), .awaitingConfirmation(let peer, _),
            .established(let peer):
            peer.id
        case .awaitingHello, .awaitingClientHello, .client, .closed: NodeID(0)
        }
    }

    /// Ends a connection that cannot be protected.
    func unprotected(_ connection: PeerConnection, _ failure: ProtectionFailure) {
        totals.refusedHandshakes += 1
        let node = node(of: connection)
        complainOnce(
            node, .unprotected(failure.reason, kind: failure.kind),
            node == NodeID(0) ? "\(failure)" : "node \(node)\(failure.refusal == nil ? "" : ":") \(failure)",
            remote: connection.remoteAddress)
    }

    func violated(_ connection: PeerConnection, _ violation: ProtocolViolation) {
        totals.violations += 1
        complainOnce(
            node(of: connection), .violation, "closing a peer connection that broke the protocol: \(violation)",
            remote: connection.remoteAddress)
    }

    func complainOnce(
        _ node: NodeID, _ cause: Complaint.Cause, _ text: String, remote: String? = nil, level: Logger.Level = .warning
    ) {
        let complaint = Complaint(node: node, cause: cause)
        let isNew = complaints[complaint].map { loop.now - $0 >= TimeAmount(configuration.complaintInterval) } ?? true
        if isNew { complaints[complaint] = loop.now }
        logger.log(level: isNew ? level : .debug, "\(text)", metadata: remote.map { ["remote": "\($0)"] })
    }

    /// Records that `peer`, which this node dialled, belongs to another cluster or speaks another version. If more than
    /// half of the peers do and none is connected, this node is in the wrong place. Nodes that dial this one do not
    /// count, since they may be strangers.
    private func noteMisfit(_ peer: Peer, _ refusal: Refusal) {
        switch refusal.reason {
        case .otherCluster: peer.misfit = .otherCluster
        case .otherVersion: peer.misfit = .otherVersion
        default: return
        }
        let all = peers + seeds
        guard let code = peer.misfit, all.allSatisfy({ $0.connection == nil }),
            all.count(where: { $0.misfit == code }) * 2 > all.count
        else { return }
        let ours = code == .otherCluster ? " (this node's cluster: \(name(of: handshake.cluster)))" : ""
        tellFatal(code, "most peers do not accept this node: \(refusal.text)\(ours)")
    }

    private func tellFatal(_ code: PeerTransportError.Code, _ text: String) {
        guard fatalsTold.insert(code).inserted else { return }
        delegate?.fatal(PeerTransportError(code, text))
    }
}
