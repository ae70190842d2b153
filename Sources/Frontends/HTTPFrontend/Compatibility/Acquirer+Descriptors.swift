import HTTPTypes
import HummingbirdCore
import MillraceEnvoyRateLimit
import MillraceLimiterCore
import NIOCore

extension Acquirer {
    /// Answers `POST /json`: an Envoy rate limit request in the format of envoyproxy/ratelimit.
    ///
    /// `body` reads the body of the request. Its argument is the maximum length.
    func shouldRateLimit(_ body: (Int) async throws -> ByteBuffer) async throws -> Response {
        let verdict: RateLimitJSON.Verdict
        do {
            let bytes = try await body(RateLimitJSON.maximumBytes)
            var check = try RateLimitJSON(Array(bytes.readableBytesView), on: path)
            while case let requests = check.proceed(on: path), !requests.isEmpty { await decide(requests, of: &check) }
            verdict = try check.verdict()
        } catch let failure as RateLimitJSON.Failure {
            verdict = try Acquirer.verdict(after: failure)
        } catch is NIOTooManyBytesError, is Problem {
            // The body is too long, or the node has no memory for it.
            verdict = RateLimitJSON.refusal
        }
        var response = AdminRoutes.ok(ByteBuffer(bytes: verdict.json), type: "application/json")
        if !verdict.isAdmitted { response.status = .tooManyRequests }
        return response
    }

    private func decide(_ requests: [PendingRequest], of check: inout RateLimitJSON) async {
        await withTaskGroup(of: (UInt64, Call.Answer).self) { group in
            for request in requests {
                let (pending, handler) = (pending, handler)
                group.addTask { (request.number, await pending.decide(request, by: handler)) }
            }
            for await (number, answer) in group { check.take(answer, to: number) }
        }
    }

    /// Callers commonly let a request pass after an error, as Envoy does. So what a visitor can cause is a refusal.
    private static func verdict(after failure: RateLimitJSON.Failure) throws(Problem) -> RateLimitJSON.Verdict {
        switch failure {
        case .causedByVisitor: return RateLimitJSON.refusal
        case .malformed(let detail):
            throw .malformed(
                detail,
                remedy: "send JSON such as {\"domain\":\"web\",\"descriptors\":[{\"entries\":[{\"key\":\"user\","
                    + "\"value\":\"42\"}]}]}")
        case .invalid(let detail):
            throw Problem(
                status: .badRequest, name: "invalid-descriptors", title: "The request can never succeed",
                detail: detail, remedy: "the page docs/guides/ratelimit.md has an example")
        case .undecided(let detail): throw .unavailable(detail, remedy: "try again, or ask another node")
        }
    }
}
