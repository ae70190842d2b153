import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore

extension Response {
    /// The same response, which says so if an earlier call with its idempotency key has done the work.
    func marked(replayed isReplayed: Bool) -> Response {
        var response: Response = self
        if isReplayed { response.headers[.replayed] = "true" }
        return response
    }
}

extension Acquirer {
    /// Answers a call. If its rule rejects its plan or cost, it may still repeat one that an earlier version let pass.
    func answer(_ head: some CallHead, by respond: (Acquirer) async throws -> Response) async throws -> Response {
        do {
            return try await respond(self)
        } catch let problem as Problem where problem.status == .unprocessableContent {
            // A client that has drawn the id undoes its earlier attempts.
            guard let id = try head.invocation(isUndoable: false), id.origin != .automatic else { throw problem }
            var recalling: Acquirer = self
            recalling.findsOnlyRepeats = true
            do {
                let response: Response = try await respond(recalling)
                if response.headers.contains(.replayed) { return response }
            } catch let later as Problem where later.status.kind == .clientError {
                // The first thing that is wrong with a request is its answer.
            }
            throw problem
        }
    }
}
