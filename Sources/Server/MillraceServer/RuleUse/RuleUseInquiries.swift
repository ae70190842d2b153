import MillraceBasics
import MillraceLimiterCore

/// Gathers from all nodes which rules have had calls lately.
///
/// An inquiry ends without the nodes that stay silent. Their callers have gone to other nodes, which have seen them.
struct RuleUseInquiries {
    private struct Inquiry {
        var missing: Set<NodeID>
        var used: Set<String>
        let deadline: ClockTime
    }

    private var open: [UInt64: Inquiry] = [:]

    /// In nanoseconds.
    static let patience: Int64 = 1_000_000_000

    /// Begins an inquiry with this node's `own` answer. Returns its result if there is nobody to wait for.
    mutating func begin(_ number: UInt64, own: [String], asking peers: Set<NodeID>, now: ClockTime) -> Set<String>? {
        open[number] = Inquiry(missing: peers, used: Set(own), deadline: now + RuleUseInquiries.patience)
        return endIfComplete(number)
    }

    /// Takes a node's answer. Returns the result if that was the last one.
    mutating func receive(_ used: [String], to number: UInt64, from peer: NodeID) -> Set<String>? {
        open[number]?.missing.remove(peer)
        open[number]?.used.formUnion(used)
        return endIfComplete(number)
    }

    /// Ends the inquiries whose time is over, and returns their results by their numbers.
    mutating func expire(now: ClockTime) -> [UInt64: Set<String>] {
        guard !open.isEmpty else { return [:] }
        defer { open = open.filter { $0.value.deadline > now } }
        return open.compactMapValues { $0.deadline <= now ? $0.used : nil }
    }

    private mutating func endIfComplete(_ number: UInt64) -> Set<String>? {
        open[number]?.missing.isEmpty == true ? open.removeValue(forKey: number)?.used : nil
    }
}
