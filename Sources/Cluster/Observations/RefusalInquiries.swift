public import MillraceBasics
public import MillraceLimiterCore

/// Gathers the last refusals of keys from all nodes. An inquiry ends when all have answered, or soon without them.
public struct RefusalInquiries: Sendable {
    private struct Inquiry {
        var missing: Set<NodeID>
        var found: [PastRefusal]
        let deadline: ClockTime
    }

    private var open: [UInt64: Inquiry] = [:]
    /// The nodes that have missed an inquiry, and have not answered since. They are asked, but nobody waits for them.
    private var silent: Set<NodeID> = []

    /// In nanoseconds.
    private static let patience: Int64 = 300_000_000

    public init() {}

    /// Begins an inquiry with this node's `own` refusals. Returns its result if there is nobody to wait for.
    public mutating func begin(_ number: UInt64, own: [PastRefusal], asking peers: Set<NodeID>, now: ClockTime)
        -> [PastRefusal]?
    {
        silent.formIntersection(peers)
        open[number] = Inquiry(missing: peers.subtracting(silent), found: own, deadline: now + Self.patience)
        return endIfComplete(number)
    }

    /// Takes a node's answer. Returns the result if that was the last one.
    public mutating func receive(_ refusals: [PastRefusal], to number: UInt64, from peer: NodeID, now: ClockTime)
        -> [PastRefusal]?
    {
        silent.remove(peer)
        open[number]?.missing.remove(peer)
        open[number]?.found += refusals.map { $0.moved(by: now.ns) }
        return endIfComplete(number)
    }

    /// Ends the inquiries whose time is over.
    public mutating func expire(now: ClockTime) -> [(number: UInt64, refusals: [PastRefusal])] {
        guard !open.isEmpty else { return [] }
        return open.filter { $0.value.deadline <= now }.keys.sorted().map { number in
            silent.formUnion(open[number]!.missing)
            return (number, end(number))
        }
    }

    private mutating func endIfComplete(_ number: UInt64) -> [PastRefusal]? {
        open[number]?.missing.isEmpty == true ? end(number) : nil
    }

    /// The newest come first.
    private mutating func end(_ number: UInt64) -> [PastRefusal] {
        Array(open.removeValue(forKey: number)!.found.sorted { $0.at > $1.at }.prefix(PastRefusal.maximumCount))
    }
}

extension PastRefusal {
    /// The same by a clock that is so many nanoseconds ahead.
    public func moved(by time: Int64) -> PastRefusal { PastRefusal(at: at + time, cost: cost, cause: cause) }
}
