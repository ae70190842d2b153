import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners

/// Once a charge is confirmed to its caller, owners admit only what the bucket holds after that charge, whichever nodes
/// fail. A bucket also never gets back more tokens than callers have returned (docs/internals/proof.md, "Tokens that
/// come back").
///
/// It takes the costs from the callers, and not from the owners. Allowances that were lent before a charge stay valid,
/// and a zombie cannot know what its successor was told.
final class Debts: Invariant {
    private enum Event {
        /// Tenures from `epoch` on must know about it.
        case charged(span: Int64, asked: Int64, confirmed: Int64, epoch: UInt64)
        case tookBack(span: Int64, time: Int64)
        case admitted(span: Int64, time: Int64, wait: Int64, epoch: UInt64)
    }

    /// What has happened to each bucket since its first charge or return.
    @exclusivity(unchecked) private var events: [BucketID: [Event]] = [:]
    /// The tokens that callers have given back, less what owners have taken, by the key's record.
    @exclusivity(unchecked) private var given: [BucketID: Double] = [:]
    /// The refunds that a later tenure may take again, by the key's record.
    @exclusivity(unchecked) private var provisional: [BucketID: [Owner.Admission]] = [:]
    /// The newest epoch of each range that a process has served.
    @exclusivity(unchecked) private var epochs = [UInt64](repeating: 0, count: RangeID.count)
    private let rho: Int64

    init(rho: Int64) {
        self.rho = rho
        super.init("Debts", actions: true, admissions: true)
    }

    override func acted(_ node: Int, _ cluster: SimulatedCluster) {
        guard let process = cluster.nodes[node].process else { return }
        for range in RangeMask(process.vitals.served) {
            epochs[range.index] = max(epochs[range.index], process.runtime.epoch(of: range))
        }
    }

    override func callerCharged(_ span: Int64, to bucket: RequestedBucket, asked: Int64, _ cluster: SimulatedCluster) {
        events[bucket.id, default: []].append(
            .charged(span: span, asked: asked, confirmed: cluster.time, epoch: epochs[bucket.range.index]))
    }

    override func callerGivesBack(_ span: Int64, to id: BucketID, _ cluster: SimulatedCluster) {
        guard let ledger = cluster.books.place(of: id).map({ cluster.books.ledgers[$0] }) else { return }
        given[ledger.record!, default: 0] += ledger.terms.worth(of: span)
    }

    override func ownerTookBack(_ admission: Owner.Admission, _ cluster: SimulatedCluster) {
        let id = admission.id
        events[id, default: []].append(.tookBack(span: -admission.time, time: cluster.time))
        let record = cluster.books.place(of: id).flatMap { cluster.books.ledgers[$0].record } ?? id
        if let at = provisional[record]?.firstIndex(where: { $0.name == admission.name && $0.epoch < admission.epoch })
        {
            let lost: Owner.Admission = provisional[record]!.remove(at: at)
            given[record, default: 0] -= lost.terms.worth(of: lost.time)
        }
        if admission.isProvisional { provisional[record, default: []].append(admission) }
        let left = given[record, default: 0] + admission.terms.worth(of: admission.time)
        given[record] = left
        // A millionth of a token: rounding.
        guard left < -1e-6 else { return }
        let name: String = cluster.books.place(of: id).map { cluster.books.ledgers[$0].name } ?? "\(id)"
        violated("\(name) got \(-left) tokens more back than its callers gave", at: cluster.time)
    }

    /// Loans are left out: a bucket that lends also admits, and an event does not say whether tokens came back before
    /// its loans or after them.
    override func ownerAdmitted(
        _ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster
    ) {
        events[admission.id]?.append(
            .admitted(span: admission.time, time: cluster.time, wait: time - cluster.time, epoch: admission.epoch))
    }

    override func ended(_ cluster: SimulatedCluster) {
        for (id, ledger) in zip(cluster.books.ids, cluster.books.ledgers) {
            guard let events = events[id] else { continue }
            let tenures: [UInt64] = events.compactMap {
                if case .admitted(_, _, _, let epoch) = $0 { epoch } else { nil }
            }
            for tenure in Set(tenures).sorted() { judge(events, of: ledger, in: tenure) }
        }
    }

    private func judge(_ events: [Event], of ledger: Ledger, in tenure: UInt64) {
        var bucket = IdealBucket(ledger.terms, rho: rho)
        for event in events {
            switch event {
            case .charged(let span, let asked, let confirmed, let epoch):
                // It binds the decisions after the instant of its confirmation.
                if epoch <= tenure { bucket.charge(.span(span), from: asked, to: confirmed + 1) }
            case .tookBack(let span, let time): bucket.giveBack(.span(span), from: time, to: time)
            case .admitted(let span, let time, let wait, let epoch):
                if epoch == tenure { bucket.tryToAdmit(.span(span), at: time, wait: wait) }
            }
        }
        guard let first = bucket.levels().first(where: { $0.excess > 0 }) else { return }
        violated(
            "\(ledger.name) admitted a request \(first.excess) tokens before its charges were paid", at: first.time)
    }
}
