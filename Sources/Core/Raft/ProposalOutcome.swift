/// The immediate result of a proposal. It never means that the entry is committed; that is the case once it appears in
/// ``Ready/committed``.
///
/// A proposal may be lost. A forwarded one may be committed twice if the network repeats messages, so the state machine
/// must recognise repetitions.
public enum ProposalOutcome: Equatable, Sendable {
    /// Why a proposal was refused.
    public enum Refusal: Equatable, Sendable {
        /// No leader is known; try again after an election.
        case noLeader
        /// This node leads and has asked another to lead instead (``RaftNode/transferLeadership(to:)``); try again when
        /// that is settled, within an election timeout.
        case transferringLeadership
        /// Too many bytes are waiting to be committed (``RaftNode/Configuration/maximumUncommittedBytes``); try again
        /// later.
        case tooManyUncommittedBytes
        /// The payload is larger than ``RaftNode/Configuration/maximumProposalBytes``; never try again.
        case tooLarge
    }

    /// This node leads, and the proposal has this place in its log. If another entry is committed there, it was lost.
    case appended(index: LogIndex, term: Term)
    /// On its way to the leader, which may still drop it without an answer.
    case forwarded(to: NodeID)
    case refused(Refusal)
}
