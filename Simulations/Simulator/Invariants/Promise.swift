import MillraceLimiterCore

/// The first promise: no key gets more than its burst and its refill (design, section 1). It shows the books to an
/// ``IdealBucket``. If a part is kept for critical requests, the normal requests have a smaller bucket too.
///
/// Owners and their allowances are judged by the moments of their decisions. Rules that have moved to the log are also
/// judged by what callers have seen, before, during and after the move (design, "A rule has one home"). If such a rule
/// has changed, each version must keep its own limit, and the log must keep the highest limit across all of them.
final class Promise: Invariant {
    private let rho: Int64
    /// How much bursts are stretched, in parts in 10^9.
    private let stretch: Int64

    init(rho: Int64, stretch: Int64 = 0) {
        (self.rho, self.stretch) = (rho, stretch)
        super.init("Promise")
    }

    override func ended(_ cluster: SimulatedCluster) {
        let books: Books = cluster.books
        for (id, ledger) in zip(books.ids, books.ledgers) {
            judge(decided: ledger.admitted + (books.unnamed[id]?.admitted ?? []), of: ledger)
        }
        for (id, ledger) in books.unnamed.sorted(by: { $0.key < $1.key }) where books.place(of: id) == nil {
            judge(decided: ledger.admitted, of: ledger)
        }
        // A change of the reserve makes no new version, so no caller can tell which reserve has decided.
        let knowsReserve: Bool = cluster.marks[.ruleChange] + cluster.marks[.ruleReplaced] == 0
        for places in books.placesByKey where books.hasMoved(places[0]) {
            let ledgers: [Ledger] = places.map { books.ledgers[$0] }
            judge(moved: ledgers, books.versions(of: ledgers[0]), knowsReserve: knowsReserve)
        }
    }

    private func judge(decided admissions: [Ledger.Admission], of ledger: Ledger) {
        for reserve in Set(admissions.lazy.map(\.reserve)).union([0]).sorted() {
            var bucket = IdealBucket(ledger.terms, reserve: reserve, rho: rho, stretch: stretch)
            for admission in admissions {
                let time: Int64 = admission.time
                if admission.span < 0 {
                    bucket.giveBack(.span(-admission.span), from: time, to: time)
                } else if reserve == 0 || admission.reserve == reserve {
                    bucket.admit(.span(admission.span), from: time, to: time, wait: admission.wait)
                }
            }
            report(bucket, of: ledger, reserve > 0 ? " for normal requests" : "")
        }
    }

    /// `ledgers` are those of one key.
    private func judge(moved ledgers: [Ledger], _ versions: [Books.Version], knowsReserve: Bool) {
        let returns: [TokenUse] = ledgers.flatMap { $0.uses.filter(\.isGiveBack) }
        func judge(_ uses: [TokenUse], under limits: [BucketTerms], for priority: Priority, _ scope: String) {
            guard var bucket = IdealBucket(widestOf: limits, for: priority, rho: rho, stretch: stretch) else { return }
            for use in uses + returns { use.enter(into: &bucket) }
            report(bucket, of: ledgers[0], scope + ", as callers saw it")
        }
        for ledger in ledgers {
            let alone: Range<Int64> = versions.timeAlone(of: ledger.version)
            let uses: [TokenUse] = ledger.uses.filter {
                !$0.isGiveBack && alone.contains($0.earliest) && alone.contains($0.latest)
            }
            judge(uses, under: [ledger.terms], for: .critical, "")
            guard knowsReserve, !ledger.hasChangedReserve, ledger.terms.criticalReserve > 0 else { continue }
            let normal: [TokenUse] = uses.filter { if case .take(.normal) = $0.kind { true } else { false } }
            judge(normal, under: [ledger.terms], for: .normal, " for normal requests")
        }
        guard versions.count > 1 else { return }
        // Turns and debts keep their times, although their tokens drain at the new rate.
        let taken: [TokenUse] = ledgers.flatMap(\.uses).filter { if case .take = $0.kind { $0.isOfLog } else { false } }
        judge(taken, under: versions.map(\.terms), for: .critical, " across changes")
    }

    private func report(_ bucket: IdealBucket, of ledger: Ledger, _ scope: String) {
        let over: [IdealBucket.Level] = bucket.levels().filter { $0.excess > 0 }
        guard let first = over.first, let most = over.map(\.excess).max() else { return }
        violated("\(ledger.name) admitted up to \(most) tokens too many\(scope)", at: first.time)
    }
}
