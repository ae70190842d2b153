public import MillraceClusterState
import MillraceLimiterCore
import Raft

// Snapshots: when this node makes one, and how it takes the leader's.

/// The bytes of an ``Outputs/image``. Making them takes seconds for millions of keys.
public struct EncodedImage: Sendable {
    fileprivate let index: LogIndex
    fileprivate let bytes: [UInt8]
    fileprivate let checksum: UInt64

    public init(_ image: consuming StateImage) {
        index = image.applied
        bytes = image.encoded()
        checksum = Snapshot.checksum(of: bytes)
    }
}

extension NodeRuntime {
    /// In bytes.
    private static var smallSnapshot: Int { 4 << 20 }

    /// By how many bytes the log may be longer for the bounds of fast limits: up to four times their size in a
    /// snapshot. They expire within seconds, so frequent snapshots would mostly write them in vain.
    private var roomForShortLived: Int {
        let bounds: Int = RangeID.all.reduce(0) { $0 + state[$1].bounds.shortLivedCount }
        return min(96 * bounds, 3 * configuration.compactAfterBytes)
    }

    mutating func compactIfDue() {
        // A large snapshot costs more than the entries that it would replace. Each node waits for another amount, so
        // that a majority is seldom busy at once.
        let divisor: Int = 16 - Int(configuration.node.rawValue % 5)
        let isWorthIt: Bool = appliedBytes >= (snapshotBytes - NodeRuntime.smallSnapshot) * 3 / divisor
        let excess: Int = appliedBytes - configuration.compactAfterBytes
        let isLong: Bool =
            state.applied >= raft.snapshotIndex + configuration.compactAfterEntries
            || (excess >= 0 && excess >= roomForShortLived)
        // The next process needs the last releases as entries: see ``Handover``.
        guard !isEncoding, isLong && isWorthIt && !isDraining || raft.needsSnapshot else { return }
        appliedBytes = 0
        isEncoding = true
        outputs.image = state.image()
    }

    /// Compacts the log.
    public mutating func encoded(_ image: EncodedImage) {
        isEncoding = false
        // Expected: a newer snapshot may have come from the leader.
        guard let snapshot = raft.compact(through: image.index, state: image.bytes, checksum: image.checksum) else {
            return
        }
        (outputs.snapshot, snapshotBytes) = (snapshot, image.bytes.count)
        outputs.events.append(.compacted(snapshot.index, bytes: snapshot.data.count))
    }

    mutating func adopt(_ snapshot: Snapshot, now: ClockTime) {
        do { state = try ReplicatedState(snapshot: snapshot.data, upTo: snapshot.index) } catch {
            return outputs.events.append(.unreadable("the leader's snapshot at entry \(snapshot.index): \(error)"))
        }
        (appliedBytes, snapshotBytes) = (0, snapshot.data.count)
        adopted(now: now)
        outputs.events.append(.adoptedSnapshot(snapshot.index))
    }
}
