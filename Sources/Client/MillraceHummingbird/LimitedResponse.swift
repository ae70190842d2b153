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
    private static let singleLimit = HTTPField.Name("X-RateLimit-Limit")!
    private static let singleRemaining = HTTPField.Name("X-RateLimit-Remaining")!
    private static let singleReset = HTTPField.Name("X-RateLimit-Reset")!
    private static let types = "https://iana.org/assignments/http-problem-types#"
    /// The largest integer of RFC 9651.
    private static let largestNumber: Int = 999_999_999_999_999

    static func addFields(
        of decision: MillraceClient.Decision, to headers: inout HTTPFields, status: HTTPResponse.Status
    ) {
        addLists(of: decision, to: &headers, status: status)
        // The other fields can describe only one limit: the one that has refused, or else the one with fewer tokens.
        let theirs: Int? = headers[singleRemaining].flatMap { Int($0) }
        if let theirs, status == .tooManyRequests || theirs <= decision.remaining { return }
        guard decision.limits?.allSatisfy(\.hasUnlimitedOverage) != true else { return }
        headers[singleLimit] = "\(decision.limit)"
        headers[singleRemaining] = "\(decision.remaining)"
        headers[singleReset] = "\(seconds(decision.resetAfter))"
    }

    private static func addLists(
        of decision: MillraceClient.Decision, to headers: inout HTTPFields, status: HTTPResponse.Status
    ) {
        // Both fields are lists. Another middleware, nearer to the route, may have put its own rule into them. If that
        // is this rule too, its item stays unless the request has passed and fewer tokens are left here.
        var policies = LimitItems(headers[policy])
        var states = LimitItems(headers[limit])
        defer {
            headers[policy] = policies.text
            headers[limit] = states.text
        }
        func add(_ name: String, terms: String, remaining: Int, seconds: Int64) {
            let isNearer: Bool = status != .tooManyRequests && remaining < states.remaining(of: name) ?? .max
            policies.add("\"\(name)\";\(terms)", named: name, replacing: isNearer)
            states.add(item(name, remaining: remaining, seconds: seconds), named: name, replacing: isNearer)
        }
        guard let limits: [MillraceClient.LimitState] = decision.limits else {
            let wait: Duration = decision.isAllowed ? decision.timeUntilMore : decision.retryAfter ?? .seconds(1)
            return add(
                decision.rule, terms: "q=\(decision.limit)", remaining: decision.remaining, seconds: seconds(wait))
        }
        let refusing: MillraceClient.LimitState? = refusingLimit(of: decision, among: limits)
        for state in limits where !state.hasUnlimitedOverage {
            let name: String = name(of: state, among: limits, rule: decision.rule)
            let remaining: Int = decision.isBlocked ? 0 : min(state.remaining, largestNumber)
            let retryAfter: Int64? = decision.isBlocked || state == refusing ? retryAfter(of: decision) : nil
            let terms: String = "q=\(min(state.limit, largestNumber));w=\(max(1, seconds(state.window)))"
            add(name, terms: terms, remaining: remaining, seconds: retryAfter ?? seconds(state.timeUntilMore))
        }
    }

    /// One item of `RateLimit`. Draft -12 has renamed `r` and `t` to `a` and `w`, so it has both pairs.
    private static func item(_ name: String, remaining: Int, seconds: Int64) -> String {
        "\"\(name)\";r=\(remaining);t=\(seconds);a=\(remaining);w=\(seconds)"
    }

    /// The name of a limit in the fields. No rule has a name with a slash.
    private static func name(
        of state: MillraceClient.LimitState, among limits: [MillraceClient.LimitState], rule: String
    ) -> String {
        guard limits.count > 1, state.kind == .quota else { return rule }
        return "\(rule)/\(period(of: state))"
    }

    private static func period(of quota: MillraceClient.LimitState) -> String {
        quota.calendarUnit ?? "\(max(1, seconds(quota.window)))s"
    }

    /// The limit that a refusal describes; nil if no limit has refused the request.
    private static func refusingLimit(
        of decision: MillraceClient.Decision, among limits: [MillraceClient.LimitState]
    ) -> MillraceClient.LimitState? {
        guard !decision.isAllowed, !decision.isBlocked, !decision.hasNoRoom else { return nil }
        return limits.first {
            ($0.limit, $0.remaining, $0.resetAfter) == (decision.limit, decision.remaining, decision.resetAfter)
        }
    }

    /// At least a second: 0 seconds would invite callers to retry at once.
    private static func retryAfter(of decision: MillraceClient.Decision) -> Int64? {
        decision.retryAfter.map { max(1, seconds($0)) }
    }

    static func tooManyRequests(_ decision: MillraceClient.Decision) -> Response {
        let after: Int64? = retryAfter(of: decision)
        let limits: [MillraceClient.LimitState] = decision.limits ?? []
        let violated: String? = refusingLimit(of: decision, among: limits).map {
            name(of: $0, among: limits, rule: decision.rule)
        }
        let reason: String =
            decision.isBlocked
            ? "the key is blocked under '\(decision.rule)'"
            : "the limit of '\(decision.rule)' " + (decision.hasNoRoom ? "has no room for new keys" : "is reached")
        let remedy: String =
            after.map { "try again in \($0) s" }
            ?? (decision.needsCredits ? "more credits are needed" : "the request costs more than the whole limit")
        let members: String =
            (decision.hasNoRoom ? ",\"noRoom\":true" : "") + (decision.isBlocked ? ",\"blocked\":true" : "")
            + (decision.needsCredits ? ",\"needsCredits\":true" : "") + refusedBy(of: decision)
        var response = problem(
            .tooManyRequests, type: types + "quota-exceeded", title: "Too many requests",
            detail: "\(reason): \(remedy)",
            members: ",\"violated-policies\":[\"\(violated ?? decision.rule)\"]" + members)
        addFields(of: decision, to: &response.headers, status: .tooManyRequests)
        response.headers[.retryAfter] = after.map { "\($0)" }
        return response
    }

    private static func refusedBy(of decision: MillraceClient.Decision) -> String {
        switch decision.refusedBy {
        case .rate: return #","refusedBy":"rate""#
        case .block: return #","refusedBy":"block""#
        case .quota(let quota):
            return #","refusedBy":"quota","per":"\#(period(of: quota))""#
                + (decision.isCapped ? #","capped":true"# : "")
        case nil: return ""
        }
    }

    /// The rule is nil if it is one of several.
    static func tooCostly(_ rule: String?) -> Response {
        problem(
            .tooManyRequests, type: types + "quota-exceeded", title: "Too many requests",
            detail: "the request costs more than the whole limit",
            members: rule.map { ",\"violated-policies\":[\"\($0)\"]" } ?? "")
    }

    static func invalidKey() -> Response {
        problem(
            .badRequest, type: "about:blank", title: "Bad Request", detail: "the request's key is too long", members: ""
        )
    }

    static func tooManyInProgress(_ rule: String) -> Response {
        var response = problem(
            .tooManyRequests, type: types + "quota-exceeded", title: "Too many requests are in progress",
            detail: "all slots of '\(rule)' are taken: try again when others have finished",
            members: ",\"violated-policies\":[\"\(rule)\"]")
        response.headers[.retryAfter] = "1"
        return response
    }

    static func unavailable(_ rule: String) -> Response {
        var response = problem(
            .serviceUnavailable, type: types + "temporary-reduced-capacity", title: "The limiter cannot be reached",
            detail: "the limit of '\(rule)' cannot be checked now: try again", members: "")
        response.headers[.retryAfter] = "1"
        return response
    }

    /// The text needs no escapes: a rule's name has no characters that JSON escapes.
    private static func problem(
        _ status: HTTPResponse.Status, type: String, title: String, detail: String, members: String
    ) -> Response {
        let json =
            "{\"type\":\"\(type)\",\"title\":\"\(title)\",\"status\":\(status.code),\"detail\":\"\(detail)\"\(members)}"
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
