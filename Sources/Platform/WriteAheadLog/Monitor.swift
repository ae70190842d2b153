import MillraceSystemCalls

/// A value behind a lock. Threads can wait until it changes.
///
/// The standard library's `Mutex` has no condition variable, so this uses POSIX's mutex and condition.
final class Monitor<State: ~Copyable>: @unchecked Sendable {
    // `@unchecked Sendable`: only `withLock` and `wait` touch `state`, and both hold the mutex. The pointers never
    // change, and many threads may use what they point to.
    private let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    private let condition = UnsafeMutablePointer<pthread_cond_t>.allocate(capacity: 1)
    private var state: State

    init(_ state: consuming sending State) {
        self.state = state
        let made = pthread_mutex_init(mutex, nil) == 0 && pthread_cond_init(condition, nil) == 0
        precondition(made, "the system has no room for a mutex")
    }

    deinit {
        pthread_cond_destroy(condition)
        pthread_mutex_destroy(mutex)
        condition.deallocate()
        mutex.deallocate()
    }

    /// Runs `body` with the value, and wakes nobody. Use it to read, or for a change that no thread waits for.
    func withLock<Result>(_ body: (inout State) -> Result) -> Result {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        return body(&state)
    }

    /// Runs `body` with the value. Then wakes all waiting threads, so that they look at it again.
    func change<Result>(_ body: (inout State) -> Result) -> Result {
        // Unlock first. Otherwise a thread may wake up only to wait for the lock.
        defer { pthread_cond_broadcast(condition) }
        return withLock(body)
    }

    /// Runs `body` whenever the value may have changed, until it returns something.
    func wait<Result>(_ body: (inout State) -> Result?) -> Result {
        pthread_mutex_lock(mutex)
        defer { pthread_mutex_unlock(mutex) }
        while true {
            if let result = body(&state) { return result }
            pthread_cond_wait(condition, mutex)
        }
    }
}
