import Synchronization

/// The port on which a server listens, for callers that wait until it does.
public final class ListeningPort<Failure: Error>: Sendable {
    private typealias Waiter = CheckedContinuation<Result<Int, Failure>, Never>

    private enum State {
        case opening([Waiter])
        case resolved(Result<Int, Failure>)
    }

    private let state = Mutex(State.opening([]))

    public init() {}

    /// The port; nil if the server is not listening.
    public var current: Int? {
        state.withLock { if case .resolved(.success(let port)) = $0 { port } else { nil } }
    }

    /// Waits until the server is listening, and returns the port. Throws if it cannot listen or has stopped.
    public func wait() async throws(Failure) -> Int {
        let result = await withCheckedContinuation { waiter in
            let result: Result<Int, Failure>? = state.withLock { state in
                switch state {
                case .opening(let waiters):
                    state = .opening(waiters + [waiter])
                    return nil
                case .resolved(let result): return result
                }
            }
            if let result { waiter.resume(returning: result) }
        }
        return try result.get()
    }

    /// Reports the server's port, or why it is not listening. The first error is kept, because it explains why the
    /// server stopped.
    public func resolve(_ result: Result<Int, Failure>) {
        let waiters = state.withLock { state -> [Waiter] in
            if case .resolved(.failure) = state { return [] }
            defer { state = .resolved(result) }
            if case .opening(let waiters) = state { return waiters }
            return []
        }
        for waiter in waiters { waiter.resume(returning: result) }
    }
}
