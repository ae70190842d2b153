/// The immediate result of ``RaftNode/change(to:)``. The change itself takes a while: it is complete once
/// ``Membership/wanted`` is nil in the committed members.
public enum ChangeOutcome: Equatable, Sendable {
    /// Why a change was refused.
    public enum Refusal: Equatable, Sendable {
        /// Only the leader can change the members; ask ``RaftNode/leader``.
        case notLeader
        /// This leader has not committed an entry of its own yet, or is handing over to another node; try again in a
        /// moment.
        case notReady
        /// The voters are already changing; try again when that is complete.
        case changingVoters
        /// The driver does not allow changes yet (``RaftNode/mayChangeMembers``).
        case notAllowed
        /// The membership is invalid: there is no voter, a node is named twice, or there are more than
        /// ``Member/maximumMembers``.
        case impossible
    }

    /// The requested membership is in the log at this position. If it is committed there, this leader and all later
    /// ones work towards it.
    case appended(index: LogIndex, term: Term)
    case refused(Refusal)
}
