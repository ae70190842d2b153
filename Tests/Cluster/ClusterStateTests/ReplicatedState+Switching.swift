@testable import MillraceClusterState

extension ReplicatedState {
    /// Switches to the newest format without using up an index, and takes a snapshot. Earlier formats have none.
    mutating func snapshotAfterSwitch() -> [UInt8] {
        let last = applied
        _ = apply(.upgrade(to: .newest), at: last + 1)
        applied = last
        return snapshot()
    }
}
