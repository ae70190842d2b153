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
    /// A charge, or with a negative span, tokens that came back.
    private struct Entry {
        /// It took effect between these two times.
        var asked: Int64
        var confirmed: Int64
        var span: Int64
        /// Tenures from this epoch on must know about it.
        var epoch: UInt64
    }

    /// In request order.
    @exclusivity(unchecked) private var entries: [BucketID: [Entry]] = [:]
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
        let entry = Entry(asked: asked, confirmed: cluster.time, span: span, epoch: epochs[bucket.range.index])
        add(entry, to: bucket.id)
    }

    override func callerGivesBack(_ span: Int64, to id: BucketID, _ cluster: SimulatedCluster) {
        guard let ledger = cluster.books.place(of: id).map({ cluster.books.ledgers[$0] }) else { return }
        given[ledger.record!, default: 0] += ledger.terms.worth(of: span)
    }

    override func ownerTookBack(_ admission: Owner.Admission, _ cluster: SimulatedCluster) {
        let id = admission.id
        add(Entry(asked: cluster.time, confirmed: .min, span: admission.time, epoch: 0), to: id)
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
        let ledger: Ledger? = cluster.books.place(of: id).map { cluster.books.ledgers[$0] }
        let name: String = ledger.map { "\($0.key!) of \($0.rule ?? "its callers' limit")" } ?? "\(id)"
        violated("\(name) got \(-left) tokens more back than its callers gave", at: cluster.time)
    }

    /// Loans are left out: a bucket that lends also admits, and an event does not say whether tokens came back before
    /// its loans or after them.
    override func ownerAdmitted(
        _ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster
    ) {
        guard let entries = entries[admission.id] else { return }
        var sum = Int128(admission.time)
        for entry in entries.reversed() where entry.confirmed < cluster.time && entry.epoch <= admission.epoch {
            sum += Int128(entry.span)
            let elapsed = Int128(time - entry.asked)
            // 2 ns: rounding of the clocks.
            let excess = sum - Int128(admission.terms.tolerance) - elapsed - elapsed * Int128(rho) / 1_000_000_000 - 2
            guard excess > 0 else { continue }
            return violated(
                "node \(node + 1) admitted a request of \(admission.id) \(excess) ns before its charges were paid",
                at: cluster.time)
        }
    }

    private func add(_ entry: Entry, to id: BucketID) {
        let place = entries[id]?.lastIndex { $0.asked <= entry.asked }.map { $0 + 1 } ?? 0
        entries[id, default: []].insert(entry, at: place)
    }
}
