@testable import MillraceClusterState

extension ReplicatedState {
    /// A state that has the newest format before its first entry.
    static func newest() -> ReplicatedState {
        var state = ReplicatedState()
        _ = state.apply(.upgrade(to: .newest), at: 1)
        state.applied = 0
        return state
    }
}
