import FrontendTestSupport
import MillraceLimiterCore
import NIOCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Batches that have to wait before they are parsed.
@Suite(.inRealTime) struct BatchDoorTests {
    private static func batch(_ call: String, paddedTo bytes: Int = 0) -> String {
        #"{"calls":[\#(call)\#(String(repeating: " ", count: bytes))]}"#
    }

    @Test(arguments: [
        (#"{"calls":[{"key":"rule","rule":"api"},{"rule":"slow"}]}"#, "api", true),
        (#"{"release":["a"],"calls":[{"do":"reserve","permits":[{"rule":"slow"},{"rule":"api"}]}]}"#, "slow", true),
        (#"{"calls":[{"rule":"api","do":"undo"},{"rule":"api"}]}"#, "api", false),
        (#"{"calls":[{"rule":"nobody"}"#, nil, true), (#"{"release":["a"]}"#, nil, false), ("[[[", nil, false),
    ])
    func theFirstCallChoosesTheLine(body: String, rule: String?, asksForTokens: Bool) async throws {
        try await Bench.run { bench in
            let line = BatchLine(of: ByteBuffer(string: body), in: bench.path.directory)
            #expect(bench.path.directory?.name(ofRuleWithHash: line.rule) == rule)
            #expect(line.asksForTokens == asksForTokens)
        }
    }

    @Test func aBatchThatWaitsInVainIsRefusedUnreadWhileAnotherRulesPasses() async throws {
        try await Bench.run { bench in
            func send(_ rule: String, paddedTo bytes: Int) -> Task<Answer, any Error> {
                let body = Self.batch(#"{"rule":"\#(rule)","key":"k"}"#, paddedTo: bytes)
                return Task { try await bench.call("POST", "/v1/batch", body) }
            }
            func waitUntilHeld(_ count: Int) async throws {
                while bench.handler.heldCount < count { try await Task.sleep(for: .milliseconds(5)) }
            }
            bench.handler.hold()
            let first = send("api", paddedTo: BatchDoor.window)
            try await waitUntilHeld(1)
            let second = send("api", paddedTo: 20_000)
            let quiet = send("shadow", paddedTo: 0)
            try await waitUntilHeld(2)
            // Each further batch makes the door look at its lines.
            while bench.path.overloads.byRule.isEmpty {
                _ = try await bench.call("POST", "/v1/batch", #"{"release":[]}"#)
                try await Task.sleep(for: .milliseconds(100))
            }
            let refused = try await second.value
            #expect(refused.status == 503 && refused.headers["retry-after"] == "1")
            #expect(refused.body.hasPrefix(#"{"type":"urn:millrace:problem:overloaded""#))
            #expect(bench.path.overloads.byRule == ["api": 1] && bench.handler.submitted.count == 2)
            bench.handler.release()
            #expect(try await [first.value.status, quiet.value.status] == [200, 200])
        }
    }
}
