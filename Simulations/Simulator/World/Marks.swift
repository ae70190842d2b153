/// Counts how often a run took each rare path. A sweep proves nothing about a path that no run took.
package struct Marks: Sendable {
    package enum Mark: String, CaseIterable, Sendable {
        case election, takeover, compaction, snapshotAdopted, isolation, denied, delayed
        case crashOfLeader, crashDuringWrite, tornWrite, crashWithCoversInFlight, crashWithWaitersAtOwner
        /// Two processes served one range at the same time.
        case zombie
        case handOver, ruleChange
        /// A run ended with all ranges at one node, which had nearly all misses.
        case soleOwner
        /// A rule was deleted, and added again.
        case ruleReplaced
        /// A new key was refused, because its limit had used up its part of the budget.
        case keyRefused
        /// An allowance was lost because the table was full.
        case allowanceLost
        case repeatedReport
        case everybodyDown
        /// The audit has compared keys with ideal buckets before and after a fault.
        case audited
        /// A process ended after it had drained, or because it had waited too long for that.
        case cleanStop, lateStop
        /// A machine started with a wall clock that was far ahead.
        case wallClockLeap
        /// The wall clocks of a majority jumped.
        case majorityJumped
        /// A key with a quota was admitted from an allowance; in a second window; by the audit of quotas.
        case quotaAllowance, quotaWindow, quotasAudited
        /// An operator's change of a key was confirmed.
        case keyChanged
        /// A call was taken back that its caller had seen pass; one that had counted without a verdict.
        case undone, undoneAfterFault
        /// A write failed, or a process could not open its log, because the disk was full.
        case diskRefused
        /// A log refused to start on a damaged disk.
        case damageFound
        case diskReplaced
        /// A node was removed from the cluster; a node was added.
        case memberLeft, memberJoined
        /// Most nodes ran with empty folders for a while.
        case disksUnmounted
        /// A node was told that a process had ended, either correctly or because a firewall refused its connections.
        case endingNoticed, endingImagined
        case clientCrash
        /// A call has asked for several permits or reserved tokens; the rest of a reservation came back.
        case gathering, returned
        /// A call has moved a rule to the log; a holder has spent a loan of such a rule; the log has given a turn.
        case ruleMoved, loanOfLog, turnInLog
        /// A bucket was charged afterwards, or got tokens back.
        case charged
        /// A caller got a slot.
        case slot
        /// A caller got a slot without a message.
        case slotKeptByNode, slotKeptByClient
        /// A node received forged reports from a client and survived.
        case forgedReport
        /// A node has refused a call at its door.
        case overloaded
    }

    package private(set) var counts: [Int] = Array(repeating: 0, count: Mark.allCases.count)

    package init() {}

    package mutating func reach(_ mark: Mark, times: Int = 1) {
        counts[Mark.allCases.firstIndex(of: mark)!] += times
    }

    package subscript(_ mark: Mark) -> Int { counts[Mark.allCases.firstIndex(of: mark)!] }

    package mutating func add(_ other: Marks) {
        for i in counts.indices { counts[i] += other.counts[i] }
    }
}
