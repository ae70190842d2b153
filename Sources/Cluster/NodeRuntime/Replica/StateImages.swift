import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Raft

/// Decides when a node encodes a copy of its state. It encodes one at a time, since each takes the memory of a
/// snapshot.
struct StateImages {
    /// What a copy is encoded for.
    enum Purpose { case snapshot, renewal, comparison }

    /// Nil unless the driver is encoding a copy.
    private var encoding: Purpose?
    /// The size of the newest snapshot.
    private var snapshotBytes: Int = 0
    /// The size of the entries after it.
    private var appliedBytes: Int = 0
    /// Whether a snapshot is due however short the log is.
    private var isSnapshotWanted: Bool = false
    /// The state that was last named for a comparison, until it is encoded. The array keeps this type small.
    private var toCompare: [StateImage] = []
    private var renewals: RenewalSchedule
    private let configuration: NodeConfiguration

    /// In bytes.
    private static let smallSnapshot: Int = 4 << 20

    init(_ configuration: NodeConfiguration) {
        self.configuration = configuration
        renewals = RenewalSchedule(node: configuration.node)
    }

    mutating func applied(bytes: Int) { appliedBytes += bytes }

    /// Notes that the state has come from this snapshot.
    mutating func restart(from snapshot: Snapshot, state: borrowing ReplicatedState) {
        (appliedBytes, snapshotBytes) = (0, snapshot.data.count)
        renewals.noteSnapshot(at: snapshot.index, age: StateImages.age(of: state))
    }

    /// Notes the size of a snapshot of this node's own state.
    mutating func compacted(toBytes bytes: Int) { snapshotBytes = bytes }

    /// Asks for a renewal of the data folder once this entry is applied, unless the newest snapshot has it.
    mutating func wantRenewal(at index: LogIndex) { renewals.want(at: index) }

    mutating func wantSnapshot() { isSnapshotWanted = true }

    /// Keeps a copy for its digest. It replaces an earlier one, so a node that replays its log encodes only the last.
    mutating func compare(_ image: StateImage) { toCompare = [image] }

    /// Hands the driver the next copy of the state to encode, if one is due.
    mutating func beginIfDue(
        of state: borrowing ReplicatedState, in raft: RaftNode, isDraining: Bool, into outputs: inout Outputs
    ) {
        guard !state.awaitsSwitch, encoding == nil else { return }
        guard toCompare.isEmpty else {
            (encoding, outputs.image) = (.comparison, toCompare.removeLast())
            return
        }
        let entries: UInt64 = state.applied - min(state.applied, raft.snapshotIndex)
        let age: Int64 = StateImages.age(of: state)
        // The next process needs the last releases as entries: see ``Handover``.
        let isDue: Bool = !isDraining && isSnapshotDue(after: entries, room: roomForShortLived(in: state))
        let isRenewal: Bool = !isDraining && renewals.isDue(at: state.applied, age: age)
        guard isDue || isRenewal || raft.needsSnapshot else { return }
        (encoding, appliedBytes, isSnapshotWanted) = (isRenewal ? .renewal : .snapshot, 0, false)
        renewals.noteSnapshot(at: state.applied, age: age)
        outputs.image = state.image()
    }

    /// Returns what the copy was for.
    mutating func endEncoding() -> Purpose? { encoding.take() }

    /// Whether to compact a log that has so many entries after its snapshot, and may have `room` more bytes than usual.
    private func isSnapshotDue(after entries: UInt64, room: @autoclosure () -> Int) -> Bool {
        // A large snapshot costs more than the entries that it would replace. Each node waits for another amount, so
        // that a majority is seldom busy at once.
        let divisor: Int = 16 - Int(configuration.node.rawValue % 5)
        let isWorthIt: Bool = appliedBytes >= (snapshotBytes - StateImages.smallSnapshot) * 3 / divisor
        let excess: Int = appliedBytes - configuration.compactAfterBytes
        let isLong: Bool = entries >= configuration.compactAfterEntries || (excess >= 0 && excess >= room())
        return isSnapshotWanted || isLong && isWorthIt
    }

    /// By how many bytes the log may be longer for the bounds of fast limits: up to four times their size in a
    /// snapshot. They expire within seconds, so frequent snapshots would mostly write them in vain.
    private func roomForShortLived(in state: borrowing ReplicatedState) -> Int {
        let bounds: Int = RangeID.all.reduce(0) { $0 + state[$1].bounds.shortLivedCount }
        return min(96 * bounds, 3 * configuration.compactAfterBytes)
    }

    /// The time since the cluster's first call, in nanoseconds.
    private static func age(of state: borrowing ReplicatedState) -> Int64 {
        state.accounts.clock.time - state.accounts.clock.birth
    }
}
