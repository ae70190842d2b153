/// Sending the state machine's state to a follower whose next entry was compacted away: section 7 of the paper.
///
/// The leader sends a chunk once the previous one is answered. The answer says how many bytes have arrived. So a new
/// leader can resume the transfer, as long as its snapshot has the same bytes.
extension RaftNode {
    // MARK: - The leader's side

    /// Begins to send the snapshot, or asks the driver for a new one. Returns whether it has begun.
    mutating func beginSnapshot(to position: Int) -> Bool {
        guard log.hasSnapshotState, let snapshot = log.snapshot else {
            needsSnapshot = true
            return false
        }
        progress[position].send(snapshot, checksum: log.snapshotChecksum())
        return true
    }

    /// Frees the newest snapshot's data, unless it is being sent. Then other followers get the same one: with a new
    /// snapshot for each, they could keep compacting away the entries that the others need next.
    mutating func dropSnapshotState() {
        guard !configuration.keepsSnapshotState, !holdsSnapshotState, log.hasSnapshotState, !replicationDue else {
            return
        }
        for case .snapshot(let transfer) in progress.map(\.state) where transfer.snapshot.index == log.snapshotIndex {
            return
        }
        log.dropSnapshotState()
    }

    mutating func sendChunk(to position: Int) {
        guard case .snapshot(var transfer) = progress[position].state, transfer.sentAt == nil else { return }
        let snapshot = transfer.snapshot
        let end = min(transfer.offset + configuration.maximumSnapshotChunk, snapshot.data.count)
        transfer.sentAt = now
        progress[position].state = .snapshot(transfer)
        let chunk = SnapshotChunk(
            lastEntry: (index: snapshot.index, term: snapshot.term), members: snapshot.members,
            totalBytes: UInt64(snapshot.data.count), checksum: transfer.checksum, offset: UInt64(transfer.offset),
            bytes: Array(snapshot.data[transfer.offset..<end]))
        send(.snapshotChunk(chunk), to: progress[position].member.id)
    }

    /// Sends the last chunk again if it has been unanswered for too long; called when the follower shows that it is
    /// alive.
    mutating func retryChunk(to position: Int) {
        guard case .snapshot(var transfer) = progress[position].state, let sentAt = transfer.sentAt else { return }
        guard now >= sentAt + configuration.electionTicks else { return }
        transfer.sentAt = nil
        progress[position].state = .snapshot(transfer)
        replicationDue = true
    }

    mutating func handleSnapshotResponse(
        _ sender: Member, index: LogIndex, snapshotTerm: Term, offset: UInt64, received: UInt64
    ) throws(PeerViolation) {
        guard role == .leader, let position = recognise(sender) else { return }
        progress[position].lastContact = now
        // Ignore answers about a finished transfer or an already acknowledged chunk.
        guard case .snapshot(var transfer) = progress[position].state,
            transfer.snapshot.index == index, transfer.snapshot.term == snapshotTerm,
            transfer.sentAt != nil, offset == UInt64(transfer.offset)
        else { return }
        guard received <= UInt64(transfer.snapshot.data.count) else {
            throw PeerViolation(
                .malformed,
                "node \(sender.id) says it has \(received) bytes of a snapshot of \(transfer.snapshot.data.count)")
        }
        transfer.offset = Int(received)
        transfer.sentAt = nil
        progress[position].state = .snapshot(transfer)
        replicationDue = true
    }

    // MARK: - The follower's side

    mutating func handleChunk(_ chunk: SnapshotChunk, from peer: NodeID) throws(PeerViolation) {
        if chunk.index <= commitIndex {
            if let own = log.term(at: chunk.index), own != chunk.term {
                throw PeerViolation(
                    .committedConflict,
                    "the leader's snapshot ends with entry \(chunk.index) of term \(chunk.term), but the committed one "
                        + "here is of term \(own)")
            }
            // Nothing new in it. The acknowledgement tells the leader where to continue.
            acknowledge(commitIndex)
            return
        }
        if log.term(at: chunk.index) == chunk.term {
            // The log agrees with the snapshot's last entry, hence with all before it (Log Matching): they are all here
            // and all committed, and the state machine gets them one by one.
            commitIndex = chunk.index
            acknowledge(commitIndex)
            return
        }
        var staged = IncomingSnapshot(chunk)
        if let incoming, incoming.isSame(as: staged) { staged = incoming }
        // Keep the buffer uniquely referenced, or each chunk would copy all earlier ones.
        incoming = nil
        staged.add(chunk)
        guard UInt64(staged.data.count) == chunk.totalBytes else {
            send(
                .snapshotResponse(
                    index: chunk.index, snapshotTerm: chunk.term, offset: chunk.offset,
                    received: UInt64(staged.data.count)),
                to: peer)
            incoming = staged
            return
        }
        let snapshot = Snapshot(index: chunk.index, term: chunk.term, members: chunk.members, data: staged.data)
        guard snapshot.checksum == chunk.checksum else {
            throw PeerViolation(
                .corruptSnapshot,
                "the snapshot of entry \(chunk.index) from node \(peer) does not match its announced checksum; "
                    + "it will be fetched again from the start")
        }
        install(snapshot)
    }

    /// Makes the snapshot the log's beginning. The acknowledgement and the state machine wait for its write.
    private mutating func install(_ snapshot: Snapshot) {
        durability.replaced(by: snapshot, committed: commitIndex)
        log.replace(by: snapshot)
        commitIndex = snapshot.index
        matchedIndex = snapshot.index
        acknowledge(commitIndex)
    }

    private mutating func acknowledge(_ match: LogIndex) {
        pendingAcknowledgement = max(pendingAcknowledgement ?? 0, match)
    }
}
