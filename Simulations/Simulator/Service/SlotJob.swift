import MillraceSlots

/// The work of a caller that has a slot. It renews its lease whenever a third has passed, and stops if it is lost.
final class SlotJob {
    private unowned let cluster: SimulatedCluster
    private let client: any ServiceClient
    private let id: SlotID
    /// The index of its request in ``SimulatedCluster/seen``.
    private let seen: Int
    private let end: Int64
    private var leaseEnd: Int64

    init(_ cluster: SimulatedCluster, _ client: any ServiceClient, id: SlotID, seen: Int, end: Int64, leaseEnd: Int64) {
        (self.cluster, self.client, self.id, self.seen) = (cluster, client, id, seen)
        (self.end, self.leaseEnd) = (end, leaseEnd)
    }

    func start() {
        keepLease()
        client.after(max(0, end - cluster.time)) { [self] in
            guard cluster.time < leaseEnd else { return }
            client.ask(
                slot: { [id] _ in .giveBack(id) }, wait: 0, within: min(leaseEnd - cluster.time, HTTPClient.timeout)
            ) { _ in
            }
        }
    }

    private func keepLease() {
        cluster.seen[seen].workEnd = min(end, leaseEnd)
        let third: Int64 = (leaseEnd - cluster.time) / 3
        guard third > 0, cluster.time + third < end else { return }
        client.after(third) { [self] in
            guard cluster.time < min(end, leaseEnd) else { return }
            client.ask(slot: { [id] _ in .renew(id) }, wait: 0, within: leaseEnd - cluster.time) { [self] verdict in
                guard let verdict, case .granted(_, _, let lease, _) = verdict.answer, cluster.time < leaseEnd else {
                    return
                }
                leaseEnd = verdict.sent + lease
                keepLease()
            }
        }
    }
}
