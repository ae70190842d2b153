import Synchronization

/// Counts the operator's requests to reload files, and wakes those who wait for the next one.
final class ReloadRequests: Sendable {
    private let state: Mutex<(count: Int, next: Milestone)> = Mutex((0, Milestone()))

    func add() {
        let reached: Milestone = state.withLock { state in
            defer { state = (state.count + 1, Milestone()) }
            return state.next
        }
        reached.reach()
    }

    /// Waits until there have been more than `seen` requests, for at most this long. Returns their number.
    func wait(forMoreThan seen: Int, atMost timeout: Duration) async -> Int {
        let (count, next): (Int, Milestone) = state.withLock { $0 }
        if count == seen { await next.wait(atMost: timeout) }
        return state.withLock { $0.count }
    }
}
