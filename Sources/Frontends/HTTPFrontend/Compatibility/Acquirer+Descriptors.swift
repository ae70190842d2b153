import EnvoyRateLimit
import HTTPTypes
import HummingbirdCore
import LimiterCore
import NIOCore

extension Acquirer {
    /// Answers `POST /json`: an Envoy rate limit request in the format of envoyproxy/ratelimit.
    func shouldRateLimit(_ body: ByteBuffer) async throws(Problem) -> Response {
        do throws(RateLimitJSON.Failure) {
            var check = try RateLimitJSON(Array(body.readableBytesView), on: path)
            await decide(check.missing, of: &check)
            await decide(check.returnIfRefused(on: path), of: &check)
            let (isAdmitted, json) = try check.finish(on: path)
            var response = AdminRoutes.ok(ByteBuffer(bytes: json), type: "application/json")
            if !isAdmitted { response.status = .tooManyRequests }
            return response
        } catch {
            throw Acquirer.problem(error)
        }
    }

    private func decide(_ requests: [PendingRequest], of check: inout RateLimitJSON) async {
        await withTaskGroup(of: (UInt64, Decision, HeldSpan?).self) { group in
            for request in requests {
                let (pending, handler) = (pending, handler)
                group.addTask {
                    let (decision, span) = await pending.decide(request, by: handler)
                    return (request.number, decision, span)
                }
            }
            for await (number, decision, span) in group { check.answer(number, decision, span) }
        }
    }

    private static func problem(_ failure: RateLimitJSON.Failure) -> Problem {
        switch failure {
        case .malformed(let detail):
            .malformed(
                detail,
                remedy: "send JSON such as {\"domain\":\"web\",\"descriptors\":[{\"entries\":[{\"key\":\"user\","
                    + "\"value\":\"42\"}]}]}")
        case .invalid(let detail):
            Problem(
                status: .unprocessableContent, name: "invalid-descriptors", title: "The request can never succeed",
                detail: detail, remedy: "the page docs/guides/ratelimit.md has an example")
        case .undecided(let detail): .unavailable(detail, remedy: "try again, or ask another node")
        }
    }
}
