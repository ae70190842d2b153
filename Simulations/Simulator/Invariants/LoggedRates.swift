import MillraceLimiterCore

/// The first promise for the keys of rules that are in the log: no interval admits more than the burst and its refill,
/// before, during and after the move (design, "A rule has one home").
///
/// It knows only what callers have seen. So it judges owners, loans, turns and the clock of rates alike. If a rule has
/// changed, each version must keep its own limit, and the log must keep the highest limit across all of them.
final class LoggedRates: Invariant {
    private let rho: Int64
    /// How much tolerances are stretched, in parts in 10^9.
    private let stretch: Int64

    init(rho: Int64, stretch: Int64 = 0) {
        (self.rho, self.stretch) = (rho, stretch)
        super.init("LoggedRates")
    }

    override func ended(_ cluster: SimulatedCluster) {
        let books: Books = cluster.books
        // A change of the reserve makes no new version, so nobody can tell which reserve has decided.
        let knowsReserve: Bool = cluster.marks[.ruleChange] + cluster.marks[.ruleReplaced] == 0
        for places in books.placesByKey where books.hasMoved(places[0]) {
            let ledgers: [Ledger] = places.map { books.ledgers[$0] }
            let versions: [Books.Version] = books.versions(of: ledgers[0])
            let returns: [TokenUse] = ledgers.flatMap { $0.uses.filter(\.isGiveBack) }
            for ledger in ledgers {
                let alone: Range<Int64> = versions.timeAlone(of: ledger.version)
                let uses: [TokenUse] = ledger.uses.filter {
                    !$0.isGiveBack && alone.contains($0.earliest) && alone.contains($0.latest)
                }
                judge(uses + returns, of: ledger, under: [ledger.terms], for: .critical)
                guard knowsReserve, !ledger.hasChangedReserve, ledger.terms.criticalReserve > 0 else { continue }
                let normal: [TokenUse] = uses.filter { if case .take(.normal) = $0.kind { true } else { false } }
                judge(normal + returns, of: ledger, under: [ledger.terms], for: .normal)
            }
            guard versions.count > 1 else { continue }
            // Turns and debts keep their times, although their tokens drain at the new rate.
            let taken: [TokenUse] = ledgers.flatMap(\.uses).filter {
                if case .take = $0.kind { $0.isOfLog } else { false }
            }
            judge(taken + returns, of: ledgers[0], under: versions.map(\.terms), for: .critical)
        }
    }

    private func judge(_ uses: [TokenUse], of ledger: Ledger, under limits: [BucketTerms], for priority: Priority) {
        let rate: Double = limits.map { $0.worth(of: 1) }.max()! * (1 + Double(rho) / 1e9)
        let burst: Double = limits.map { $0.worth(of: $0.room(for: priority)) }.max()!
        guard let (tokens, end) = uses.fullestInterval(refillPerNanosecond: rate) else { return }
        // One part in 10^12 and 2 ns are for rounding.
        let excess: Double = tokens - burst * (1 + Double(stretch) / 1e9 + 1e-12) - rate * Double(stretch + 2)
        guard excess > 0 else { return }
        let scope: String = priority == .normal ? " for normal requests" : limits.count > 1 ? " across changes" : ""
        violated("\(ledger.key!) of \(ledger.rule!) admitted \(excess) tokens too many\(scope)", at: end)
    }
}
