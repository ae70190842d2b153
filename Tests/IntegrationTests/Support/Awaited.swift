import Foundation
import Synchronization

/// A result that one thread waits for, and that another thread or a task delivers.
final class Awaited<Value: Sendable>: Sendable {
    private let result = Mutex<Result<Value, any Error>?>(nil)
    private let done = DispatchSemaphore(value: 0)

    func set(_ new: Result<Value, any Error>) {
        result.withLock { $0 = new }
        done.signal()
    }

    func get() throws -> Value {
        guard done.wait(timeout: .now() + 60) == .success else { throw HarnessError("no result within a minute") }
        return try result.withLock { $0! }.get()
    }
}
