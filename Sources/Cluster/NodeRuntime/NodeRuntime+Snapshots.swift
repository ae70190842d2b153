import MillraceAccounts
public import MillraceClusterState
import MillraceLimiterCore
package import Raft

// Copies of the state: how this node makes snapshots and digests of them, and how it takes the leader's snapshot.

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
    /// By how many bytes the log may be longer for the bounds of fast limits: up to four times their size in a
    /// snapshot. They expire within seconds, so frequent snapshots would mostly write them in vain.
    private var roomForShortLived: Int {
        let bounds: Int = RangeID.all.reduce(0) { $0 + state[$1].bounds.shortLivedCount }
        return min(96 * bounds, 3 * configuration.compactAfterBytes)
    }

    /// The time since the cluster's first call, in nanoseconds.
    private var age: Int64 { state.accounts.clock.time - state.accounts.clock.birth }

    /// Renews the data folder once this entry is applied, unless the newest snapshot has it.
    package mutating func renewFolder(at index: LogIndex) { images.renewals.want(at: index) }

    /// Notes that the state has come from this snapshot.
    mutating func restartImages(from snapshot: Snapshot) {
        images.restart(fromSnapshotOf: snapshot.data.count)
        images.renewals.noteSnapshot(at: snapshot.index, age: age)
    }

    /// Hands the driver the next copy of the state to encode, if one is due.
    mutating func encodeIfDue() {
        guard !state.awaitsSwitch, images.encoding == nil else { return }
        if let image = images.beginComparison() {
            outputs.image = image
            return
        }
        // The next process needs the last releases as entries: see ``Handover``.
        let isDue: Bool =
            !isDraining
            && images.isSnapshotDue(
                after: state.applied - min(state.applied, raft.snapshotIndex), room: roomForShortLived)
        let isRenewal: Bool = !isDraining && images.renewals.isDue(at: state.applied, age: age)
        guard isDue || isRenewal || raft.needsSnapshot else { return }
        images.beginSnapshot(isRenewal: isRenewal)
        images.renewals.noteSnapshot(at: state.applied, age: age)
        outputs.image = state.image()
    }

    /// Compacts the log, or reports the state's digest.
    public mutating func encoded(_ image: EncodedImage) {
        let purpose: StateImages.Purpose? = images.endEncoding()
        guard purpose == .snapshot || purpose == .renewal else {
            return outputs.events.append(.digested(StateDigest(entry: image.index, checksum: image.checksum)))
        }
        // Expected: a newer snapshot may have come from the leader.
        guard let snapshot = raft.compact(through: image.index, state: image.bytes, checksum: image.checksum) else {
            return
        }
        (outputs.snapshot, images.snapshotBytes) = (snapshot, image.bytes.count)
        outputs.renewsFolder = purpose == .renewal
        outputs.events.append(.compacted(snapshot.index, bytes: snapshot.data.count))
    }

    mutating func adopt(_ snapshot: Snapshot, now: ClockTime) {
        do { state = try ReplicatedState(snapshot: snapshot.data, upTo: snapshot.index) } catch {
            return outputs.events.append(.unreadable("the leader's snapshot at entry \(snapshot.index): \(error)"))
        }
        restartImages(from: snapshot)
        adopted(now: now)
        outputs.events.append(.adoptedSnapshot(snapshot.index))
    }
}
