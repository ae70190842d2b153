import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceObservations
import MillracePeerTransport
import MillraceSlots

/// Asks the other nodes what they know of keys, and answers their questions. It is used only on the driver's loop.
struct RefusalDesk {
    private var inquiries = RefusalInquiries()
    private var callers = Callers<KeyFindings?>()

    /// `reply` gets the times of this node's monotonic clock, or nil if the node stops.
    mutating func ask(
        about keys: [KeyIdentities], _ runtime: borrowing NodeRuntime<SharedAllowances>, transport: PeerTransport,
        now: ClockTime, reply: @escaping @Sendable (KeyFindings?) -> Void
    ) {
        let own: [KeyTrace] = keys.map { Self.trace(of: $0, runtime, now: now) }
        let peers: Set<NodeID> = Set(transport.statistics.peers.keys)
        // Until the log has this format, a peer may be of a release that would close the connection at a search.
        let knowsSearches: Bool = runtime.view.format >= .audit
        guard knowsSearches || keys.count == 1 else {
            return reply(KeyFindings(traces: own, isComplete: peers.isEmpty))
        }
        let number: UInt64 = callers.add(reply)
        let message: RefusalMessage =
            knowsSearches ? .search(number: number, keys) : .question(number: number, keys[0].ofTokens)
        let bytes: [UInt8] = message.bytes
        for peer in peers { transport.send(bytes, to: peer) }
        transport.flush()
        if let all = inquiries.begin(number, own: own, asking: peers, now: now) { callers.answer(number, all) }
    }

    /// Takes a message of another node. Throws if it is malformed.
    mutating func receive(
        _ message: ArraySlice<UInt8>, from peer: NodeID, _ runtime: borrowing NodeRuntime<SharedAllowances>,
        transport: PeerTransport, now: ClockTime
    ) throws {
        let reply: RefusalMessage
        switch try RefusalMessage(decoding: message) {
        case .question(let number, let ids):
            var refusals: [PastRefusal] = runtime.store.refusals(of: ids)?.moved(by: -now.ns).last ?? []
            // The peer may be of a release that knows no such cause.
            for i in refusals.indices {
                if case .cap(let period) = refusals[i].cause { refusals[i].cause = .quota(period) }
            }
            reply = .answer(number: number, refusals)
        case .search(let number, let keys):
            let traces: [KeyTrace] = keys.map { Self.trace(of: $0, runtime, now: now).moved(by: -now.ns) }
            reply = .traces(number: number, Dictionary(uniqueKeysWithValues: zip(0..., traces).filter { !$1.isBlank }))
        case .answer(let number, let refusals):
            let trace = KeyTrace(refusals: RefusalHistory(merging: refusals.map(RefusalHistory.init)))
            return take([0: trace], to: number, from: peer, now: now)
        case .traces(let number, let traces): return take(traces, to: number, from: peer, now: now)
        }
        transport.send(reply.bytes, to: peer)
        transport.flush()
    }

    mutating func tick(now: ClockTime) {
        for (number, findings) in inquiries.expire(now: now) { callers.answer(number, findings) }
    }

    mutating func stop() { callers.stop(with: nil) }

    private mutating func take(_ traces: [Int: KeyTrace], to number: UInt64, from peer: NodeID, now: ClockTime) {
        if let all = inquiries.receive(traces, to: number, from: peer, now: now) { callers.answer(number, all) }
    }

    private static func trace(of key: KeyIdentities, _ runtime: borrowing NodeRuntime<SharedAllowances>, now: ClockTime)
        -> KeyTrace
    {
        var trace = KeyTrace(
            refusals: runtime.store.refusals(of: key.all), hasState: runtime.hasState(of: key, now: now))
        for party in runtime.slotUse(of: key.slots).parties { trace.partyNames[party.id] = party.name }
        return trace
    }
}
