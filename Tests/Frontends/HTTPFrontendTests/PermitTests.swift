import FrontendTestSupport
import HTTPTypes
import MillraceLimiterCore
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Requests for several permits, and reservations. The rules are those of ``Bench``.
@Suite(.inRealTime) struct PermitTests {
    private func permits(_ list: [(String, Int)]) -> String {
        let each = list.map { #"{"rule":"api","key":"\#($0.0)","cost":\#($0.1)}"# }
        return #"{"permits":["# + each.joined(separator: ",") + "]}"
    }

    @Test func allPermitsPass() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let answer = try await bench.acquire(permits([("a", 1), ("b", 3), ("c", 2)]))
            #expect(answer.status == 200)
            // The answer is that of the bucket with the fewest tokens.
            #expect(
                answer.body
                    == #"{"allowed":true,"limit":4,"remaining":1,"retryAfterMs":0,"resetAfterMs":1500,"rule":"api"}"#)
        }
    }

    @Test func ifOnePermitIsRefusedTheOthersKeepTheirTokens() async throws {
        try await Bench.run { (bench: Bench) async throws in
            #expect(try await bench.acquire(#"{"rule":"api","key":"b","cost":4}"#).status == 200)
            let refused = try await bench.acquire(permits([("a", 3), ("b", 1), ("c", 1)]))
            #expect(refused.status == 429)
            #expect(refused.headers["retry-after"] == "1")
            #expect(refused.body.contains(#""retryAfterMs":500"#))
            // The tokens of `a` are back before the caller can ask again.
            #expect(try await bench.acquire(#"{"rule":"api","key":"a","cost":3}"#).status == 200)
            // They were only taken once.
            #expect(try await bench.acquire(#"{"rule":"api","key":"a","cost":1}"#).status == 200)
            #expect(try await bench.acquire(#"{"rule":"api","key":"a","cost":1}"#).status == 429)
        }
    }

    @Test func theSameKeyTwice() async throws {
        try await Bench.run { (bench: Bench) async throws in
            #expect(try await bench.acquire(permits([("a", 2), ("a", 2)])).status == 200)
            let never = try await bench.acquire(permits([("b", 3), ("b", 3)]))
            #expect(never.status == 422 && never.body.contains("above the burst of 4 tokens"), "\(never)")
            #expect(try await bench.acquire(permits([("b", 4)])).status == 200)
        }
    }

    @Test func aPermitAboveTheBurstTakesNoTokens() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let answer = try await bench.acquire(permits([("a", 1), ("b", 5)]))
            #expect(answer.status == 422)
            #expect(bench.handler.submitted.isEmpty)
            #expect(try await bench.acquire(#"{"permits":[{"rule":"nope","key":"k"}]}"#).status == 404)
        }
    }

    @Test func permitsUpToTheLimit() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let keys = (0..<17).map { ("k\($0)", 1) }
            #expect(try await bench.acquire(permits(Array(keys.prefix(16)))).status == 200)
            let answer = try await bench.acquire(permits(keys))
            #expect(answer.status == 400)
            #expect(answer.body.contains("more than 16 permits"))
        }
    }

    @Test func permitsWithoutADecisionGet503() async throws {
        try await Bench.run { (bench: Bench) async throws in
            bench.handler.fail(.isolated)
            #expect(try await bench.acquire(permits([("a", 1)])).status == 503)
        }
    }

    // MARK: Reservations

    private func reserve(_ bench: Bench, _ cost: Int, ttl: Int? = nil) async throws -> (Answer, id: String) {
        let ttl = ttl.map { #","ttlMs":\#($0)"# } ?? ""
        let answer = try await bench.call("POST", "/v1/reserve", #"{"rule":"api","key":"k","cost":\#(cost)\#(ttl)}"#)
        let id = answer.body.split(separator: #""id":""#).dropFirst().first?.prefix { $0 != "\"" } ?? ""
        return (answer, String(id))
    }

    @Test func unusedTokensAreReturned() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let (answer, id) = try await reserve(bench, 4)
            #expect(answer.status == 200)
            #expect(!id.isEmpty)
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":1}"#).status == 429)
            let commit = try await bench.call("POST", "/v1/reserve/\(id)/commit", #"{"actual":1}"#)
            #expect(commit.body == #"{"committed":1,"returned":3}"#)
            for _ in 0..<3 { #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":1}"#).status == 200) }
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":1}"#).status == 429)
            // It cannot be committed twice.
            #expect(try await bench.call("POST", "/v1/reserve/\(id)/commit", #"{"actual":1}"#).status == 404)
            #expect(try await bench.call("POST", "/v1/reserve/\(id)/cancel").status == 404)
        }
    }

    @Test func aCancelledReservationReturnsAllTokens() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let (_, id) = try await reserve(bench, 4)
            #expect(try await bench.call("POST", "/v1/reserve/\(id)/cancel").body == #"{"committed":0,"returned":4}"#)
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":4}"#).status == 200)
        }
    }

    @Test func anExpiredReservationReturnsItsTokens() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let hourly = try Rule(name: "api", limit: Limit(tokens: 1, per: 3_600_000_000_000, burst: 4))
            _ = try await bench.control.apply([hourly], by: "test")
            _ = try await reserve(bench, 4, ttl: 5_000)
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":3}"#).status == 429)
            bench.clock.advance(seconds: 10)
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","cost":3}"#).status == 200)
        }
    }

    @Test func aCommitSaysThatAFinalBillKeepsItsTokens() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let rule = try Rule(name: "api", limit: Limit(tokens: 100, per: 1_000_000_000, burst: 100))
                .with(quotas: [Quota(tokens: 100, per: .aligned(10_000_000_000))])
            _ = try await bench.control.apply([rule], by: "test")
            let (_, id) = try await reserve(bench, 50, ttl: 60_000)
            bench.clock.advance(seconds: 16.5)
            let commit = try await bench.call("POST", "/v1/reserve/\(id)/commit", #"{"actual":10}"#)
            #expect(commit.body == #"{"committed":10,"returned":0,"afterFinalBill":true}"#)
        }
    }

    /// A turn of three tokens comes after 300 seconds, behind a reservation that was cancelled.
    @Test(arguments: [false, true])
    func theNextTokenComesAfterAllTurns(hasQuota: Bool) async throws {
        try await Bench.run { (bench: Bench) async throws in
            let limit = try Limit(tokens: 1, per: 100_000_000_000, burst: 5)
            let rule = try Rule(name: "api", limit: limit, onLimit: .delay(3_600_000_000_000))
                .with(quotas: hasQuota ? [Quota(tokens: 100, per: .calendar(.month))] : [])
            _ = try await bench.control.apply([rule], by: "test")
            let (_, id) = try await reserve(bench, 5)
            _ = try await bench.acquire(#"{"rule":"api","key":"k","cost":3}"#)
            _ = try await bench.call("POST", "/v1/reserve/\(id)/cancel")
            let answer = try await bench.acquire(#"{"rule":"api","key":"k","cost":0}"#)
            #expect(answer.headers["ratelimit"]?.hasPrefix(#""api";r=0;t=400;a=0;w=400"#) == true, "\(answer)")
        }
    }

    @Test func aCommitThatFailsCanBeRepeated() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let (_, id) = try await reserve(bench, 2)
            bench.handler.fail(.overloaded)
            #expect(try await bench.call("POST", "/v1/reserve/\(id)/cancel").status == 503)
            #expect(try await reserve(bench, 1).0.body.contains("too many reservations"))
            bench.handler.fail(nil)
            #expect(try await bench.call("POST", "/v1/reserve/\(id)/cancel").body == #"{"committed":0,"returned":2}"#)
        }
    }

    @Test func committingMoreThanReservedIsAnError() async throws {
        try await Bench.run { (bench: Bench) async throws in
            let (_, id) = try await reserve(bench, 2)
            let answer = try await bench.call("POST", "/v1/reserve/\(id)/commit", #"{"actual":3}"#)
            #expect(answer.status == 422)
            #expect(answer.body.contains("all 2 count as used"))
        }
    }

    @Test func invalidReservationsAreRefused() async throws {
        try await Bench.run { (bench: Bench) async throws in
            for body in [
                #"{"rule":"api","key":"k","cost":0}"#, #"{"rule":"api","key":"k","ttlMs":0}"#,
                #"{"rule":"api","key":"k","ttlMs":3600001}"#, #"{"rule":"api","key":"k","waitMs":1}"#,
                #"{"permits":[{"rule":"api","key":"k"},{"rule":"api","key":"l","cost":0}]}"#,
            ] { #expect(try await bench.call("POST", "/v1/reserve", body).status == 400, "\(body)") }
            #expect(try await bench.acquire(#"{"rule":"api","key":"k","ttlMs":5}"#).status == 400)
            #expect(try await bench.call("POST", "/v1/reserve/xyz/commit", #"{"actual":1}"#).status == 404)
            #expect(try await bench.call("POST", "/v1/reserve/1/commit", #"{"actual":-1}"#).status == 400)
            #expect(try await bench.call("POST", "/v1/reserve/1/commit", #"{"used":1}"#).status == 400)
            #expect(try await bench.call("POST", "/v1/reserve/1/burn").status == 404)
            #expect(try await bench.call("GET", "/v1/reserve").status == 405)
            #expect(try await reserve(bench, 5).0.status == 422)
        }
    }

    // MARK: Trials

    /// Tries a rule beside `api`, and returns the costs that it is asked for while `body` runs.
    private func tried(_ body: (Bench) async throws -> Void) async throws -> [Int64] {
        final class Costs: Sendable { let all = Mutex<[Int64]>([]) }
        let costs = Costs()
        try await Bench.run { (bench: Bench) async throws in
            let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 4)
            try bench.handler.put([
                Rule(name: "next", limit: limit).trying(beside: "api"), Rule(name: "other", limit: limit),
            ])
            bench.path.trials.ask { request in costs.all.withLock { $0.append(request.cost) } }
            try await body(bench)
        }
        return costs.all.withLock { $0 }
    }

    @Test(arguments: [([], 1), (["api"], 1), (["other"], 0), (["api", "other"], 0)] as [([String], Int)])
    func aTrialCountsPermitsUnlessAnotherRuleRefuses(empty: [String], count: Int) async throws {
        let costs: [Int64] = try await tried { bench in
            for rule in empty { _ = try await bench.acquire(#"{"rule":"\#(rule)","key":"k","cost":4}"#) }
            _ = try await bench.acquire(#"{"permits":[{"rule":"api","key":"k"},{"rule":"other","key":"k"}]}"#)
        }
        #expect(costs.count { $0 == 1 } == count)
    }

    @Test func aTrialCountsReservedTokensWhenTheyAreUsedOrRefused() async throws {
        let costs: [Int64] = try await tried { bench in
            for actual in [0, 3] {
                let (_, id) = try await reserve(bench, 4)
                _ = try await bench.call("POST", "/v1/reserve/\(id)/commit", #"{"actual":\#(actual)}"#)
            }
            _ = try await reserve(bench, 2)
        }
        #expect(costs == [3, 2])
    }
}
