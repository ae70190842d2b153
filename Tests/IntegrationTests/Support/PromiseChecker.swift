import MillraceSimulator

/// Shows what real nodes have admitted to the simulator's checker of the first promise.
enum PromiseChecker {
    /// A full bucket under the nodes' drift bound. Both times are in nanoseconds.
    static func bucket(emissionInterval: Int64, tolerance: Int64) -> IdealBucket {
        IdealBucket(interval: Double(emissionInterval), burst: .span(tolerance), rho: 500_000)
    }

    /// The violations as text for people; empty if the promise was kept.
    static func violations(_ admissions: [LoggedAdmission]) -> [String] {
        Dictionary(grouping: admissions, by: \.bucket).compactMap { name, group in
            let (interval, tolerance) = (group[0].emissionInterval, group[0].tolerance)
            guard group.allSatisfy({ $0.tolerance == tolerance && $0.emissionInterval == interval }) else {
                return "bucket \(name) changed its limit"
            }
            var bucket: IdealBucket = bucket(emissionInterval: interval, tolerance: tolerance)
            for admission in group { bucket.admit(.span(admission.time), from: admission.at, to: admission.at) }
            guard let excess = bucket.worstLevel()?.excess, excess > 0 else { return nil }
            return "a bucket of \(tolerance / interval) tokens, one each \(interval) ns, admitted \(excess) tokens "
                + "too many in \(group.count) admissions"
        }
    }
}
