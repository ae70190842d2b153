import FrontendTestSupport
import HTTPTypes
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// The problem types of draft-ietf-httpapi-ratelimit-headers.
@Suite(.inRealTime) struct ProblemTypeTests {
    @Test("A refusal is a problem of the type quota-exceeded, if the request accepts that")
    func refusals() async throws {
        try await Bench.run { bench in
            let accept = ["Accept: application/json, application/problem+json"]
            let first = try await bench.call(
                "POST", "/v1/acquire", #"{"rule":"api","key":"k","cost":4}"#, headers: accept)
            #expect(first.status == 200 && first.headers["content-type"] == "application/json")
            let refused = try await bench.call("POST", "/v1/acquire", #"{"rule":"api","key":"k"}"#, headers: accept)
            #expect(refused.status == 429)
            #expect(refused.headers["content-type"] == "application/problem+json")
            #expect(
                refused.body
                    == #"{"type":"https://iana.org/assignments/http-problem-types#quota-exceeded","#
                    + #""title":"The request is over the limit","status":429,"violated-policies":["api"],"#
                    + #""allowed":false,"limit":4,"remaining":0,"retryAfterMs":500,"resetAfterMs":2000,"#
                    + #""refusedBy":"rate"}"#)
            // The same policy as in the header fields.
            #expect(refused.headers["ratelimit-policy"]?.hasPrefix(#""api";"#) == true)
            let permits = #"{"permits":[{"rule":"api","key":"k"},{"rule":"slow","key":"k"}]}"#
            let several = try await bench.call("POST", "/v1/acquire", permits, headers: accept)
            #expect(several.body.contains(#""violated-policies":["api"]"#))
            let reserved = try await bench.call("POST", "/v1/reserve", #"{"rule":"api","key":"k"}"#, headers: accept)
            #expect(reserved.headers["content-type"] == "application/problem+json")
        }
    }

    @Test("A node that cannot decide says that its capacity is reduced")
    func reducedCapacity() async throws {
        try await Bench.run { bench in
            bench.handler.fail(.isolated)
            let answer = try await bench.acquire(AcquireTests.call)
            #expect(answer.status == 503)
            #expect(answer.body.hasPrefix(#"{"type":"https://iana.org/assignments/http-problem-types#temporary-red"#))
            #expect(answer.body.contains(#""violated-policies":[]"#))
        }
    }

    @Test(
        "Only a request that names the type gets it",
        arguments: [
            ("application/problem+json", true), ("text/html,Application/Problem+JSON ; q=0.5", true),
            ("application/problem+json;q=0.0", false), ("application/problem+json; q=0", false), ("*/*", false),
            ("application/json", false), ("application/*", false), ("", false), (",;,", false),
        ])
    func accepted(field: String, isAccepted: Bool) {
        var head = HTTPRequest(method: .post, scheme: nil, authority: nil, path: "/")
        #expect(!Problem.isAccepted(by: head))
        head.headerFields[.accept] = field
        #expect(Problem.isAccepted(by: head) == isAccepted)
    }
}
