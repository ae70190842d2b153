import FrontendTestSupport
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Reservations whose expiry bills their progress.
@Suite(.inRealTime) struct ProgressTests {
    private static let stream: String = Till.call(80, #","ttlMs":5000"#)
    private static let pair: String =
        #"{"permits":[\#(Till.call(1, key: "calls")),\#(Till.call(80))],"onExpiry":"progress","ttlMs":5000}"#

    @Test func theExpiryBillsTheHighestNumber() async throws {
        try await Till.run { (till) async throws in
            let path: String = try await till.reserve(Self.stream)
            for used in [70, 30] {
                #expect(try await till.post(path + "/progress", #"{"used":\#(used)}"#).body == #"{"used":70}"#)
            }
            #expect(try await till.post("acquire", Till.call(0, #","details":true"#)).body.contains(#""reserved":80"#))
            till.bench.clock.advance(seconds: 10)
            let late: Answer = try await till.post(path + "/progress", #"{"used":75}"#)
            #expect(late.status == 404 && late.body.hasSuffix(#""reason":"expired","billed":[70]}"#), "\(late)")
            let look: String = try await till.post("acquire", Till.call(0, #","details":true"#)).body
            #expect(look.contains(#""used":70"#) && !look.contains("reserved"), "\(look)")
        }
    }

    @Test(arguments: [("", 0), (#","onExpiry":"all""#, 80)]) func aLateCommitBillsItsNumber(option: String, billed: Int)
        async throws
    {
        try await Till.run { (till) async throws in
            let path: String = try await till.reserve(Till.call(80, #","ttlMs":5000"# + option))
            till.bench.clock.advance(seconds: 10)
            #expect(try await till.used() == billed)
            #expect(try await till.post(path + "/commit", #"{"actual":12}"#).body == #"{"committed":12,"returned":68}"#)
            #expect(try await till.post(path + "/commit", #"{"actual":12}"#).status == 404)
            #expect(try await till.used() == 12)
        }
    }

    @Test func eachPermitHasItsNumber() async throws {
        try await Till.run { (till) async throws in
            let path: String = try await till.reserve(Self.pair)
            #expect(try await till.post(path + "/progress", #"{"used":[1,20]}"#).body == #"{"used":[1,20]}"#)
            #expect(try await till.post(path + "/progress", #"{"used":[0,30]}"#).body == #"{"used":[1,30]}"#)
            till.bench.clock.advance(seconds: 10)
            #expect(try await till.post(path + "/progress", #"{"used":1}"#).body.contains(#""billed":[1,30]"#))
        }
    }

    @Test func badInputChangesNothing() async throws {
        try await Till.run { (till) async throws in
            let pair: String = try await till.reserve(Self.pair)
            let plain: String = try await till.reserve(Till.call(5, #","onExpiry":"all","ttlMs":5000"#, key: "other"))
            for (path, body, status, text): (String, String, Int, String) in [
                (pair + "/progress", #"{"used":[1,81]}"#, 422, "progress-above-reserved"),
                (pair + "/progress", #"{"used":2}"#, 422, "progress-above-reserved"),
                (pair + "/progress", #"{"used":[1]}"#, 400, "'used' has 1 number, but the reservation has 2 permits"),
                (pair + "/progress", #"{"used":-1}"#, 400, "field 'used': must not be negative"),
                (pair + "/progress", #"{"actual":1}"#, 400, "use only 'used'"),
                (plain + "/progress", #"{"used":1}"#, 422, "no-progress"),
                ("reserve/abc/progress", #"{"used":1}"#, 404, "no-open-reservation"),
                ("reserve/x/progress", #"{"used":1}"#, 404, "no-open-reservation"),
                ("reserve", Till.call(1, #","onExpiry":"none""#), 400, "use all or progress"),
                ("acquire", Till.call(1, #","onExpiry":"progress""#), 400, "'onExpiry' is for reservations"),
                ("charge", Till.call(1, #","onExpiry":"progress""#), 400, "'onExpiry'"),
            ] {
                let answer: Answer = try await till.post(path, body)
                #expect(answer.status == status && answer.body.contains(text), "\(path) \(body): \(answer)")
            }
            till.bench.clock.advance(seconds: 10)
            #expect(try await till.post(pair + "/progress", #"{"used":1}"#).body.contains(#""billed":[0,0]"#))
            #expect(try await [till.used(), till.used("other")] == [0, 5])
        }
    }
}
