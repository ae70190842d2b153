import MillraceLimiterCore
import MillraceOwners

/// No instant of a bucket's virtual time is spent on two calls for several permits (design, section 2). Such a call
/// puts its tokens back if another permit has no allowance, so this is where one could be spent twice.
final class ReturnedTokens: Invariant {
    /// The spans that are kept or were used.
    @exclusivity(unchecked) private var kept: [BucketID: HandedOut] = [:]
    /// The first tenure that has handed out a bucket's time.
    @exclusivity(unchecked) private var firstEpochs: [BucketID: UInt64] = [:]

    init() { super.init("ReturnedTokens", admissions: true) }

    override func holderKeeps(_ span: HeldSpan, of id: BucketID, _ cluster: SimulatedCluster) {
        let common = kept[id, default: HandedOut()].add(span.start.ns, span.end.ns)
        if common > 0, !cluster.books.mayReturnToVersion(of: id) {
            violated(
                "[\(span.start.ns), \(span.end.ns)) of \(id) was taken for a request, but \(common) ns of it are used or kept for another",
                at: cluster.time)
        }
    }

    override func ownerAdmitted(_ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster)
    {
        firstEpochs[admission.id] = min(admission.epoch, firstEpochs[admission.id] ?? .max)
    }

    override func ownerLent(_ loan: Owner.LentAllowance, by node: Int, _ cluster: SimulatedCluster) {
        firstEpochs[loan.id] = min(loan.epoch, firstEpochs[loan.id] ?? .max)
    }

    /// A refund moves the usage from earlier tenures down, so only ``Promise`` can judge what was taken before it.
    override func ownerTookBack(_ admission: Owner.Admission, _ cluster: SimulatedCluster) {
        if admission.epoch > firstEpochs[admission.id] ?? .max { kept[admission.id] = nil }
    }

    /// From now on, the owner may move what was used, so only ``Promise`` can judge it.
    override func holderSettled(_ span: HeldSpan, of id: BucketID) {
        kept[id, default: HandedOut()].remove(span.start.ns, span.end.ns)
    }
}
