import MillraceSlots

/// The work of a ``PlainLoad``'s caller that has a slot. It renews its lease, and stops if that runs out.
final class SlotJob {
    private let id: SlotID
    /// The index of its request in ``SimulatedCluster/seen``.
    private let seen: Int?
    private let end: Int64
    private var leaseEnd: Int64
    private var isGivenBack: Bool = false

    /// The shortest time between two tries to renew or give back, in nanoseconds.
    private static let retry: Int64 = 200_000_000

    init(id: SlotID, seen: Int?, end: Int64, leaseEnd: Int64) {
        (self.id, self.seen, self.end, self.leaseEnd) = (id, seen, end, leaseEnd)
    }

    /// Plans the next request about the slot.
    func goOn(_ cluster: SimulatedCluster) {
        if let seen { cluster.seen[seen].workEnd = min(end, leaseEnd) }
        let (work, lease) = (end - cluster.time, leaseEnd - cluster.time)
        cluster.after(work > 0 ? min(work, max(SlotJob.retry, lease / 3)) : SlotJob.retry) { self.ask($0) }
    }

    private func ask(_ cluster: SimulatedCluster) {
        let now: Int64 = cluster.time
        guard now < leaseEnd, !isGivenBack else { return }
        let node: Int = cluster.draws.below(cluster.nodes.count, .slots)
        cluster.ask(node, now < end ? .renew(id) : .giveBack(id)) { [self] answer in
            if case .granted(_, _, let lease, _) = answer { leaseEnd = max(leaseEnd, now + lease) }
            if answer == .givenBack || answer == .unknown { isGivenBack = true }
        }
        goOn(cluster)
    }
}
