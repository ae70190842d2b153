import HTTPTypes
import Hummingbird
import MillraceClient

/// The responses to refused requests, and the header fields that say how many tokens are left.
///
/// `RateLimit` and `RateLimit-Policy` follow draft-ietf-httpapi-ratelimit-headers (lists of RFC 9651 strings with
/// parameters). The problem types are those that the HTTPAPI working group has registered (RFC 9457).
enum LimitedResponse {
    static let policy = HTTPField.Name("RateLimit-Policy")!
    static let limit = HTTPField.Name("RateLimit")!
    private static let types = "https://iana.org/assignments/http-problem-types#"

    static func addFields(of decision: MillraceClient.Decision, to headers: inout HTTPFields) {
        let wait = decision.isAllowed ? timeUntilMore(after: decision) : decision.retryAfter ?? .seconds(1)
        // Both fields are lists. Another middleware, nearer to the route, may have put its own rule into them.
        func add(_ item: String, to name: HTTPField.Name) {
            headers[name] = headers[name].map { "\($0), \(item)" } ?? item
        }
        add("\"\(decision.rule)\";q=\(decision.limit)", to: policy)
        add("\"\(decision.rule)\";r=\(decision.remaining);t=\(seconds(wait))", to: limit)
    }

    /// A time after which the bucket has one token more. The missing tokens come back evenly and the first is already
    /// on its way, so this is never too short, and at most the time of one token.
    private static func timeUntilMore(after decision: MillraceClient.Decision) -> Duration {
        let (missing, isOverflow) = decision.limit.subtractingReportingOverflow(decision.remaining)
        return decision.resetAfter / (isOverflow ? 1 : max(1, missing))
    }

    static func tooManyRequests(_ decision: MillraceClient.Decision) -> Response {
        // At least a second: 0 seconds would invite callers to retry at once.
        let after = max(1, seconds(decision.retryAfter ?? .seconds(1)))
        let reason = decision.hasNoRoom ? "has no room for new keys" : "is reached"
        var response = problem(
            .tooManyRequests, type: "quota-exceeded", title: "Too many requests",
            detail: "the limit of '\(decision.rule)' \(reason): try again in \(after) s",
            members: ",\"violated-policies\":[\"\(decision.rule)\"]" + (decision.hasNoRoom ? ",\"noRoom\":true" : ""))
        addFields(of: decision, to: &response.headers)
        response.headers[.retryAfter] = "\(after)"
        return response
    }

    static func tooManyInProgress(_ rule: String) -> Response {
        var response = problem(
            .tooManyRequests, type: "quota-exceeded", title: "Too many requests are in progress",
            detail: "all slots of '\(rule)' are taken: try again when others have finished",
            members: ",\"violated-policies\":[\"\(rule)\"]")
        response.headers[.retryAfter] = "1"
        return response
    }

    static func unavailable(_ rule: String) -> Response {
        var response = problem(
            .serviceUnavailable, type: "temporary-reduced-capacity", title: "The limiter cannot be reached",
            detail: "the limit of '\(rule)' cannot be checked now: try again", members: "")
        response.headers[.retryAfter] = "1"
        return response
    }

    /// The text needs no escapes: a rule's name has no characters that JSON escapes.
    private static func problem(
        _ status: HTTPResponse.Status, type: String, title: String, detail: String, members: String
    ) -> Response {
        let json =
            "{\"type\":\"\(types)\(type)\",\"title\":\"\(title)\",\"status\":\(status.code),\"detail\":\"\(detail)\"\(members)}"
        return Response(
            status: status, headers: [.contentType: "application/problem+json"],
            body: ResponseBody(byteBuffer: ByteBuffer(string: json)))
    }

    /// Whole seconds, rounded up.
    private static func seconds(_ duration: Duration) -> Int64 {
        let (seconds, rest) = duration.components
        return max(0, seconds + (rest > 0 ? 1 : 0))
    }
}
