import Dispatch
import MillraceAccessTokens
import Synchronization

/// Does work that may take long, such as parsing a file, on a thread of its own and one job at a time.
///
/// Swift has one thread a core for all tasks. If they did this work, a few requests would keep the node from answering
/// health checks and from stopping. And the memory that a job needs is needed only once.
final class WorkQueue: Sendable {
    /// The maximum size of the unfinished jobs of one token, in bytes.
    static let maximumWaitingBytes = 16 << 20
    /// A smaller job counts as this many bytes.
    static let minimumJobBytes = 128 << 10

    private let queue = DispatchQueue(label: "millrace.work")
    /// The size of the unfinished jobs, by the name of their token.
    private let waiting = Mutex<[String?: Int]>([:])

    /// Waits for the result of `job`, whose input has `bytes`. A cancelled task stops waiting at once.
    func run<Value: Sendable>(
        for caller: Caller, bytes: Int = 0, _ job: @escaping @Sendable () -> Value
    ) async throws(Problem) -> Value {
        let (name, bytes) = (caller.token?.name, max(bytes, Self.minimumJobBytes))
        guard add(bytes, for: name) else {
            throw .unavailable(
                "too many of your requests about rules or keys are waiting at this node",
                remedy: "wait for their answers before you send more")
        }
        let (results, continuation) = AsyncStream.makeStream(of: Value.self)
        queue.async {
            let result = job()
            _ = self.add(-bytes, for: name)
            continuation.yield(result)
        }
        for await result in results { return result }
        throw .unavailable("the node is stopping", remedy: "send the request to another node")
    }

    private func add(_ bytes: Int, for name: String?) -> Bool {
        waiting.withLock { waiting in
            let sum = waiting[name, default: 0] + bytes
            guard sum <= Self.maximumWaitingBytes else { return false }
            waiting[name] = sum > 0 ? sum : nil
            return true
        }
    }
}
