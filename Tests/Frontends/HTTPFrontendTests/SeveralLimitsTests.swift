import Foundation
import FrontendTestSupport
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Reservations and charges with a list of permits. `user` has `100/month`, `team` has `50/month`, and `hourly` has a
/// rate of one token an hour with a burst of 10. `roomy` has that rate with a burst of 100.
@Suite(.inRealTime) struct SeveralLimitsTests {
    private func run(_ body: (Bench) async throws -> Void) async throws {
        let rules: [Rule] = [
            try Rule(name: "user", limit: .unlimited).with(quotas: [Quota(tokens: 100, per: .calendar(.month))]),
            try Rule(name: "team", limit: .unlimited).with(quotas: [Quota(tokens: 50, per: .calendar(.month))]),
            try Rule(name: "hourly", limit: Limit(tokens: 1, per: 3_600_000_000_000, burst: 10)),
            try Rule(name: "roomy", limit: Limit(tokens: 1, per: 3_600_000_000_000, burst: 100)),
        ]
        try await Bench.run { (bench) async throws in
            _ = try await bench.control.apply(rules, by: "test")
            try await body(bench)
        }
    }

    private func list(_ costs: KeyValuePairs<String, Int>, _ more: String = "") -> String {
        let each: [String] = costs.map { #"{"rule":"\#($0.key)","key":"k","cost":\#($0.value)}"# }
        return #"{"permits":["# + each.joined(separator: ",") + "]\(more)}"
    }

    private func post(_ bench: Bench, _ path: String, _ body: String = "", id: String? = nil) async throws -> Answer {
        try await bench.call("POST", "/v1/" + path, body, headers: id.map { ["Idempotency-Key: " + $0] } ?? [])
    }

    /// Returns the path of the new reservation.
    private func reserve(_ bench: Bench, _ costs: KeyValuePairs<String, Int>, _ more: String = "", id: String? = nil)
        async throws -> String
    {
        let answer: Answer = try await post(bench, "reserve", list(costs, more), id: id)
        return "reserve/" + (try #require(answer.body.firstMatch(of: #/"id":"(\w+)"/#), "\(answer)")).1
    }

    /// What the key has left under each rule.
    private func remaining(_ bench: Bench, under rules: [String] = ["user", "team", "hourly"]) async throws -> [Int] {
        var left: [Int] = []
        for rule in rules {
            let look: Answer = try await bench.acquire(#"{"rule":"\#(rule)","key":"k","cost":0}"#)
            left.append(Int(try #require(look.body.firstMatch(of: #/"remaining":(\d+)/#)).1)!)
        }
        return left
    }

    // MARK: Reservations

    @Test func aReservationHoldsAllPermitsOrNone() async throws {
        try await run { (bench) async throws in
            _ = try await reserve(bench, ["user": 40, "team": 30, "hourly": 4])
            let refused: Answer = try await post(bench, "reserve", list(["user": 40, "team": 30, "hourly": 4]))
            #expect(refused.status == 429, "\(refused)")
            #expect(refused.body.hasSuffix(#""rule":"team","refusedBy":"quota","per":"month","permit":1}"#))
            #expect(try await remaining(bench) == [60, 20, 6])
        }
    }

    @Test(arguments: [
        (#"{"actual":[12,30,1]}"#, #"{"committed":[12,30,1],"returned":[28,0,3]}"#, [88, 20, 9]),
        (#"{"actual":3}"#, #"{"committed":3,"returned":37}"#, [97, 47, 7]),
    ])
    func aCommitHasOneNumberOrOneForEachPermit(body: String, answer: String, left: [Int]) async throws {
        try await run { (bench) async throws in
            let path: String = try await reserve(bench, ["user": 40, "team": 30, "hourly": 4])
            #expect(try await post(bench, path + "/commit", body).body == answer)
            #expect(try await remaining(bench) == left)
        }
    }

    @Test func aCancellationReturnsTheTokensOfAllPermits() async throws {
        try await run { (bench) async throws in
            let path: String = try await reserve(bench, ["team": 30, "user": 40, "team": 5])
            #expect(try await post(bench, path + "/cancel").body == #"{"committed":0,"returned":40}"#)
            #expect(try await remaining(bench) == [100, 50, 10])
        }
    }

    @Test(arguments: ["[1]", "[1,2,3]"]) func aListOfTheWrongLengthChangesNothing(actual: String) async throws {
        try await run { (bench) async throws in
            let path: String = try await reserve(bench, ["user": 40, "team": 30]) + "/commit"
            let wrong: Answer = try await post(bench, path, #"{"actual":\#(actual)}"#, id: "a")
            #expect(wrong.status == 400 && wrong.body.contains("actual-of-wrong-length"), "\(wrong)")
            #expect(wrong.body.contains("has 2 permits; it is still open"))
            #expect(try await remaining(bench) == [60, 20, 10])
            #expect(try await post(bench, path, #"{"actual":[1,2]}"#, id: "a").status == 200)
            #expect(try await remaining(bench) == [99, 48, 10])
        }
    }

    @Test func malformedListsChangeNothing() async throws {
        try await run { (bench) async throws in
            let path: String = try await reserve(bench, ["user": 40]) + "/commit"
            let long: String = "[" + Array(repeating: "1", count: 17).joined(separator: ",") + "]"
            for actual in ["[]", "[-1]", "[1,]", "[1", "[[1]]", #"["1"]"#, "[1.5]", long] {
                let answer: Answer = try await post(bench, path, #"{"actual":\#(actual)}"#)
                #expect(answer.status == 400 && answer.body.contains("malformed-request"), "\(actual): \(answer)")
            }
            #expect(try await post(bench, path, #"{"actual": [ 1 ] }"#).body == #"{"committed":[1],"returned":[39]}"#)
        }
    }

    @Test(arguments: [("[10,31]", [90, 20, 10]), ("35", [65, 20, 10])])
    func aPermitThatHasUsedTooMuchKeepsNoOthersRest(actual: String, left: [Int]) async throws {
        try await run { (bench) async throws in
            let path: String = try await reserve(bench, ["user": 40, "team": 30]) + "/commit"
            for replayed in [nil, "true"] {
                let answer: Answer = try await post(bench, path, #"{"actual":\#(actual)}"#, id: "a")
                #expect(answer.status == 422 && answer.body.contains("of 30 reserved"), "\(answer)")
                #expect(answer.headers["idempotent-replayed"] == replayed)
                #expect(answer.body.contains(#""permit":1"#) == actual.hasPrefix("["))
            }
            #expect(try await remaining(bench) == left)
        }
    }

    @Test func repeatsGetTheFirstAnswers() async throws {
        try await run { (bench) async throws in
            let path: String = try await reserve(bench, ["user": 40, "team": 30], id: "a")
            #expect(try await reserve(bench, ["user": 40, "team": 30], id: "a") == path)
            #expect(try await post(bench, "reserve", list(["user": 40, "team": 3]), id: "a").status == 422)
            for replayed in [nil, "true"] {
                let answer: Answer = try await post(bench, path + "/commit", #"{"actual":[1,2]}"#, id: "b")
                #expect(answer.body == #"{"committed":[1,2],"returned":[39,28]}"#)
                #expect(answer.headers["idempotent-replayed"] == replayed)
            }
            for other in ["[2,1]", "[1]", "1"] {
                let answer: Answer = try await post(bench, path + "/commit", #"{"actual":\#(other)}"#, id: "b")
                #expect(answer.body.contains("idempotency-key-reused"), "\(other): \(answer)")
            }
            #expect(try await remaining(bench) == [99, 48, 10])
        }
    }

    @Test func aCallAboutAnEndedReservationIsToldWhy() async throws {
        try await run { (bench) async throws in
            let settled: String = try await reserve(bench, ["user": 1])
            let expired: String = try await reserve(bench, ["user": 1, "team": 1], #","ttlMs":100"#)
            _ = try await post(bench, settled + "/cancel")
            bench.clock.advance(seconds: 1)
            #expect(try await post(bench, expired + "/progress", #"{"used":1}"#).body.contains(#""reason":"expired""#))
            #expect(try await post(bench, expired + "/commit", #"{"actual":1}"#).status == 200)
            for (path, reason) in [(settled, "settled"), (expired, "settled"), ("reserve/abc", nil)] {
                let answer: Answer = try await post(bench, path + "/commit", #"{"actual":0}"#)
                #expect(answer.status == 404)
                #expect(answer.body.firstMatch(of: #/"reason":"(\w+)"/#).map { String($0.1) } == reason, "\(answer)")
            }
        }
    }

    // MARK: Charges

    @Test func aChargeDescribesThePermitWithTheLongestDebt() async throws {
        try await run { (bench) async throws in
            let small: Answer = try await post(bench, "charge", list(["user": 10, "team": 20, "hourly": 0]))
            #expect(small.body.hasPrefix(#"{"charged":[10,20,0],"limit":50,"remaining":30,"debtMs":0,"#), "\(small)")
            let large: Answer = try await post(bench, "charge", list(["user": 90, "hourly": 11]))
            let debt = try #require(large.body.firstMatch(of: #/"debtMs":(\d+),.*"rule":"hourly"\}$/#), "\(large)")
            #expect((3_590_000...3_600_000).contains(Int(debt.1)!))
            #expect(try await remaining(bench) == [0, 30, 0])
        }
    }

    /// `hourly` can pay 10 tokens, and owe 10.
    @Test func aChargeCountsForAllPermitsOrNone() async throws {
        try await run { (bench) async throws in
            #expect(try await post(bench, "charge", list(["roomy": 10, "hourly": 15])).status == 200)
            let refused: Answer = try await post(bench, "charge", list(["roomy": 10, "hourly": 15]))
            #expect(refused.status == 429, "\(refused)")
            #expect(refused.body.hasSuffix(#""rule":"hourly","refusedBy":"rate","permit":1}"#))
            #expect(try await remaining(bench, under: ["roomy", "hourly"]) == [90, 0])
            // A quota bills the work, so the same debt no longer stops it.
            #expect(try await post(bench, "charge", list(["user": 10, "hourly": 15, "team": 70])).status == 200)
            #expect(try await remaining(bench) == [90, 0, 0])
        }
    }

    @Test func aChargeThatCanNeverPassNamesItsPermit() async throws {
        try await run { (bench) async throws in
            for body in [
                list(["roomy": 1, "hourly": 0, "hourly": 21]), list(["roomy": 1, "hourly": 11, "hourly": 10]),
            ] {
                let answer: Answer = try await post(bench, "charge", body)
                #expect(answer.status == 422 && answer.body.contains("of 21 is above the 20 tokens"), "\(answer)")
                #expect(answer.body.hasSuffix(#""permit":2}"#))
            }
            let unknown: Answer = try await post(bench, "charge", list(["user": 1, "nope": 1]))
            #expect(unknown.status == 404 && unknown.body.hasSuffix(#""permit":1}"#))
            for huge in [Int(Quota.maximumTokens) + 1, .max] {
                #expect(try await post(bench, "charge", list(["user": 1, "team": huge])).status == 422)
            }
            #expect(try await remaining(bench, under: ["user", "team", "hourly", "roomy"]) == [100, 50, 10, 100])
        }
    }

    @Test func aRepeatedChargeCountsOnce() async throws {
        try await run { (bench) async throws in
            for replayed in [nil, "true"] {
                let answer: Answer = try await post(bench, "charge", list(["user": 10, "hourly": 12]), id: "a")
                #expect(answer.body.hasPrefix(#"{"charged":[10,12],"limit":10,"remaining":0,"debtMs":7"#), "\(answer)")
                #expect(answer.headers["idempotent-replayed"] == replayed)
            }
            for (path, cost) in [("charge", 1), ("acquire", 0)] {
                let other: Answer = try await post(bench, path, list(["user": 10, "hourly": cost]), id: "a")
                #expect(other.body.contains("idempotency-key-reused"), "\(other)")
            }
            #expect(try await remaining(bench) == [90, 50, 0])
        }
    }

    // MARK: Details

    private struct Details: Decodable {
        struct Permit: Decodable {
            struct Limit: Decodable { var used: Int }
            var rule: String
            var allowed: Bool
            var refusedBy: String?
            var limits: [Limit]
        }

        var permits: [Permit]

        init(_ answer: Answer) throws { self = try JSONDecoder().decode(Details.self, from: Data(answer.body.utf8)) }

        var used: [[Int]] { permits.map { $0.limits.map(\.used) } }
    }

    @Test(arguments: ["acquire", "reserve", "charge"]) func detailsDescribeEachPermit(path: String) async throws {
        try await run { (bench) async throws in
            // A charge under a quota is never refused.
            let other: String = path == "charge" ? "roomy" : "user"
            let body: String = list([other: 5, "hourly": 10], #","details":true"#)
            let first = try Details(await post(bench, path, body))
            #expect(first.permits.map(\.rule) == [other, "hourly"] && first.used == [[5], [10]])
            if path == "charge" { _ = try await post(bench, path, list(["hourly": 5])) }
            let refused = try Details(await post(bench, path, body))
            #expect(refused.permits.map(\.allowed) == [true, false] && refused.used == [[5], [10]])
            #expect(refused.permits.map(\.refusedBy) == [nil, "rate"])
        }
    }

    @Test func aChargeOfOneKeyHasDetailsToo() async throws {
        try await run { (bench) async throws in
            let answer: Answer = try await post(bench, "charge", #"{"rule":"team","key":"k","cost":70,"details":true}"#)
            #expect(answer.body.contains(#""limits":[{"kind":"quota""#) && answer.body.contains(#""used":70,"#))
        }
    }
}
