import MillraceBasics
import MillraceClusterState

/// Decides when a node encodes a copy of its state. It encodes one at a time, since each takes the memory of a
/// snapshot.
struct StateImages {
    /// What a copy is encoded for.
    enum Purpose { case snapshot, renewal, comparison }

    /// Nil unless the driver is encoding a copy.
    private(set) var encoding: Purpose?
    /// The size of the newest snapshot.
    var snapshotBytes: Int = 0
    /// The size of the entries after it.
    private var appliedBytes: Int = 0
    /// Whether a snapshot is due however short the log is.
    private var isSnapshotWanted: Bool = false
    /// The state that was last named for a comparison, until it is encoded. The array keeps this type small.
    private var toCompare: [StateImage] = []
    var renewals: RenewalSchedule
    private let configuration: NodeConfiguration

    /// In bytes.
    private static let smallSnapshot: Int = 4 << 20

    init(_ configuration: NodeConfiguration) {
        self.configuration = configuration
        renewals = RenewalSchedule(node: configuration.node)
    }

    mutating func applied(bytes: Int) { appliedBytes += bytes }

    /// Notes that the state has come from a snapshot of this size.
    mutating func restart(fromSnapshotOf bytes: Int) { (appliedBytes, snapshotBytes) = (0, bytes) }

    mutating func wantSnapshot() { isSnapshotWanted = true }

    /// Keeps a copy for its digest. It replaces an earlier one, so a node that replays its log encodes only the last.
    mutating func compare(_ image: StateImage) { toCompare = [image] }

    /// Whether to compact a log that has so many entries after its snapshot, and may have `room` more bytes than usual.
    func isSnapshotDue(after entries: UInt64, room: @autoclosure () -> Int) -> Bool {
        // A large snapshot costs more than the entries that it would replace. Each node waits for another amount, so
        // that a majority is seldom busy at once.
        let divisor: Int = 16 - Int(configuration.node.rawValue % 5)
        let isWorthIt: Bool = appliedBytes >= (snapshotBytes - StateImages.smallSnapshot) * 3 / divisor
        let excess: Int = appliedBytes - configuration.compactAfterBytes
        let isLong: Bool = entries >= configuration.compactAfterEntries || (excess >= 0 && excess >= room())
        return isSnapshotWanted || isLong && isWorthIt
    }

    mutating func beginSnapshot(isRenewal: Bool) {
        (encoding, appliedBytes, isSnapshotWanted) = (isRenewal ? .renewal : .snapshot, 0, false)
    }

    /// The copy to encode for a comparison; nil if none waits.
    mutating func beginComparison() -> StateImage? {
        guard !toCompare.isEmpty else { return nil }
        encoding = .comparison
        return toCompare.removeLast()
    }

    /// Returns what the copy was for.
    mutating func endEncoding() -> Purpose? { encoding.take() }
}
