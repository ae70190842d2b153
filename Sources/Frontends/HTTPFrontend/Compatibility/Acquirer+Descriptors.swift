import HTTPTypes
import HummingbirdCore
import MillraceAccessTokens
import MillraceConnections
import MillraceDescriptors
import MillraceEnvoyRateLimit
import MillraceLimiterCore
import NIOCore

/// The sender of `POST /json`.
private struct DescriptorSender: DomainCaller {
    /// Nil if it may ask under all rules.
    let token: AccessToken?
    let rejections: RejectionCounter

    func authorize(domain: String) throws(CallFailure) {
        guard let token, case let scope = Scope.decide(prefix: Domain.ruleNamePrefix(of: domain)), !token.allows(scope)
        else { return }
        throw CallFailure(.permissionDenied, token.refusal(lacking: scope))
    }

    func noteUnknown(_ error: String) { rejections.note(.unknownRule, error) }
}

extension Acquirer {
    /// Answers `POST /json`: an Envoy rate limit request in the format of envoyproxy/ratelimit.
    ///
    /// `body` reads the body of the request. Its argument is the maximum length.
    func shouldRateLimit(_ body: (Int) async throws -> ByteBuffer, by caller: Caller, rejections: RejectionCounter)
        async throws -> Response
    {
        let verdict: RateLimitJSON.Verdict
        do {
            let bytes = try await body(RateLimitJSON.maximumBytes)
            let sender = DescriptorSender(token: limitedToken, rejections: rejections)
            var check = try RateLimitJSON(Array(bytes.readableBytesView), by: sender, on: path)
            while case let requests = check.proceed(on: path), !requests.isEmpty { await decide(requests, of: &check) }
            verdict = try check.verdict()
        } catch let failure as RateLimitJSON.Failure {
            verdict = try Acquirer.verdict(after: failure, for: caller)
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
                group.addTask { (request.number, await decide(all: [request])[0]) }
            }
            for await (number, answer) in group { check.take(answer, to: number) }
        }
    }

    /// Callers commonly let a request pass after an error, as Envoy does. So what a visitor can cause is a refusal.
    private static func verdict(after failure: RateLimitJSON.Failure, for caller: Caller) throws(Problem)
        -> RateLimitJSON.Verdict
    {
        switch failure {
        case .causedByVisitor: return RateLimitJSON.refusal
        case .forbidden(let domain):
            try caller.need(.decide(prefix: Domain.ruleNamePrefix(of: domain)))
            return RateLimitJSON.refusal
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
