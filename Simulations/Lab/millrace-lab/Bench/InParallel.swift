import Foundation
import Synchronization

/// Runs `body` on so many threads, and joins their results.
func inParallel<Value: Sendable>(_ threads: Int, _ body: @escaping @Sendable (Int) throws -> [Value]) throws
    -> [Value]
{
    let results = Results<Value>()
    for thread in 0..<threads {
        results.group.enter()
        Thread.detachNewThread {
            let result: Result<[Value], any Error> = Result { try body(thread) }
            results.all.withLock { $0.append(result) }
            results.group.leave()
        }
    }
    results.group.wait()
    return try results.all.withLock { $0 }.flatMap { try $0.get() }
}

private final class Results<Value: Sendable>: Sendable {
    let group = DispatchGroup()
    let all: Mutex<[Result<[Value], any Error>]> = Mutex([])
}
