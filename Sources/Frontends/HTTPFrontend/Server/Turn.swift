import MillraceLimiterCore
import NIOCore
import ServiceLifecycle

/// Waits until the turn of an admitted request comes, the client disconnects, or a stop gives the turn up.
struct Turn: Sendable {
    enum Outcome: Equatable {
        case come
        case clientGone
        case serverStopping
    }

    /// Sleeps for a number of nanoseconds. Throws if cancelled.
    var sleep: @Sendable (Int64) async throws -> Void

    static let real = Turn { ns in try await Task.sleep(nanoseconds: UInt64(ns)) }

    func wait(for decision: Decision, on path: SharedAllowances, client channel: any Channel) async -> Outcome {
        let (sleep, ns, turn) = (self.sleep, decision.dueIn, decision.turn)
        // A separate task, so that it can be cancelled. It is always awaited below.
        let sleeper = Task { try await sleep(ns) }
        InboundCloseWatcher.set(channel) { sleeper.cancel() }
        path.watch(turn, number: decision.turnNumber) { sleeper.cancel() }
        let result = await withTaskCancellationHandler {
            await withGracefulShutdownHandler {
                await sleeper.result
            } onGracefulShutdown: {
                if turn > path.endTurns() { sleeper.cancel() }
            }
        } onCancel: {
            sleeper.cancel()
        }
        InboundCloseWatcher.set(channel, nil)
        path.watch(turn, number: decision.turnNumber, wake: nil)
        if path.hasGivenUp(turn) { return .serverStopping }
        if case .success = result { return .come }
        path.abandon(turn: decision.turnNumber)
        return .clientGone
    }
}
