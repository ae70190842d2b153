import Synchronization

/// Tasks that wait for an answer of the event loop, each by the number of its request.
///
/// Whatever removes a waiter from the table also resumes it, so each is resumed exactly once.
final class Waiters<Answer: Sendable>: Sendable {
    private struct State {
        var nextNumber: UInt64 = 1
        var waiting: [UInt64: CheckedContinuation<Answer?, Never>] = [:]
        /// Callers that were cancelled before they began to wait.
        var cancelled: Set<UInt64> = []
        var isClosed = false
    }

    private let state = Mutex(State())

    func makeNumber() -> UInt64 {
        state.withLock { state in
            defer { state.nextNumber += 1 }
            return state.nextNumber
        }
    }

    /// Calls `submit` and waits for the answer to request `number`. Nil if the caller is cancelled or the client stops.
    func wait(for number: UInt64, submit: () -> Void) async -> Answer? {
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let isWaiting = state.withLock { state in
                    if state.cancelled.remove(number) != nil || state.isClosed { return false }
                    state.waiting[number] = continuation
                    return true
                }
                if isWaiting { submit() } else { continuation.resume(returning: nil) }
            }
        } onCancel: {
            let continuation = state.withLock { state in
                if let waiting = state.waiting.removeValue(forKey: number) { return Optional(waiting) }
                state.cancelled.insert(number)
                return nil
            }
            continuation?.resume(returning: nil)
        }
    }

    /// Forgets the cancellation of a caller that no longer waits.
    func forget(_ number: UInt64) { state.withLock { _ = $0.cancelled.remove(number) } }

    /// Gives the answer to the caller of this request; false if it no longer waits.
    func answer(_ number: UInt64, _ answer: Answer) -> Bool {
        let continuation = state.withLock { $0.waiting.removeValue(forKey: number) }
        continuation?.resume(returning: answer)
        return continuation != nil
    }

    /// Ends one wait without an answer.
    func dismiss(_ number: UInt64) { state.withLock { $0.waiting.removeValue(forKey: number) }?.resume(returning: nil) }

    /// Ends all waits. Later ones end at once.
    func close() {
        let waiting = state.withLock { state in
            state.isClosed = true
            defer { state.waiting = [:] }
            return state.waiting.values.map { $0 }
        }
        for continuation in waiting { continuation.resume(returning: nil) }
    }

    var isClosed: Bool { state.withLock { $0.isClosed } }
}
