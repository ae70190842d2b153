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

extension CallHead {
    /// Whether a call that has this problem may repeat one that an earlier version of its rule has let pass.
    func mayRepeat(despite problem: Problem) throws(Problem) -> Bool {
        guard problem.status == .unprocessableContent, let id = try invocation(isUndoable: false) else { return false }
        // A client that has drawn the id undoes its earlier attempts.
        return id.origin != .automatic
    }
}

extension Acquirer {
    /// Answers a call. If its rule rejects its plan or cost, it may still repeat one that an earlier version let pass.
    func answer(_ head: some CallHead, by respond: (Acquirer) async throws -> Response) async throws -> Response {
        do {
            return try await respond(self)
        } catch let problem as Problem {
            guard try head.mayRepeat(despite: problem) else { throw problem }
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
