import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillracePeerTransport

/// Asks the other nodes which rules have had calls lately, and answers their questions. It is used only on the driver's
/// loop.
struct RuleUseDesk {
    private var calls = RecentCalls()
    private var nextReading: ClockTime = .distantPast
    private var inquiries = RuleUseInquiries()
    /// They get nil if the node stops.
    private var callers = Callers<Set<String>?>()

    /// How often the counters are read if nobody asks, in nanoseconds. A call counts for up to so much longer.
    private static let interval: Int64 = 10_000_000_000

    mutating func ask(
        about rules: [String], _ runtime: borrowing NodeRuntime<SharedAllowances>, transport: PeerTransport,
        now: ClockTime, reply: @escaping @Sendable (Set<String>?) -> Void
    ) {
        let number: UInt64 = callers.add(reply)
        // Until the log has this format, a peer may be of a release that ends the connection over such a question.
        let peers: Set<NodeID> = runtime.view.format >= .audit ? Set(transport.connectedPeers) : []
        let question: [UInt8] = RuleUseMessage(kind: .question, number: number, rules: rules).bytes
        for peer in peers { transport.send(question, to: peer) }
        transport.flush()
        read(runtime, now: now)
        if let used = inquiries.begin(number, own: calls.used(of: rules, now: now), asking: peers, now: now) {
            callers.answer(number, used)
        }
    }

    /// Takes a message of another node. Throws if it is malformed.
    mutating func receive(
        _ bytes: ArraySlice<UInt8>, from peer: NodeID, _ runtime: borrowing NodeRuntime<SharedAllowances>,
        transport: PeerTransport, now: ClockTime
    ) throws {
        let message = try RuleUseMessage(decoding: bytes)
        switch message.kind {
        case .question:
            read(runtime, now: now)
            let used: [String] = calls.used(of: message.rules, now: now)
            transport.send(RuleUseMessage(kind: .answer, number: message.number, rules: used).bytes, to: peer)
            transport.flush()
        case .answer:
            if let used = inquiries.receive(message.rules, to: message.number, from: peer) {
                callers.answer(message.number, used)
            }
        }
    }

    mutating func tick(_ runtime: borrowing NodeRuntime<SharedAllowances>, now: ClockTime) {
        if now >= nextReading { read(runtime, now: now) }
        for (number, used) in inquiries.expire(now: now) { callers.answer(number, used) }
    }

    mutating func stop() { callers.stop(with: nil) }

    /// The store also has what embedded clients have decided by themselves.
    private mutating func read(_ runtime: borrowing NodeRuntime<SharedAllowances>, now: ClockTime) {
        calls.read(runtime.store.decisionsByRule + runtime.decisionsByRule, now: now)
        nextReading = now + RuleUseDesk.interval
    }
}
