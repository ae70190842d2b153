import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Raft

/// The proposals that a leader has appended in its term and not applied yet.
///
/// Nodes repeat a proposal until they see it applied. If a slow log took each repeat, it would get slower still, and
/// might never catch up. So the leader appends only the first. Raft's limit for uncommitted entries limits this, too.
struct PendingProposals: Sendable {
    /// What a proposal has in common with its repeats.
    private enum Identity: Hashable {
        case covers(RequestID)
        case slots(RequestID)
        case accounts(RequestID)
        case release(RangeID, epoch: UInt64, chunk: UInt32)
        case assign([Assignment])

        init?(_ command: Command) {
            switch command {
            case .covers(_, let request): self = .covers(request)
            case .slots(_, let request): self = .slots(request)
            case .accounts(let batch):
                self = .accounts(RequestID(incarnation: batch.proposer.incarnation, number: batch.number))
            case .release(let part): self = .release(part.range, epoch: part.epoch, chunk: part.chunk)
            case .assign(let assignments): self = .assign(assignments)
            default: return nil
            }
        }
    }

    private var term: Term = 0
    private var indexes: [Identity: LogIndex] = [:]

    /// The index of this proposal, if it is already in the log. Entries of earlier terms do not count: they may have
    /// been replaced.
    func index(of command: Command, in term: Term) -> LogIndex? {
        term == self.term ? Identity(command).flatMap { indexes[$0] } : nil
    }

    mutating func appended(_ command: Command, at index: LogIndex, in term: Term) {
        if term != self.term { (self.term, indexes) = (term, [:]) }
        if let identity = Identity(command) { indexes[identity] = index }
    }

    mutating func applied(_ command: Command) {
        if !indexes.isEmpty, let identity = Identity(command) { indexes[identity] = nil }
    }
}
