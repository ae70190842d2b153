/// Validates messages before they are handled. No external input is trusted. Otherwise one node could crash all the
/// others with a number that overflows.
extension RaftNode {
    func validate(_ message: Message) throws(PeerViolation) {
        guard message.to == id else {
            throw PeerViolation(
                .misaddressed, "node \(id) got a message for node \(message.to); check the cluster's addresses")
        }
        // The sender may be a new member that this node does not know yet. The transport has checked that it belongs to
        // the cluster.
        guard message.from != id else {
            throw PeerViolation(
                .misaddressed, "node \(id) got a message from itself; check that no two nodes share an id")
        }
        switch message.body {
        case .vote, .append, .heartbeat, .snapshotChunk, .timeoutNow:
            guard message.term > 0 else { throw malformed("a candidate or leader of term 0") }
        default: break
        }
        switch message.body {
        case .preVote(let lastIndex, let lastTerm, _), .vote(let lastIndex, let lastTerm, _):
            try limit(lastIndex, "last index")
            guard lastTerm <= message.term else { throw malformed("a log that is ahead of its term \(message.term)") }
        case .append(let previousIndex, let previousTerm, let commit, let entries):
            try limit(previousIndex, "previous index")
            try limit(commit, "commit index")
            try validate(entries, after: (previousIndex, previousTerm), in: message.term)
        case .appendResponse(let match), .unmatched(let match):
            try limit(match, "match index")
        case .appendRejection(let previousIndex, let hintIndex, _):
            guard previousIndex > 0, hintIndex <= previousIndex, previousIndex < Self.absurd else {
                throw malformed("a rejection of entry \(previousIndex) with the hint \(hintIndex)")
            }
        case .heartbeat(let commit, let sequence):
            try limit(commit, "commit index")
            try limit(sequence, "sequence number")
        case .heartbeatResponse(let sequence, let context):
            try limit(sequence, "sequence number")
            try limit(context.count, to: Self.maximumContextBytes, "a heartbeat context")
        case .snapshotChunk(let chunk):
            try validate(chunk, in: message.term)
        case .forward(let payload):
            try limit(payload.count, to: configuration.maximumProposalBytes, "a forwarded proposal")
        case .forgotten(let index, _, _), .removed(let index, _), .readResponse(_, let index):
            try limit(index, "log index")
        case .read(let read):
            guard read.node == message.from else {
                throw malformed("a read of node \(read.node) from node \(message.from)")
            }
        case .preVoteResponse, .voteResponse, .snapshotResponse, .staleTerm, .timeoutNow:
            break
        }
    }

    private func validate(
        _ entries: [Entry], after previous: (index: LogIndex, term: Term), in term: Term
    ) throws(PeerViolation) {
        var last = previous
        for entry in entries {
            guard entry.index == last.index + 1, entry.term >= last.term, entry.term > 0 else {
                throw malformed(
                    "entry \(entry.index) of term \(entry.term) after entry \(last.index) of term \(last.term)")
            }
            if entry.kind == .members {
                do { _ = try Membership(encoded: entry.payload) } catch { throw malformed("\(error)") }
            }
            last = (entry.index, entry.term)
        }
        guard last.term <= term else { throw malformed("an entry of term \(last.term) from a leader of term \(term)") }
        guard (previous.index == 0) == (previous.term == 0) else {
            throw malformed("entry \(previous.index) of term \(previous.term)")
        }
    }

    private func validate(_ chunk: SnapshotChunk, in term: Term) throws(PeerViolation) {
        try limit(chunk.index, "snapshot index")
        guard chunk.totalBytes <= UInt64(configuration.maximumSnapshotBytes) else {
            throw PeerViolation(
                .tooLarge,
                "a snapshot of \(chunk.totalBytes) bytes; at most \(configuration.maximumSnapshotBytes) are accepted")
        }
        let (end, overflow) = chunk.offset.addingReportingOverflow(UInt64(chunk.bytes.count))
        guard !overflow, end <= chunk.totalBytes, !chunk.bytes.isEmpty || chunk.totalBytes == chunk.offset else {
            throw malformed("\(chunk.bytes.count) bytes at \(chunk.offset) of a snapshot of \(chunk.totalBytes)")
        }
        guard chunk.index > 0, chunk.term > 0, chunk.term <= term else {
            throw malformed("a snapshot of entry \(chunk.index), term \(chunk.term), in term \(term)")
        }
        guard chunk.index <= log.lastIndex || chunk.index - log.lastIndex <= Self.maximumIndexJump else {
            throw malformed("a snapshot of entry \(chunk.index), while the log here ends at \(log.lastIndex)")
        }
        guard chunk.members.isConsistent else { throw malformed("a snapshot with the members \(chunk.members)") }
    }

    private func limit(_ number: UInt64, _ name: String) throws(PeerViolation) {
        guard number < Self.absurd else { throw malformed("the \(name) \(number)") }
    }

    private func limit(_ count: Int, to limit: Int, _ name: String) throws(PeerViolation) {
        guard count <= limit else {
            throw PeerViolation(
                .tooLarge, "\(name) of \(count) bytes; at most \(limit) are accepted: configure all nodes alike")
        }
    }

    private func malformed(_ what: String) -> PeerViolation {
        PeerViolation(.malformed, "received \(what), which is impossible; check that all nodes run compatible versions")
    }
}
