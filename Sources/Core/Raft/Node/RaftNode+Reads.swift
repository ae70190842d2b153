/// Linearizable reads without writing to the log: section 6.4 of the thesis.
///
/// The leader notes its commit index. Then it makes sure that it still led when the read arrived: a majority has to
/// answer a heartbeat that was sent after that. The reader waits until it has applied the log up to the noted index. No
/// clock is involved.
extension RaftNode {
    /// Asks for a linearizable read of this node's state machine.
    ///
    /// When the identity comes back in ``Ready/reads``, the state machine has applied everything that was committed
    /// before this call. One read can serve every client that asked before it. Any node can do this. If no answer comes
    /// within two election timeouts, the identity comes back in ``Ready/expiredReads``.
    public mutating func read() -> ReadOutcome {
        guard let leader else { return .refused(.noLeader) }
        guard leader == id || mayChangeMembers else { return .refused(.notAllowed) }
        guard reads.count < configuration.maximumWaitingReads else { return .refused(.tooManyReads) }
        lastRead.number += 1
        reads.append(WaitingRead(id: lastRead, deadline: now + readTimeout))
        if leader == id {
            noteReadRequest(lastRead)
        } else {
            send(.read(lastRead), to: leader)
        }
        return .waiting(lastRead)
    }

    private var readTimeout: UInt64 { 2 * configuration.electionTicks }

    // MARK: - The leader's side

    mutating func noteReadRequest(_ id: ReadID) {
        // Drop reads over the limit. The reader will time out.
        guard role == .leader, readRequests.count < configuration.maximumWaitingReads else { return }
        // A new leader may not know yet what is committed. But all of it comes before the leader's first own entry.
        readRequests.append(
            ReadRequest(id: id, index: max(commitIndex, firstOwnIndex), deadline: now + readTimeout))
    }

    /// Whether reads wait for a heartbeat. Those that arrive while one is under way wait for its answers, and share the
    /// next one.
    var isReadRoundDue: Bool { readRequests.first.map { $0.round == nil } ?? false }

    /// Called when a heartbeat with this sequence number leaves.
    mutating func confirmReads(by sequence: UInt64) {
        for position in readRequests.indices.reversed() {
            guard readRequests[position].round == nil else { break }
            readRequests[position].round = sequence
        }
        answerReads()
    }

    /// Answers the reads that are confirmed.
    mutating func answerReads() {
        guard !readRequests.isEmpty else { return }
        let confirmed = majority { [ownMember] in $0.member == ownMember ? .max : $0.heartbeatAnswered }
        let answered = readRequests.prefix { $0.index <= commitIndex && $0.round.map { $0 <= confirmed } ?? false }
        readRequests.removeFirst(answered.count)
        for request in answered {
            if request.id.node == id {
                finishRead(request.id, at: request.index)
            } else {
                send(.readResponse(request.id, index: request.index), to: request.id.node)
            }
        }
    }

    // MARK: - The reader's side

    mutating func finishRead(_ id: ReadID, at index: LogIndex) {
        // It may have expired, or the answer was repeated.
        guard let position = reads.firstIndex(where: { $0.id == id }) else { return }
        reads[position].index = index
    }

    /// Whether reads can be handed out.
    var hasFinishedReads: Bool {
        !expiredReads.isEmpty || reads.contains { $0.index.map { $0 <= appliedIndex } ?? false }
    }

    mutating func takeFinishedReads() -> [ReadID] {
        guard !reads.isEmpty else { return [] }
        let finished = reads.filter { $0.index.map { $0 <= appliedIndex } ?? false }
        if !finished.isEmpty { reads.removeAll { $0.index.map { $0 <= appliedIndex } ?? false } }
        return finished.map(\.id)
    }

    /// Called at each tick.
    mutating func expireReads() {
        while let first = reads.first, now >= first.deadline { expiredReads.append(reads.removeFirst().id) }
        while let first = readRequests.first, now >= first.deadline { readRequests.removeFirst() }
    }
}

/// A read that this node has asked for.
struct WaitingRead: Sendable {
    let id: ReadID
    /// The tick at which it expires.
    let deadline: UInt64
    /// How far the log must be applied, once the leader has answered.
    var index: LogIndex?
}

/// A read that waits at the leader.
struct ReadRequest: Sendable {
    let id: ReadID
    /// What was committed when it arrived.
    let index: LogIndex
    let deadline: UInt64
    /// The heartbeat that confirms it, once that was sent.
    var round: UInt64?
}
