import Logging
import MillraceLimiterCore
import Synchronization

extension MillraceClient {
    /// Many calls may get the same answer at once, and one block is enough for them.
    private static let toleranceOfPauses: Duration = .milliseconds(100)

    /// Blocks a key for all its callers, unless it is blocked for that long already. A failure is only logged, because
    /// the caller has an answer of its own to return.
    package func pause(_ rule: String, key: String, for time: Duration) async {
        do {
            let blocked: Duration = try await keyState(rule, key: key).blockedFor ?? .zero
            if blocked + MillraceClient.toleranceOfPauses < time { try await block(rule, key: key, for: time) }
        } catch {
            guard !hasWarnedOfPause.exchange(true, ordering: .relaxed) else { return }
            driver.logger.warning(
                "a service has asked for a pause, but the other processes cannot be told, and go on calling it",
                metadata: ["rule": "\(rule)", "why": "\(error)"])
            return
        }
        hasWarnedOfPause.store(false, ordering: .relaxed)
    }
}
