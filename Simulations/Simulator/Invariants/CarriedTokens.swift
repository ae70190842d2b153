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

    private func judge(_ places: [Int], _ books: Books) {
        let versions = books.versions(of: books.ledgers[places[0]])
        // The tokens used at the time `last`, after the admissions of the version at `previous`.
        var (used, last) = (0.0, Int64(0))
        var previous: (index: Int, epochs: ClosedRange<UInt64>?)?
        for (index, version) in versions.enumerated() {
            guard let place = places.first(where: { books.ledgers[$0].version == version.number }) else { continue }
            let ledger = books.ledgers[place]
            let end = versions[(index + 1)...].map(\.since).min() ?? .max
            // The books lack the order within one event, so returns come first.
            let admitted = ledger.admitted.filter { $0.time < end || $0.span < 0 }
                .sorted { ($0.time, $0.span.signum(), $0.number) < ($1.time, $1.span.signum(), $1.number) }
            guard let first: Int64 = admitted.first.map({ min($0.time, end) }) else { continue }
            let tenures = epochs[books.ids[place]]
            if let previous {
                let isOneTenure = tenures != nil && tenures == previous.epochs && tenures!.count == 1
                used = carried(used, through: versions[previous.index...index], in: first - last, isOneTenure)
                last = max(last, first)
            }
            for (when, span, _) in admitted {
                // What comes back late must not move the time at which the next version begins.
                let time = min(when, end)
                used =
                    max(min(used, 0), used - refill(of: version.terms, in: time - last)) + version.terms.worth(of: span)
                last = max(last, time)
                let excess = used - version.terms.worth(of: version.terms.tolerance)
                guard previous != nil, span > 0, excess > 1 else { continue }
                return violated(
                    "\(ledger.key!) was granted \(Int(excess)) tokens too many in version \(version.number)", at: time)
            }
            previous = (index, tenures)
        }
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
        return max(min(used, 0), left - versions.reduce(0) { max($0, refill(of: $1.terms, in: time + unlogged)) })
    }

    private func refill(of terms: BucketTerms, in time: Int64) -> Double {
        terms.worth(of: max(0, time)) * (1 + Double(rho) / 1e9)
    }
}
