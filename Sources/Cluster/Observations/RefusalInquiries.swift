public import MillraceBasics
public import MillraceLimiterCore

/// Gathers the traces of keys from all nodes. An inquiry ends when all have answered, or soon without them.
public struct RefusalInquiries: Sendable {
    private struct Inquiry {
        var missing: Set<NodeID>
        /// For each key, what the nodes have said.
        var found: [[KeyTrace]]
        let deadline: ClockTime
    }

    private var open: [UInt64: Inquiry] = [:]
    /// The nodes that have missed an inquiry, and have not answered since. They are asked, but nobody waits for them.
    private var silent: Set<NodeID> = []

    /// In nanoseconds.
    private static let patience: Int64 = 300_000_000

    public init() {}

    /// Begins an inquiry with this node's `own` trace of each key. Returns its result if there is nobody to wait for.
    public mutating func begin(_ number: UInt64, own: [KeyTrace], asking peers: Set<NodeID>, now: ClockTime)
        -> KeyFindings?
    {
        silent.formIntersection(peers)
        open[number] = Inquiry(missing: peers, found: own.map { [$0] }, deadline: now + Self.patience)
        return endIfComplete(number)
    }

    /// Takes a node's traces, by the places of their keys in the question. Returns the result if that was the last
    /// answer.
    public mutating func receive(_ traces: [Int: KeyTrace], to number: UInt64, from peer: NodeID, now: ClockTime)
        -> KeyFindings?
    {
        silent.remove(peer)
        // Expected: the inquiry may have ended.
        guard open[number]?.missing.remove(peer) != nil, let places = open[number]?.found.indices else { return nil }
        for (place, trace) in traces where places.contains(place) {
            open[number]?.found[place].append(trace.moved(by: now.ns))
        }
        return endIfComplete(number)
    }

    /// Ends the inquiries whose time is over.
    public mutating func expire(now: ClockTime) -> [(number: UInt64, findings: KeyFindings)] {
        guard !open.isEmpty else { return [] }
        return open.filter { $0.value.deadline <= now }.keys.sorted().map { number in
            silent.formUnion(open[number]!.missing)
            return (number, end(number))
        }
    }

    private mutating func endIfComplete(_ number: UInt64) -> KeyFindings? {
        open[number]?.missing.isSubset(of: silent) == true ? end(number) : nil
    }

    private mutating func end(_ number: UInt64) -> KeyFindings {
        let inquiry: Inquiry = open.removeValue(forKey: number)!
        return KeyFindings(traces: inquiry.found.map(KeyTrace.init(merging:)), isComplete: inquiry.missing.isEmpty)
    }
}
