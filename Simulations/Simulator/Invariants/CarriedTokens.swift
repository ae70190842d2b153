import LimiterCore
import NodeRuntime
import Owners

/// A new version of a rule starts with as many tokens used as the old one had (design, section 2), so that a change
/// does not hand out the burst again. The promise holds for each version by itself. Across versions, an extra half
/// burst is tolerated, for requests in flight.
///
/// The check runs at the end and uses the times of the decisions, since callers may hear of them late. It applies only
/// if one tenure served both versions, because the log does not know what the old version granted on slack. It does not
/// matter how often the rule changed in between, or whether it was deleted.
final class CarriedTokens: Invariant {
    /// The epochs in which a version of a bucket was served.
    @exclusivity(unchecked) private var epochs: [BucketID: ClosedRange<UInt64>] = [:]

    init() { super.init("CarriedTokens", admissions: true) }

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
        var versions: [String: [(id: BucketID, ledger: Ledger)]] = [:]
        for (id, ledger) in cluster.ledgers {
            if let key = ledger.key { versions[key, default: []].append((id, ledger)) }
        }
        for (key, ledgers) in versions.sorted(by: { $0.key < $1.key }) where ledgers.count > 1 {
            judge(key, ledgers)
        }
    }

    private func judge(_ key: String, _ ledgers: [(id: BucketID, ledger: Ledger)]) {
        let known = ledgers.filter { !$0.ledger.admitted.isEmpty }
            .sorted {
                let (a, b) = ($0.ledger.admitted[0], $1.ledger.admitted[0])
                return (a.time, a.number) < (b.time, b.number)
            }
        let sorted = known.map(\.ledger)
        var grants: [(time: Int64, number: Int, tokens: Double, version: Int)] = []
        for (version, ledger) in sorted.enumerated() {
            for (time, span, number) in ledger.admitted {
                grants.append((time, number, ledger.terms.tokens(in: span), version))
            }
        }
        grants.sort { ($0.time, $0.number) < ($1.time, $1.number) }
        // Tokens used, as a bucket of the newest version counts them.
        var (used, last, newest) = (0.0, Int64(0), 0)
        // A node that lags behind the log still gets tokens of the older version, which has a bucket of its own.
        for grant in grants where grant.version >= newest {
            let terms = sorted[grant.version].terms
            used = max(
                min(used, 0),
                used - terms.tokens(in: grant.time - last) * 1.02)
            last = grant.time
            let burst = Double(terms.tokens(in: terms.tolerance) as Int64)
            if grant.version > newest {
                let tenures = [known[newest], known[grant.version]].map { epochs[$0.id] }
                let isOneTenure = tenures[0] != nil && tenures[0] == tenures[1] && tenures[0]!.count == 1
                let (old, new) = (sorted[newest], sorted[grant.version])
                let isOneRule = new.rule != nil && new.rule == old.rule && old.version < new.version
                newest = grant.version
                used = isOneTenure && isOneRule ? min(used, burst) : -burst
            }
            used += grant.tokens
            if newest > 0, used > burst * 1.5 + 5 {
                violated("\(key) was granted \(Int(used - burst)) tokens too many across versions", at: grant.time)
                return
            }
        }
    }
}

extension BucketTerms {
    /// The tokens that a span of virtual time is worth.
    fileprivate func tokens(in span: Int64) -> Double { Double(span) / Double(emissionInterval) * Double(unit) }
}
