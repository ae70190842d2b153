/// The steps of a change (section 6 of the paper, section 4.2.1 of the thesis):
///
/// 1. New voters begin as learners.
/// 2. When they have caught up, both the old and the new voters decide.
/// 3. The old ones leave.
extension Membership {
    /// The first step towards `roster`. It is also the last one if the voters stay as they are.
    func firstStep(to roster: Roster) -> Membership {
        let current = voters.map(\.id)
        var next = self
        // A voter that is also a learner has a new disk.
        next.learners = (roster.voters + roster.learners).filter { !current.contains($0) || learners.contains($0) }
            .sorted()
        let keepsVoters = roster.voters == current && !next.learners.contains { current.contains($0) }
        next.wanted = keepsVoters ? nil : roster
        return next
    }

    /// The first step of replacing a voter's disk by the new one that `node` has now.
    func replacingDisk(of node: NodeID) -> Membership {
        var next = self
        next.learners = (learners + [node]).sorted()
        next.wanted = heading
        return next
    }

    /// Undoes ``replacingDisk(of:)``.
    func keepingDisk(of node: NodeID) -> Membership {
        var next = self
        next.learners.removeAll { $0 == node }
        return next.firstStep(to: heading)
    }

    /// The second step: both these voters and the present ones decide.
    func joint(with newVoters: [Member]) -> Membership {
        var next = self
        next.voters = newVoters
        next.outgoing = voters
        next.learners.removeAll { learner in newVoters.contains { $0.id == learner } }
        return next
    }

    /// The last step. If the change has only replaced disks, the cluster goes on towards the wanted members.
    var settled: Membership {
        let next = Membership(voters: voters, learners: learners)
        return wanted.map { next.firstStep(to: $0) } ?? next
    }

    /// Whether the membership names `member`'s node as a voter with another disk.
    func namesEarlierDisk(of member: Member) -> Bool {
        (voters + outgoing).contains { $0.id == member.id && !$0.includes(member) }
    }
}
