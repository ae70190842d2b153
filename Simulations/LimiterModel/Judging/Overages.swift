/// Works out a key's overage from the answers alone:
///
/// - While a key has had only one plan and one quota, a row's overage is what the quota and credits have left unpaid.
/// - Whatever it has had, no row has less overage than its largest quota and all grants leave.
/// - A limit that comes back to an earlier number brings back the overage of then, if no tokens have moved since.
struct Overages {
    private struct Terms: Equatable {
        let plan: String?
        let quotas: [Model.Quota]
    }

    /// All that the key may have had.
    private var terms: [Terms] = []
    private var granted: Int = 0
    /// Whether a window may be short, or have tokens that no call has brought.
    private var isIrregular: Bool = false
    /// The answers with the key's state since its tokens last could move.
    private var looks: [Model.State] = []

    mutating func mayHave(_ limits: [Model.Limits]) {
        for new in limits.map({ Terms(plan: $0.plan, quotas: $0.quotas) }) where !terms.contains(new) {
            terms.append(new)
        }
    }

    /// The plans that it may have had.
    var plans: [String?] { terms.map(\.plan) }

    mutating func noteTokens() { looks = [] }

    mutating func note(_ change: Model.Change) {
        switch change {
        case .quota: return
        // A usage that is set takes the credits of open reservations off the row, and they still pay. A loaded row
        // may also have had a larger quota.
        case .grant(let tokens), .used(let tokens, _, _): granted += tokens
        case .startDay, .startMonth, .timeZone, .replay: isIrregular = true
        default: break
        }
        looks = []
    }

    /// Describes what is wrong with the overage in a key's state; nil if nothing is.
    mutating func fault(in state: Model.State) -> String? {
        defer { looks.append(state) }
        for old in looks where old.plan == state.plan && old.quotas.count == state.quotas.count {
            for (then, now) in zip(old.quotas, state.quotas)
            where then.end == now.end && then.limit == now.limit && then.used == now.used && then.reserved == 0 {
                guard let was = then.overage, let overage = now.overage, was > 0, overage != was
                else { continue }
                return "has \(overage) overage, and had \(was) with the same usage and limit"
            }
        }
        return nil
    }

    /// The same for an exported row.
    func fault(in row: Model.PastUsage.Row, per period: Model.Period.Counter) -> String? {
        let quotas: [Int?] = terms.filter { $0.plan == row.plan }.map {
            $0.quotas.first { $0.period.counter == period }?.tokens
        }
        guard !quotas.isEmpty, !quotas.contains(nil), let most = quotas.compactMap(\.self).max() else { return nil }
        let least: Int = max(0, row.used - row.fromCredits - most - granted)
        let isExact: Bool = terms.count == 1 && granted == 0 && !isIrregular
        guard row.overage < least || isExact && row.overage > least else { return nil }
        return "has \(row.overage) overage in a row of \(row.used) tokens, where \(least) are unpaid"
    }
}
