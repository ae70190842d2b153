import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceObservations
import MillracePeerTransport

/// Asks the other nodes about a key's last refusals, and answers their questions. It is used only on the driver's loop.
struct RefusalDesk {
    private var inquiries = RefusalInquiries()
    private var callers = Callers<[PastRefusal]>()

    /// `reply` gets the refusals with the times of this node's monotonic clock, newest first.
    mutating func ask(
        about key: [UInt8], inRule rule: String, path: SharedAllowances, transport: PeerTransport, now: ClockTime,
        reply: @escaping @Sendable ([PastRefusal]) -> Void
    ) {
        guard let directory = path.directory else { return reply([]) }
        let (ids, number) = (directory.identitiesOfRefusals(of: key, inRule: rule), callers.add(reply))
        let peers: Set<NodeID> = Set(transport.statistics.peers.keys)
        for peer in peers { transport.send(RefusalMessage.question(number: number, ids).bytes, to: peer) }
        transport.flush()
        if let all = inquiries.begin(number, own: path.refusals(of: ids), asking: peers, now: now) {
            callers.answer(number, all)
        }
    }

    /// Takes a message of another node. Throws if it is malformed.
    mutating func receive(
        _ message: ArraySlice<UInt8>, from peer: NodeID, path: SharedAllowances, transport: PeerTransport,
        format: Format, now: ClockTime
    ) throws {
        switch try RefusalMessage(decoding: message) {
        case .question(let number, let ids):
            var refusals: [PastRefusal] = path.refusals(of: ids).map { $0.moved(by: -now.ns) }
            // Until the log has this format, the peer may be of a release that knows no such cause.
            for i in refusals.indices where format < .audit {
                if case .cap(let period) = refusals[i].cause { refusals[i].cause = .quota(period) }
            }
            transport.send(RefusalMessage.answer(number: number, refusals).bytes, to: peer)
            transport.flush()
        case .answer(let number, let refusals):
            if let all = inquiries.receive(refusals, to: number, from: peer, now: now) { callers.answer(number, all) }
        }
    }

    mutating func tick(now: ClockTime) {
        for (number, refusals) in inquiries.expire(now: now) { callers.answer(number, refusals) }
    }

    mutating func stop() { callers.stop(with: []) }
}
