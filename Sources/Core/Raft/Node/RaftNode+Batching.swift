/// Group commit at the leader. It only delays what a leader sends and writes, and never beyond the next
/// tick, so safety does not depend on it.
extension RaftNode {
    /// Says that only its proposer waits for the entry that this leader has just appended.
    ///
    /// While earlier entries are on their way, such entries wait, and then travel and are synced together. The other
    /// followers hear of their commit with the next append.
    package mutating func batchLastEntry(of proposer: NodeID) {
        let last: LogIndex = log.lastIndex
        batched = (batched.flatMap { $0.upperBound + 1 == last ? $0.lowerBound : nil } ?? last)...last
        for position in progress.indices where progress[position].member.id == proposer {
            progress[position].awaited = last
        }
    }

    /// Whether the entries that are not written yet wait for the commit of those before them.
    var holdsEntries: Bool {
        guard let batched else { return false }
        let first: LogIndex = durability.firstUnwritten
        return batched.upperBound == log.lastIndex && batched.contains(first) && commitIndex + 1 < first
    }

    /// Whether a follower needs to hear at once that the entries up to `index` are committed.
    func awaitsCommit(_ position: Int, through index: LogIndex) -> Bool {
        guard let batched, batched.contains(progress[position].commitSent + 1), batched.contains(index) else {
            return true
        }
        return progress[position].commitSent < progress[position].awaited
    }

    /// Lets everything leave that has waited.
    mutating func endBatching() {
        if batched != nil { (batched, replicationDue) = (nil, true) }
    }
}
