import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners

/// Usage belongs to the key (design, section 7): a new version of a rule starts with as many tokens used as the old one
/// had, and they drain at the rate in force. It does not matter how often the rule changed in between, or whether it
/// was deleted.
///
/// The check runs at the end and uses the times of the decisions, since callers may hear of them late. It leaves out
/// what a version admits once a later one is known, since that may come from allowances that were already lent.
final class CarriedTokens: Invariant {
    /// The epochs in which a version of a bucket was served.
    @exclusivity(unchecked) private var epochs: [BucketID: ClosedRange<UInt64>] = [:]

    private let rho: Int64

    init(rho: Int64) {
        self.rho = rho
        super.init("CarriedTokens", admissions: true)
    }

    override func ownerLent(_ loan: Owner.LentAllowance, by node: Int, _ cluster: SimulatedCluster) {
        note(loan.id, loan.epoch)
    }

    override func ownerAdmitted(
        _ admission: Owner.Admission, at time: Int64, by node: Int, _ cluster: SimulatedCluster
    ) {
        note(admission.id, admission.epoch)
    }

    private func note(_ id: BucketID, _ epoch: UInt64) {
        let known = epochs[id] ?? epoch...epoch
        if !known.contains(epoch) || epochs[id] == nil {
            epochs[id] = min(known.lowerBound, epoch)...max(known.upperBound, epoch)
        }
    }

    override func ended(_ cluster: SimulatedCluster) {
        for places in cluster.books.placesByKey where places.count > 1 && cluster.books.ledgers[places[0]].rule != nil {
            judge(places, cluster.books)
        }
    }

    /// The time in which a version of the rule has served the key.
    private struct Stage {
        /// Its place among the key's versions.
        var index: Int
        var ledger: Ledger
        var epochs: ClosedRange<UInt64>?
        /// Its first admission or return.
        var start: Int64
        /// When a later version was known.
        var end: Int64
    }

    private func judge(_ places: [Int], _ books: Books) {
        let versions: [Books.Version] = books.versions(of: books.ledgers[places[0]])
        let stages: [Stage] = versions.indices.compactMap { index in
            guard let place = places.first(where: { books.ledgers[$0].version == versions[index].number })
            else { return nil }
            let (ledger, end) = (books.ledgers[place], versions[(index + 1)...].map(\.since).min() ?? .max)
            return ledger.admitted.lazy.filter { $0.time < end || $0.span < 0 }.map(\.time).min().map {
                Stage(index: index, ledger: ledger, epochs: epochs[books.ids[place]], start: min($0, end), end: end)
            }
        }
        // The tokens used at the time `last`, after the previous stage.
        var (used, last) = (0.0, Int64(0))
        for (number, stage) in stages.enumerated() {
            let terms: BucketTerms = versions[stage.index].terms
            var bucket = IdealBucket(terms, rho: rho)
            if number > 0 {
                let previous: Stage = stages[number - 1]
                let isOneTenure: Bool = stage.epochs?.count == 1 && stage.epochs == previous.epochs
                used = carried(
                    used, through: versions[previous.index...stage.index], in: stage.start - last, isOneTenure)
                bucket.charge(.tokens(used), from: stage.start, to: stage.start)
            }
            last = enter(number, of: stages, into: &bucket)
            bucket.tryToAdmit(.span(0), at: last)
            let levels: [IdealBucket.Level] = bucket.levels()
            used = levels[levels.count - 1].excess + terms.worth(of: terms.tolerance)
            guard number > 0, let over = levels.dropLast().first(where: { $0.excess > 1 }) else { continue }
            return violated(
                "\(stage.ledger.name) was granted \(Int(over.excess)) tokens too many in version \(stage.ledger.version)",
                at: over.time)
        }
    }

    /// Enters a stage's admissions, and the tokens of any version that came back before the next stage. Returns the
    /// time of the last of them.
    private func enter(_ number: Int, of stages: [Stage], into bucket: inout IdealBucket) -> Int64 {
        let stage: Stage = stages[number]
        let next: Int64 = number + 1 < stages.count ? stages[number + 1].start : .max
        var last: Int64 = stage.start
        for admission in stage.ledger.admitted where admission.span > 0 && admission.time < stage.end {
            bucket.admit(.span(admission.span), from: admission.time, to: admission.time)
            last = max(last, admission.time)
        }
        for ledger in stages.lazy.map(\.ledger) {
            for back in ledger.admitted where back.span < 0 && back.time >= stage.start && back.time < next {
                // What comes back late must not move the time at which the next version begins.
                let time: Int64 = min(back.time, stage.end)
                bucket.giveBack(.tokens(ledger.terms.worth(of: -back.span)), from: time, to: time)
                last = max(last, time)
            }
        }
        return last
    }

    /// The least that is left of `used` tokens after they have passed through these versions in `time` nanoseconds.
    private func carried(
        _ used: Double, through versions: ArraySlice<Books.Version>, in time: Int64, _ isOneTenure: Bool
    ) -> Double {
        // The log does not know what a tenure has granted on slack.
        let unlogged = isOneTenure ? 0 : ClusterParameters.quietTime
        var left = used
        // An owner does not put a key in debt for tokens that may be in allowances. It converts the key some time after
        // the rate has changed, by the burst that is in force then.
        for later in versions.drop(while: { $0.terms.hasSameRate(as: versions.first!.terms) }) {
            left = min(left, later.terms.worth(of: later.terms.tolerance))
        }
        return max(0, left - versions.reduce(0) { max($0, refill(of: $1.terms, in: time + unlogged)) })
    }

    private func refill(of terms: BucketTerms, in time: Int64) -> Double {
        terms.worth(of: max(0, time)) * (1 + Double(rho) / 1e9)
    }
}
