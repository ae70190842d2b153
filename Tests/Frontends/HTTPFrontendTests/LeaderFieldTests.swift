import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// The header field `Millrace-Leader`.
@Suite(.inRealTime) struct LeaderFieldTests {
    @Test(arguments: [true, false], [true, false])
    func onlyCallsWithAnIDLearnWhoLeads(isThisNode: Bool, hasQuickPath: Bool) async throws {
        var configuration = HTTPServer.Configuration(port: 0)
        configuration.leader = { KnownLeader(id: 2, isThisNode: isThisNode) }
        try await Bench.run(configuration, hasQuickPath: hasQuickPath) { (bench) async throws in
            let (body, value) = (#"{"rule":"api","key":"k"}"#, isThisNode ? "2;here" : "2")
            for path in ["acquire", "reserve", "charge", "reserve/1f/cancel", "refund"] {
                let answer = try await bench.call("POST", "/v1/" + path, body, headers: ["Idempotency-Key: " + path])
                #expect(answer.headers["millrace-leader"] == value, "\(path)")
            }
            let reserved = try await bench.call("POST", "/v1/reserve", body, headers: ["Millrace-Call: drawn"])
            #expect(reserved.headers["millrace-leader"] == value)
            #expect(try await bench.acquire(body).headers["millrace-leader"] == nil)
            // A proxy passes its visitor's fields on, and the answer's fields back.
            let check = try await bench.call("POST", "/v1/check/api", headers: ["Idempotency-Key: a"])
            #expect(check.headers["ratelimit"] != nil && check.headers["millrace-leader"] == nil)
        }
    }
}
