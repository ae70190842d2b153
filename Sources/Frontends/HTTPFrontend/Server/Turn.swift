import NIOCore
import ServiceLifecycle

/// Waits until the turn of an admitted request comes, the client disconnects, or the server stops.
struct Turn: Sendable {
    enum Outcome: Equatable {
        case come
        case clientGone
        case serverStopping
    }

    /// Sleeps for a number of nanoseconds. Throws if cancelled.
    var sleep: @Sendable (Int64) async throws -> Void

    static let real = Turn { ns in try await Task.sleep(nanoseconds: UInt64(ns)) }

    /// Waits for `ns` nanoseconds, or until the client at `channel` disconnects.
    func wait(_ ns: Int64, client channel: any Channel) async -> Outcome {
        let sleep = self.sleep
        // A separate task, so that it can be cancelled. It is always awaited below.
        let sleeper = Task { try await sleep(ns) }
        InboundCloseWatcher.set(channel) { sleeper.cancel() }
        let result = await withTaskCancellationHandler {
            await withGracefulShutdownHandler {
                await sleeper.result
            } onGracefulShutdown: {
                sleeper.cancel()
            }
        } onCancel: {
            sleeper.cancel()
        }
        InboundCloseWatcher.set(channel, nil)
        if case .success = result { return .come }
        return Task.isShuttingDownGracefully ? .serverStopping : .clientGone
    }
}
