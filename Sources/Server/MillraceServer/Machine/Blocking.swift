import Dispatch

/// Runs `body` on a thread that may block for a long time. Returns nil at once if the task is cancelled, so a disk or a
/// name server that hangs does not keep the node from stopping.
func blocking<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value? {
    let (results, continuation) = AsyncStream<Value>.makeStream()
    DispatchQueue(label: "millrace-blocking").async { continuation.yield(body()) }
    for await result in results { return result }
    return nil
}
