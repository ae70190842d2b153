import FrontendTestSupport
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Reservations whose callers put off the expiry.
@Suite(.inRealTime) struct RenewalTests {
    @Test func aStreamHoldsItsTokensUntilAMinuteAfterItsLastRenewal() async throws {
        try await Till.run { (till) async throws in
            let path: String = try await till.reserve(Till.call(100))
            try await till.post(path + "/progress", #"{"used":7}"#)
            till.bench.clock.advance(seconds: 40)
            let renewed: Answer = try await till.post(path + "/renew")
            #expect(renewed.body.wholeMatch(of: #/\{"ttlMs":(59\d{3}|60000)\}/#) != nil, "\(renewed)")
            till.bench.clock.advance(seconds: 40)
            #expect(try await till.post("acquire", Till.call(90)).status == 429)
            till.bench.clock.advance(seconds: 40)
            let late: Answer = try await till.post(path + "/renew")
            #expect(late.status == 404 && late.body.hasSuffix(#""reason":"expired","billed":[7]}"#), "\(late)")
            #expect(try await till.used() == 7)
        }
    }

    @Test func aBatchRenewsToo() async throws {
        try await Till.run { (till) async throws in
            let id: Substring = try await till.reserve(Till.call(80, #","ttlMs":5000"#)).dropFirst("reserve/".count)
            let calls: String = #"{"do":"renew","id":"\#(id)"},{"do":"renew","id":"abc"},{"do":"renew"}"#
            let body: String = try await till.post("batch", #"{"calls":[\#(calls)]}"#).body
            #expect(["ttlMs", "no-open-reservation", "needs 'id'"].allSatisfy { body.contains($0) }, "\(body)")
            till.bench.clock.advance(seconds: 10)
            #expect(try await till.used() == 80)
        }
    }

    @Test(arguments: ["abc", "x", "0"]) func anUnknownReservationIsNotFound(id: String) async throws {
        try await Till.run { (till) async throws in
            let answer: Answer = try await till.post("reserve/\(id)/renew")
            #expect(answer.status == 404 && answer.body.contains("no-open-reservation"), "\(answer)")
        }
    }
}
