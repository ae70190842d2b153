import HTTPTypes
import HummingbirdCore
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// An error response that says what is wrong and what to do (RFC 9457, "Problem Details for HTTP APIs").
struct Problem: Error, Equatable {
    var status: HTTPResponse.Status
    /// The last part of the problem's type, which is a URI.
    var name: String
    var title: String
    var detail: String
    /// What the caller or the operator should do.
    var remedy: String
    /// Further members with their values in JSON.
    var members: [(name: String, json: String)] = []
    var headers: [HTTPField] = []

    /// The prefix of the types that Millrace defines.
    static let base = "urn:millrace:problem:"
    /// The prefix of the types in the IANA registry.
    static let registered = "https://iana.org/assignments/http-problem-types#"

    static func == (a: Problem, b: Problem) -> Bool { a.status == b.status && a.name == b.name && a.detail == b.detail }

    var response: Response {
        var fields = HTTPFields()
        fields.append(HTTPField(name: .contentType, value: Problem.contentType))
        for field in headers { fields.append(field) }
        return Response(status: status, headers: fields, body: ResponseBody(byteBuffer: body))
    }

    /// The same response as text.
    func text(form: ResponseText.Form, date: String) -> ByteBuffer {
        var text = ResponseText(status)
        text.add(.contentType) { $0 += Problem.contentType }
        for field in headers { text.add(field.name) { $0 += field.value } }
        return text.end(TextBytes(body), form: form, date: date)
    }

    /// The complete response as text, for connections that are refused and closed.
    var finalAnswer: String {
        let body = String(buffer: body)
        let fields = headers.map { "\($0.name): \($0.value)\r\n" }.joined()
        return "HTTP/1.1 \(status.code) \(status.reasonPhrase)\r\nContent-Type: \(Problem.contentType)\r\n\(fields)"
            + "Content-Length: \(body.utf8.count)\r\nConnection: close\r\n\r\n\(body)"
    }

    static let contentType = "application/problem+json"

    /// Whether a request explicitly accepts this type. A wildcard does not count.
    static func isAccepted(by head: HTTPRequest) -> Bool {
        head.headerFields[.accept].map { isAccepted(by: $0) } ?? false
    }

    /// The same for the value of the field `Accept`.
    static func isAccepted(by accepted: String) -> Bool {
        accepted.lowercased().utf8.filter { $0 != UInt8(ascii: " ") && $0 != UInt8(ascii: "\t") }
            .split(separator: UInt8(ascii: ",")).contains { range in
                let parts: [ArraySlice<UInt8>] = range.split(separator: UInt8(ascii: ";"))
                // A quality of 0 means "not acceptable".
                return parts.first?.elementsEqual(contentType.utf8) == true
                    && !parts.contains { $0.starts(with: "q=0".utf8) && $0.dropFirst(3).allSatisfy("0.".utf8.contains) }
            }
    }

    var body: ByteBuffer {
        let type = name == "temporary-reduced-capacity" ? Problem.registered + name : Problem.base + name
        var json = JSONText()
        json.object { json in
            json.field("type", type)
            json.field("title", title)
            json.field("status", Int64(status.code))
            json.field("detail", detail)
            json.field("remedy", remedy)
            for member in members { json.field(member.name, raw: member.json) }
        }
        return json.buffer
    }

    // MARK: Common problems

    static func malformed(_ detail: String, remedy: String) -> Problem {
        Problem(
            status: .badRequest, name: "malformed-request", title: "The request cannot be read", detail: detail,
            remedy: remedy)
    }

    static func tooLarge(_ what: String, maximum: Int) -> Problem {
        Problem(
            status: .contentTooLarge, name: "too-large", title: "The request is too large",
            detail: "\(what) may have at most \(maximum) bytes", remedy: "send less at a time")
    }

    /// A response with status 503: the request is valid, and may be sent again after `seconds`.
    static func unavailable(_ detail: String, remedy: String, retryAfter seconds: Int64 = 1) -> Problem {
        Problem(
            status: .serviceUnavailable, name: "temporary-reduced-capacity", title: "The node cannot do this now",
            detail: detail, remedy: remedy, members: [("violated-policies", "[]")],
            headers: [HTTPField(name: .retryAfter, value: String(seconds))])
    }

    /// A response with status 503 for a call that a flood has kept out.
    static func overloaded(_ shortage: Shortage = .time) -> Problem {
        Problem(
            status: .serviceUnavailable, name: "overloaded", title: "The node is overloaded", detail: shortage.detail,
            remedy: shortage.remedy, headers: [HTTPField(name: .retryAfter, value: "1")])
    }

    /// A response with status 503 that a quick repeat would get again.
    static func full(_ shortage: Shortage, name: String, title: String) -> Problem {
        Problem(
            status: .serviceUnavailable, name: name, title: title, detail: shortage.detail, remedy: shortage.remedy,
            headers: [HTTPField(name: .retryAfter, value: "60")])
    }

    /// `raise` names the limit that is too low.
    static func neverPasses(_ detail: String, raise: String, isQuota: Bool = false) -> Problem {
        Problem(
            status: .unprocessableContent, name: isQuota ? "cost-above-quota" : "cost-above-burst",
            title: "The request can never pass",
            detail: detail, remedy: "ask for less at a time, or raise \(raise)")
    }

    static func onlySlots(_ rule: String, status: HTTPResponse.Status = .badRequest) -> Problem {
        Problem(
            status: status, name: "only-slots", title: "The rule limits no tokens",
            detail: "rule '\(rule)' has only 'concurrency', which limits slots",
            remedy: "take a slot with POST /v1/slots, or give the rule a rate or a quota")
    }

    static let reusedKey = Problem(
        status: .unprocessableContent, name: "idempotency-key-reused",
        title: "The idempotency key belongs to another call",
        detail: "a different call or cost has succeeded with this 'Idempotency-Key', or this 'Millrace-Attempt' was "
            + "undone; nothing was counted now",
        remedy: "repeat a call unchanged, and give each new call a new id")

    static let labelsWithoutKey: Problem = .malformed(
        "labels need an 'Idempotency-Key'", remedy: "send one, such as a UUID, or omit 'labels'")

    /// The problem of a request that the log has not answered, and that is safe to repeat.
    static func unconfirmed(_ request: String, cause: Decision.Cause?) -> Problem {
        if let cause, cause != .timeout, cause != .isolated { return Acquirer.problem(cause) }
        return .unavailable("the cluster has not confirmed \(request)", remedy: "send it again, to any node")
    }

    static func forbidden(_ move: ForbiddenMove) -> Problem {
        Problem(
            status: .badRequest, name: "counted-by-owners", title: "The rule does not take such a call",
            detail: move.detail, remedy: move.remedy)
    }

    static func unknownPlan(_ name: String, of rule: Rule?) -> Problem {
        let plans: String = (rule?.plans ?? []).map(\.name).joined(separator: ", ")
        return Problem(
            status: .unprocessableContent, name: "unknown-plan", title: "There is no such plan",
            detail: "the rule '\(rule?.name ?? "")' has no plan '\(name.prefix(80))'",
            remedy: plans.isEmpty ? "omit 'plan', or add plans to the rule" : "omit 'plan', or use one of: \(plans)")
    }

    static func unknownRule(_ name: String, near: [String], status: HTTPResponse.Status = .notFound) -> Problem {
        let hint = near.isEmpty ? "" : "; did you mean \(near.map { "'\($0)'" }.joined(separator: " or "))?"
        return Problem(
            status: status, name: "unknown-rule", title: "There is no such rule",
            detail: "no rule is called '\(String(name.prefix(80)))'\(hint)",
            remedy: "GET /v1/rules lists the rules; PUT /v1/rules/{name} adds one",
            members: [("near", "[\(near.map { RuleFile.quoted($0) }.joined(separator: ","))]")])
    }
}
