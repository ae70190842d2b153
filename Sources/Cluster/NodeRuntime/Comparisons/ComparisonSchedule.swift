/// Decides when the leader names an entry at which all replicas compare their states (docs/internals/log.md,
/// "Comparing replicas"). Times are in ticks.
///
/// The entry is an empty change of the rules. So it needs no format of its own, and changes nothing.
struct ComparisonSchedule {
    /// The number of that change's request. No other request has it.
    static let requestNumber: UInt64 = 1 << 60

    private let interval: UInt64
    private let delay: UInt64
    private var due: UInt64
    /// The processes that this node has last seen as the leader.
    private var processes: Set<UInt64> = []

    init(_ timing: NodeConfiguration.Timing) {
        (interval, delay) = (timing.ticks(30 * 60_000_000_000), timing.ticks(timing.comparisonDelay))
        due = interval
    }

    /// Whether the leader should name an entry now. It does so soon after a node has started, since that may have been
    /// repaired, or have a new program. It tries again until an entry is applied.
    mutating func isDue(among living: Set<UInt64>, at tick: UInt64) -> Bool {
        if !living.isSubset(of: processes) { (processes, due) = (living, min(due, tick + delay)) }
        guard tick >= due else { return false }
        due = tick + delay
        return true
    }

    /// Notes that such an entry was applied.
    mutating func applied(at tick: UInt64) { due = tick + interval }
}
