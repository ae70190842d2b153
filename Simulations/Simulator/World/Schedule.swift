/// Everything that a run depends on. The same schedule gives the same run, event by event, in every process and on
/// every machine.
///
/// The target of a fault may be a role, such as "the leader" or "whoever writes". So a schedule stays effective while
/// it is shrunk, and rare moments become likely: a crash between a write and its sync is a hundred times more frequent
/// with "whoever writes" than by chance.
package struct Schedule: Equatable, Sendable {
    package var seed: UInt64
    package var profile: String
    package var nodes: Int
    /// How long faults happen, in nanoseconds.
    package var faultTime: Int64
    package var conditions: Conditions
    package var workload: Workload
    package var faults: [Fault] = []

    package init(
        seed: UInt64, profile: String, nodes: Int, faultTime: Int64, conditions: Conditions, workload: Workload
    ) {
        self.seed = seed
        self.profile = profile
        self.nodes = nodes
        self.faultTime = faultTime
        self.conditions = conditions
        self.workload = workload
    }

    /// The second promise is only for runs that the first one covers.
    var hasAudit: Bool { conditions.isAudited && label == nil }

    /// The longest time from a reading of a node's clock until the leader has it, in nanoseconds.
    var longestDelay: Int64 {
        faults.reduce(100_000_000) { delay, fault in
            switch fault.kind {
            case .slowLinks, .stall, .lag: delay + fault.amount
            case .pause, .suspend, .slowDisk: delay + fault.duration
            default: delay
            }
        }
    }

    /// Why the promise does not cover this schedule; nil if it does.
    package var label: String? {
        if conditions.drift > conditions.rho / 2 { return "clocks beyond rho / 2" }
        if faults.contains(where: { $0.kind == .step }) { return "clocks that jump" }
        if faults.contains(where: { $0.kind == .lie }) { return "disks that lie about syncs" }
        if faults.contains(where: { $0.kind == .drift && abs($0.amount) > conditions.rho / 2 }) {
            return "clocks beyond rho / 2"
        }
        return nil
    }
}
