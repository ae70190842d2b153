/// Log replication: sections 5.3 and 5.4.2 of the paper, pipelined as in thesis 10.2.1.
extension RaftNode {
    // MARK: - The leader's own log

    mutating func append(kind: Entry.Kind, payload: [UInt8]) {
        let entry = Entry(index: log.lastIndex + 1, term: term, kind: kind, payload: payload)
        log.append(CollectionOfOne(entry))
        uncommittedBytes += entry.weight
        replicationDue = true
    }

    mutating func acknowledgeOwnLog() {
        guard let own = electorate.position(of: ownMember) else { return }
        progress[own].match = durability.durableIndex
        advanceCommit()
    }

    /// Commits the entries that a majority has on disk, if the last of them is of this term. Entries of older terms are
    /// not committed by counting copies, since a later leader could still replace them (section 5.4.2, figure 8).
    private mutating func advanceCommit() {
        let reached = majority { $0.match }
        guard reached > commitIndex, log.term(at: reached) == term else { return }
        uncommittedBytes -= log.weight(of: commitIndex + 1...reached)
        commitIndex = reached
        replicationDue = true
        answerReads()
        if membership.isJoint { advanceChange() }
        leaveIfRemoved()
    }

    // MARK: - Sending

    /// Sends every follower the entries that it lacks, within the limits.
    mutating func replicate() {
        for position in progress.indices where progress[position].member.id != id { replicate(to: position) }
    }

    private mutating func replicate(to position: Int) {
        while true {
            if case .snapshot = progress[position].state {
                sendChunk(to: position)
                return
            }
            if case .probe(awaiting: true) = progress[position].state { return }
            if progress[position].next < log.firstIndex {
                guard beginSnapshot(to: position) else { return }
                continue
            }
            if case .probe = progress[position].state {
                progress[position].state = .probe(awaiting: true)
                let entries = log.entries(
                    from: progress[position].next, bytes: configuration.maximumBytesPerAppend, atLeastOne: true)
                sendAppend(Array(entries), to: position)
                return
            }
            guard sendNextAppend(to: position) else { break }
        }
        // There are no more entries to send, or no room for them. So a new commit index is sent alone.
        let known = min(commitIndex, progress[position].next - 1)
        if progress[position].commitSent < known, awaitsCommit(position, through: known) {
            sendAppend([], to: position)
        }
    }

    /// Sends the next entries to a follower in ``Progress/State/replicate``. Returns false if there are none or the
    /// limits forbid it.
    private mutating func sendNextAppend(to position: Int) -> Bool {
        let next = progress[position].next
        guard next <= log.lastIndex, !progress[position].inflights.isFull else { return false }
        guard next < durability.firstUnwritten || !holdsEntries else { return false }
        let room = progress[position].inflights.remainingBytes
        let entries = log.entries(
            from: next, bytes: min(configuration.maximumBytesPerAppend, room),
            atLeastOne: progress[position].inflights.isEmpty || log.weight(of: next...next) <= room)
        guard let last = entries.last else { return false }
        sendAppend(Array(entries), to: position)
        progress[position].inflights.add(lastIndex: last.index, bytes: entries.reduce(0) { $0 + $1.weight })
        progress[position].next = last.index + 1
        return true
    }

    private mutating func sendAppend(_ entries: [Entry], to position: Int) {
        let previous = progress[position].next - 1
        guard let previousTerm = log.term(at: previous) else { preconditionFailure("entry \(previous) was compacted") }
        progress[position].commitSent = min(commitIndex, previous + UInt64(entries.count))
        send(
            .append(previousIndex: previous, previousTerm: previousTerm, commit: commitIndex, entries: entries),
            to: progress[position].member.id)
    }

    mutating func broadcastHeartbeat() {
        heartbeatDeadline = now + configuration.heartbeatTicks
        heartbeatSequence = max(now, heartbeatSequence + 1)
        for position in progress.indices where progress[position].member.id != id {
            // After `match`, the follower's log may contain entries that differ from those committed here.
            let commit = min(commitIndex, progress[position].match)
            send(.heartbeat(commit: commit, sequence: heartbeatSequence), to: progress[position].member.id)
        }
        askSuccessor()
        confirmReads(by: heartbeatSequence)
    }

    // MARK: - Answers from followers

    mutating func handleAppendResponse(_ sender: Member, match: LogIndex) throws(PeerViolation) {
        guard role == .leader, let position = recognise(sender) else { return }
        guard match <= log.lastIndex else {
            throw PeerViolation(
                .unknownEntries,
                "node \(sender.id) acknowledges entry \(match) of term \(term), but its leader's log ends at \(log.lastIndex)"
            )
        }
        progress[position].lastContact = now
        // A newer acknowledgement has overtaken this one.
        guard match >= progress[position].match else { return }
        progress[position].match = match
        progress[position].next = max(progress[position].next, match + 1)
        switch progress[position].state {
        case .probe:
            progress[position].replicate()
        case .replicate:
            progress[position].inflights.free(through: match)
        case .snapshot(let transfer):
            // Either the snapshot is installed, or this is a late answer to an earlier append, and the log still has
            // the entries after it.
            if match >= transfer.snapshot.index || match + 1 >= log.firstIndex { progress[position].replicate() }
        }
        if sender.id == transferTarget { askSuccessor() }
        replicationDue = true
        advanceCommit()
    }

    mutating func handleRejection(_ sender: Member, previousIndex: LogIndex, hint: (index: LogIndex, term: Term)) {
        guard role == .leader, let position = recognise(sender) else { return }
        progress[position].lastContact = now
        switch progress[position].state {
        case .snapshot:
            return  // About an append from before the snapshot.
        case .replicate:
            // Acknowledged since, or a repetition.
            guard previousIndex > progress[position].match, previousIndex < progress[position].next else { return }
            progress[position].probe(from: progress[position].match + 1)
        case .probe:
            // Ignore a late or repeated rejection, which is not about the current probe.
            guard previousIndex == progress[position].next - 1 else { return }
            if previousIndex <= progress[position].match {
                // Either the acknowledgement has overtaken this rejection, or the follower has restarted from an older
                // disk. Only the follower can tell.
                if mayChangeMembers { return askWhetherForgotten(position) }
                // An older version cannot be asked. The leader never sends entries before the acknowledged ones. If it
                // did not forget the acknowledgement, the same append could be sent and rejected for ever.
                progress[position].forgetMatch(beyond: 0)
            }
            let hinted = min(hint.index, previousIndex - 1)
            // Nil if the logs differ before the first entry that is held here. Then the follower will get a snapshot.
            let agreed = log.lastIndex(notAfter: hinted, termAtMost: hint.term) ?? min(hinted, log.baseIndex - 1)
            progress[position].probe(from: agreed + 1)
        }
        replicationDue = true
    }

    /// A follower has restarted since it acknowledged entries, maybe from another disk. So the leader has to find out
    /// again how far the logs agree.
    mutating func handleUnmatched(_ sender: Member, match: LogIndex) {
        guard role == .leader, let position = recognise(sender), match < progress[position].match else { return }
        progress[position].lastContact = now
        // If the driver does not tell disks apart, an operator may have replaced this one. Entries that were committed
        // with the old copy may then lack a majority (see decision 10).
        if sender.disk == 0 { progress[position].forgetMatch(beyond: match) }
        progress[position].probe(from: match + 1)
        replicationDue = true
    }

    mutating func handleHeartbeatResponse(
        _ sender: Member, sequence: UInt64, context: [UInt8]
    ) throws(PeerViolation) {
        guard role == .leader, let position = recognise(sender) else { return }
        guard sequence <= max(now, heartbeatSequence) else {
            throw PeerViolation(
                .malformed, "node \(sender.id) answers heartbeat \(sequence), but the last one was \(heartbeatSequence)"
            )
        }
        progress[position].lastContact = now
        // The answer to a later heartbeat has overtaken this one, or it is a repetition.
        guard sequence > progress[position].heartbeatAnswered else { return }
        progress[position].heartbeatAnswered = sequence
        progress[position].context = context
        answerReads()
        switch progress[position].state {
        case .probe(awaiting: true):
            // The peer is alive, so the probe or its answer may have been lost.
            progress[position].state = .probe(awaiting: false)
            replicationDue = true
        case .replicate:
            // Nothing was acknowledged since the last heartbeat, so the last append may be lost. An empty append finds
            // out: if it is rejected, the leader probes again.
            if progress[position].next < log.firstIndex {
                replicationDue = true
            } else if progress[position].match + 1 < progress[position].next,
                progress[position].match == progress[position].matchAtHeartbeat
            {
                sendAppend([], to: position)
            }
            progress[position].matchAtHeartbeat = progress[position].match
        case .snapshot:
            retryChunk(to: position)
        case .probe:
            break
        }
    }

    // MARK: - The follower's side

    mutating func handleAppend(
        after previous: (index: LogIndex, term: Term), commit: LogIndex, entries: [Entry]
    ) throws(PeerViolation) {
        let lastNew = previous.index + UInt64(entries.count)
        // Everything before the base of the log is committed, and so it is the same in the leader's log.
        if previous.index >= log.baseIndex, log.term(at: previous.index) != previous.term {
            guard previous.index > commitIndex else { throw conflict(at: previous.index, term: previous.term) }
            return reject(previous)
        }
        if let new = entries.firstIndex(where: {
            $0.index >= log.baseIndex && log.term(at: $0.index) != $0.term
        }) {
            let index = entries[new].index
            guard index > commitIndex else { throw conflict(at: index, term: entries[new].term) }
            // A leader never replaces entries of its own log.
            guard index > matchedIndex else {
                throw PeerViolation(
                    .twoLeaders,
                    "entry \(index) came in two versions from the leader of term \(term); check that no two nodes share an id"
                )
            }
            // Only a real conflict removes entries. An old append that a longer one has overtaken must not shorten the
            // log.
            if index <= log.lastIndex {
                log.truncate(from: index)
                durability.replaced(from: index)
            }
            log.append(entries[new...])
        }
        // It only brings the news of a commit, so the leader waits for no answer. If an earlier acknowledgement was
        // lost, the leader asks again after a heartbeat, and that append brings no news.
        let isNews: Bool = entries.isEmpty && lastNew <= matchedIndex && commitIndex < lastNew && lastNew <= commit
        matchedIndex = max(matchedIndex, lastNew)
        commitIndex = max(commitIndex, min(commit, lastNew))
        if isNews { return }
        // Everything that is committed here is in the leader's log as well, so it can be acknowledged too.
        pendingAcknowledgement = max(pendingAcknowledgement ?? 0, lastNew, commitIndex)
    }

    private mutating func reject(_ previous: (index: LogIndex, term: Term)) {
        guard let leader else { return }
        let index = log.lastIndex(notAfter: previous.index, termAtMost: previous.term) ?? log.baseIndex
        send(
            .appendRejection(previousIndex: previous.index, hintIndex: index, hintTerm: log.term(at: index) ?? 0),
            to: leader)
    }

    private func conflict(at index: LogIndex, term other: Term) -> PeerViolation {
        let own = log.term(at: index).map(String.init) ?? "unknown"
        return PeerViolation(
            .committedConflict,
            "the leader of term \(term) has entry \(index) of term \(other), but the committed one here has term \(own); "
                + "some node has lost data that it had acknowledged: stop the cluster and compare the logs")
    }

    mutating func handleHeartbeat(_ peer: NodeID, commit: LogIndex, sequence: UInt64) throws(PeerViolation) {
        let matched = max(matchedIndex, commitIndex)
        guard commit <= matched else {
            // A leader only sends a commit index that this node has acknowledged in this term. So this node has
            // restarted since then, and its disk may hold other entries, because an operator may have replaced it. The
            // leader has to learn that, or it would never send the missing ones.
            send(.unmatched(match: matched), to: peer)
            return
        }
        commitIndex = max(commitIndex, commit)
        send(.heartbeatResponse(sequence: sequence, context: heartbeatContext), to: peer)
    }
}
