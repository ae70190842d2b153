import MillraceBasics
import MillraceLimiterCore

/// Tells an embedded client when to look for another node, because its own one answers but reaches no majority.
///
/// A client cannot tell that from an outage of the whole cluster, in which no other node is better. Each move costs a
/// node all its rules, and holds the client's calls back for a moment. So each try doubles the wait for the next.
struct CutOffWatch {
    /// When the first call has got no verdict, since the last verdict or try; nil while calls get verdicts.
    private var failingSince: ClockTime?
    /// These are in nanoseconds.
    private var patience: Int64
    private let leastPatience: Int64
    private static let mostPatience: Int64 = 30_000_000_000

    init(patience: Int64) {
        self.patience = patience
        leastPatience = patience
    }

    mutating func note(_ decision: Decision, now: ClockTime) {
        let cause: Decision.Cause? = decision.result.failure
        if decision.isIsolated || cause == .isolated || cause == .timeout {
            failingSince = failingSince ?? now
        } else if cause == nil, decision.wait != .forever {
            // The client knows by itself that a call can never pass, so that proves nothing.
            failingSince = nil
            patience = leastPatience
        }
    }

    /// Whether to try another node now.
    mutating func takeTry(now: ClockTime) -> Bool {
        guard let since = failingSince, now - since > patience else { return false }
        failingSince = nil
        patience = min(2 * patience, max(leastPatience, CutOffWatch.mostPatience))
        return true
    }

    /// Forgets the calls that have failed at an earlier node, or without one.
    mutating func connected() { failingSince = nil }
}
