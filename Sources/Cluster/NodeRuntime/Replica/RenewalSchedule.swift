import MillraceBasics

/// Decides when a node renews its data folder, so that what has left the state also leaves the disk
/// (docs/internals/log.md, "Renewing the data folder").
///
/// It goes by the cluster's age and not by erasures. So it needs no memory but the last snapshot, and misses no way in
/// which a name can leave the state.
struct RenewalSchedule {
    /// In nanoseconds.
    private let interval: Int64
    /// The interval of the cluster's life in which the last snapshot was made.
    private var last: Int64 = 0
    /// The entry of which an operator wants a snapshot.
    private var wanted: LogIndex = 0
    /// The entry of the last snapshot.
    private var made: LogIndex = 0

    /// Each node has another interval, so that a majority is seldom busy at once.
    init(node: NodeID) { interval = (30 - Int64(node.rawValue % 5)) * 60_000_000_000 }

    mutating func want(at index: LogIndex) { wanted = max(wanted, index) }

    /// `age` is the time since the cluster's first call, as of the entry `applied`.
    func isDue(at applied: LogIndex, age: Int64) -> Bool {
        age / interval != last || made < wanted && wanted <= applied
    }

    /// Notes a snapshot of any kind.
    mutating func noteSnapshot(at index: LogIndex, age: Int64) { (made, last) = (index, age / interval) }
}
