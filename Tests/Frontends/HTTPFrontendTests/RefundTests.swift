import MillraceAccessTokens
import MillraceLimiterCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `POST /v1/refund`.
@Suite(.inRealTime) struct RefundTests {
    @Test(arguments: [false, true]) func theAnswerHasWhatWasReturned(isReplayed: Bool) async throws {
        try await Bench.run { (bench) async throws in
            bench.control.state.withLock { $0.keyAnswer = .refunded(3, isReplayed: isReplayed) }
            let answer: Answer = try await bench.call(
                "POST", "/v1/refund", #"{"rule":"api","key":"a","cost":5,"plan":"pro"}"#,
                headers: ["Idempotency-Key: r"])
            #expect(
                answer.body == #"{"returned":3}"# && (answer.headers["idempotent-replayed"] == "true") == isReplayed)
            _ = try await bench.call("POST", "/v1/refund", #"{"rule":"api","key":"a","plan":null}"#)
            var first = KeyRequest(rule: "api", key: [0x61], action: .refund(5), plan: "pro")
            first.idempotencyKey = IdempotencyKey("r")
            first.note = try CallNote(id: Array("r".utf8))
            #expect(
                bench.control.state.withLock { $0.keyRequests.map(\.request) } == [
                    first, KeyRequest(rule: "api", key: [0x61], action: .refund(1)),
                ])
        }
    }

    @Test func badInputOrAnotherRuleChangesNothing() async throws {
        let token = AccessToken(name: "t", secret: "x", scopes: [.decide, .keys(prefix: "ap")])
        let access = PortAccess(tokens: ValidTokens(try TokenList(TokenList.line(of: token))))
        try await Bench.run(.init(port: 0, access: access)) { (bench) async throws in
            for (body, status, text): (String, Int, String) in [
                (#"{"rule":"slow","key":"a"}"#, 403, "'keys:slow'"), (#"{"rule":"api"}"#, 400, "'key' is missing"),
                (#"{"key":"a"}"#, 400, "'rule' is missing"), (#"{"rule":"api","key":""}"#, 400, "0 bytes"),
                (#"{"rule":"api","key":"a","cost":0}"#, 422, "a refund must have 1 to"),
                (#"{"rule":"api","key":"a","cost":-1}"#, 400, "negative"),
                (#"{"rule":"api","key":"a","tokens":1}"#, 400, "unknown field 'tokens'"),
                (#"{"rule":"ap i","key":"a"}"#, 404, "no rule is called"),
            ] {
                let answer: Answer = try await bench.call(
                    "POST", "/v1/refund", body, headers: ["Authorization: Bearer x"])
                #expect(answer.status == status && answer.body.contains(text), "\(body): \(answer)")
            }
            #expect(bench.control.state.withLock { $0.keyRequests.isEmpty })
        }
    }
}
