extension RaftNode {
    /// Whether ``takeReady()`` would return something. It is false while everything left to do waits for
    /// ``written(_:)``.
    @inline(__always)
    public var hasReady: Bool {
        // Comparing the snapshot itself with nil would copy it, after each event.
        !outbox.isEmpty || replicationDue || durableSnapshot?.index != nil || nextCommitted != nil || isWriteDue
            || (hasMessagesAfterSync && !durability.hasFlights) || isReadRoundDue || hasFinishedReads
    }

    /// Returns what the driver has to do now, or nil if there is nothing to do.
    ///
    /// The next Ready may be taken before the writes of earlier ones are durable.
    public mutating func takeReady() -> Ready? {
        // This is called after every event, and there is usually nothing to do.
        guard hasReady else { return nil }
        // The parts are put together at the end, because a Ready is a few hundred bytes that would be copied at every
        // access.
        let (messages, write): ([Message], Write?) = takeOutgoing()
        var isEmpty = messages.isEmpty && write?.number == nil
        var snapshot: Snapshot?
        if let durable = durableSnapshot {
            durableSnapshot = nil
            snapshot = durable
            appliedIndex = durable.index
            isEmpty = false
        }
        var committed: [Entry] = []
        if let range = nextCommitted {
            committed = Array(log.entries(range))
            appliedIndex = range.upperBound
            isEmpty = false
        }
        let reads = takeFinishedReads()
        var expiredReads: [ReadID] = []
        swap(&expiredReads, &self.expiredReads)
        if isEmpty, reads.isEmpty, expiredReads.isEmpty { return nil }
        return Ready(
            messages: messages, write: write, snapshot: snapshot, committed: committed, reads: reads,
            expiredReads: expiredReads)
    }

    /// Takes only the messages and the write of the next ``Ready``. They need not wait until entries are applied.
    package mutating func takeOutgoing() -> (messages: [Message], write: Write?) {
        if isReadRoundDue { broadcastHeartbeat() }
        if replicationDue {
            replicationDue = false
            replicate()
        }
        let writes = isWriteDue
        let write =
            writes
            ? durability.takeWrite(hardState, log: log, messagesAfterSync: takeMessagesAfterSync()) : nil
        var messages: [Message] = []
        swap(&messages, &outbox)
        if !writes, !durability.hasFlights {
            // Everything that these messages promise is durable already.
            messages += takeMessagesAfterSync()
        }
        forwardedBytes = 0
        return (messages, write)
    }

    /// The size of the entries that the next ``Ready`` hands out to be applied.
    package var bytesToApply: Int { nextCommitted.map { log.entries($0).reduce(0) { $0 + $1.payload.count } } ?? 0 }

    private var hardState: HardState { HardState(term: term, vote: vote, commit: commitIndex, disk: disk) }

    /// Messages that depend on writes in flight get an empty write of their own, which completes after those.
    private var isWriteDue: Bool {
        durability.canWrite
            && (durability.mustWrite(hardState, lastIndex: holdsEntries ? 0 : log.lastIndex)
                || (hasMessagesAfterSync && durability.hasFlights))
    }

    private var hasMessagesAfterSync: Bool { !outboxAfterSync.isEmpty || pendingAcknowledgement != nil }

    private mutating func takeMessagesAfterSync() -> [Message] {
        if let match = pendingAcknowledgement, let leader {
            pendingAcknowledgement = nil
            sendAfterSync(.appendResponse(match: match), to: leader)
        }
        var messages: [Message] = []
        swap(&messages, &outboxAfterSync)
        return messages
    }

    /// The next entries to hand out. There are none while the snapshot before them is not durable.
    private var nextCommitted: ClosedRange<LogIndex>? {
        let first = appliedIndex + 1
        let last = min(commitIndex, durability.durableIndex)
        guard first <= last, first >= log.firstIndex else { return nil }
        return first...min(last, appliedIndex + UInt64(configuration.maximumCommittedPerReady))
    }
}
