import HTTPTypes
import HummingbirdCore
import LimiterCore

extension Response {
    /// The same response, which says so if an earlier call with its idempotency key has done the work.
    func marked(replayed isReplayed: Bool) -> Response {
        var response: Response = self
        if isReplayed { response.headers[IdempotencyKey.replayedName] = "true" }
        return response
    }
}
