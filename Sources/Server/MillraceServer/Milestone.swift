import Synchronization

/// An event that happens once. Tasks can wait for it.
final class Milestone: Sendable {
    private struct State {
        /// True once it is reached, and false if it never will be.
        var outcome: Bool?
        var nextWaiter = 0
        var waiters: [Int: CheckedContinuation<Bool, Never>] = [:]
    }

    private let state = Mutex(State())

    var isReached: Bool { state.withLock { $0.outcome == true } }

    /// Resumes all waiting tasks. Further calls do nothing.
    func reach() { end(true) }

    /// Says that it will never be reached. Tasks that wait resume with false.
    func abandon() { end(false) }

    private func end(_ outcome: Bool) {
        let waiters = state.withLock { state in
            // A milestone cannot be undone once it is reached.
            if state.outcome != true { state.outcome = outcome }
            defer { state.waiters = [:] }
            return state.waiters.values
        }
        for waiter in waiters { waiter.resume(returning: outcome) }
    }

    /// Waits until it is reached; false if it is abandoned or the task is cancelled first.
    func wait() async -> Bool {
        let number = state.withLock { state in
            state.nextWaiter += 1
            return state.nextWaiter
        }
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let answer: Bool? = state.withLock { state in
                    if let outcome = state.outcome { return outcome }
                    // The task is already cancelled. Either the handler has run, or it will find the waiter.
                    if Task.isCancelled { return false }
                    state.waiters[number] = continuation
                    return nil
                }
                if let answer { continuation.resume(returning: answer) }
            }
        } onCancel: {
            state.withLock { $0.waiters.removeValue(forKey: number) }?.resume(returning: false)
        }
    }

    /// Waits until it is reached, for at most this long.
    func wait(atMost timeout: Duration) async {
        await withTaskGroup { group in
            group.addTask { _ = await self.wait() }
            group.addTask { try? await Task.sleep(for: timeout) }
            await group.next()
            group.cancelAll()
        }
    }
}
