import FrontendTestSupport
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Calls with `Idempotency-Key`, on the event loop and through Hummingbird.
@Suite(.inRealTime) struct IdempotencyTests {
    private func run(_ body: (Bench) async throws -> Void) async throws {
        let rule: Rule = try Rule(name: "sold", limit: .unlimited).with(quotas: [
            Quota(tokens: 10, per: .calendar(.month))
        ])
        for hasQuickPath in [true, false] {
            try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws in
                _ = try await bench.control.apply([rule], by: "test")
                try await body(bench)
            }
        }
    }

    private func call(_ cost: Int, _ more: String = "") -> String {
        #"{"rule":"sold","key":"k","cost":\#(cost)\#(more)}"#
    }

    @Test func eachCallCountsOnce() async throws {
        try await run { (bench) async throws in
            /// Returns the reservation, if there is one.
            @discardableResult func twice(_ path: String, _ body: String, other: String?, id: String) async throws
                -> String
            {
                func send(_ body: String, _ id: String) async throws -> Answer {
                    try await bench.call("POST", "/v1/" + path, body, headers: ["Idempotency-Key: " + id])
                }
                let answers: [Answer] = [try await send(body, id), try await send(body, "\"\(id)\"")]
                #expect(answers.map(\.status) == [200, 200], "\(path): \(answers)")
                #expect(answers.map { $0.headers["idempotent-replayed"] } == [nil, "true"], "\(path)")
                if let other { #expect(try await send(other, id).body.contains("idempotency-key-reused"), "\(path)") }
                let results: [Substring?] = answers.map { $0.body.firstMatch(of: #/"(?:id|returned)":"?(\w+)/#)?.1 }
                #expect(results[0] == results[1], "\(path)")
                return String(results[0] ?? "")
            }
            let first: String = try await twice("reserve", call(5), other: call(4), id: "a")
            try await twice("reserve/\(first)/commit", #"{"actual":2}"#, other: #"{"actual":3}"#, id: "b")
            let second: String = try await twice("reserve", call(5), other: nil, id: "c")
            try await twice("reserve/\(second)/cancel", "", other: nil, id: "d")
            try await twice("charge", call(3), other: call(4), id: "é")
            try await twice("acquire", #"{"permits":[\#(call(1)),{"rule":"api","key":"k"}]}"#, other: call(1), id: "f")
            try await twice("acquire", call(4), other: call(1), id: String(repeating: "g", count: 255))
            let look: Answer = try await bench.acquire(call(0, #","details":true"#))
            #expect(
                look.body.contains(#""limits":[{"kind":"quota""#)
                    && look.body.contains(#""used":10,"usedPercent":100}]"#), "\(look)")
        }
    }

    @Test func eachTextIsAKeyOfItsOwn() async throws {
        let ids: [String] = [
            "Dune", #""Dune";page=1"#, #""Dune";page=2"#, "Dune;page=1", #""";x"#, "a\u{FFFD}", "b\u{FFFD}",
        ]
        try await run { (bench) async throws in
            for (i, id) in (ids + ids + [#""Dune""#]).enumerated() {
                let answer: Answer = try await bench.call(
                    "POST", "/v1/acquire", call(1), headers: ["Idempotency-Key: " + id])
                #expect(answer.status == 200, "\(id): \(answer)")
                #expect((answer.headers["idempotent-replayed"] != nil) == (i >= ids.count), "\(id)")
            }
        }
    }

    @Test func aRepeatedChargeTellsTheDebtOfItsRate() async throws {
        try await run { (bench) async throws in
            let limit = try Limit(tokens: 100, per: 86_400_000_000_000, burst: 100)
            _ = try await bench.control.apply([Rule(name: "sold", limit: limit)], by: "test")
            for _ in 0..<2 {
                let answer = try await bench.call("POST", "/v1/charge", call(150), headers: ["Idempotency-Key: a"])
                let debt = answer.body.firstMatch(of: #/"debtMs":(\d+)/#).flatMap { Int($0.1) } ?? 0
                #expect((43_000_000...43_200_000).contains(debt), "\(answer)")
            }
        }
    }

    @Test func aRepeatPassesAlthoughItsPlanIsGone() async throws {
        try await run { (bench) async throws in
            let rule = try Rule(name: "sold", limit: .unlimited)
            let quotas = [try Quota(tokens: 10, per: .calendar(.month))]
            let body = call(1, #","plan":"pro""#)
            let calls = [
                ("acquire", body), ("reserve", body), ("charge", body), ("acquire", #"{"permits":[\#(body)]}"#),
            ]
            func send(as name: String) async throws -> [Answer] {
                var answers: [Answer] = []
                for (i, (path, body)) in calls.enumerated() {
                    answers.append(
                        try await bench.call("POST", "/v1/" + path, body, headers: ["Idempotency-Key: \(name)\(i)"]))
                }
                return answers
            }
            _ = try await bench.control.apply(
                [rule.with(quotas: quotas, plans: [Plan(name: "pro", quotas: quotas)])], by: "test")
            #expect(try await send(as: "a").allSatisfy { $0.status == 200 })
            _ = try await bench.control.apply([rule.with(quotas: quotas)], by: "test")
            #expect(
                try await send(as: "a").allSatisfy { $0.status == 200 && $0.headers["idempotent-replayed"] == "true" })
            #expect(try await send(as: "b").allSatisfy { $0.status == 422 && $0.body.contains("unknown-plan") })
            let twiceWrong = #"{"permits":[\#(body),{"rule":"unsold","key":"k"}]}"#
            let answer = try await bench.call("POST", "/v1/acquire", twiceWrong, headers: ["Idempotency-Key: c"])
            #expect(answer.body.contains("unknown-plan"))
            #expect(try await bench.acquire(call(0, #","details":true"#)).body.contains(#""used":4,"#))
        }
    }

    @Test func badCallsTakeNothing() async throws {
        try await run { (bench) async throws in
            for ids in [[""], [String(repeating: "a", count: 256)], ["a", "b"]] {
                let answer: Answer = try await bench.call(
                    "POST", "/v1/acquire", call(1), headers: ids.map { "Idempotency-Key: " + $0 })
                #expect(answer.status == 400, "\(answer)")
            }
            for (path, body) in [
                ("acquire", call(11)), ("reserve", call(11)), ("acquire", #"{"permits":[\#(call(11))]}"#),
            ] {
                let answer: Answer = try await bench.call("POST", "/v1/" + path, body)
                #expect(answer.status == 422 && answer.body.contains("cost-above-quota"), "\(answer)")
            }
            #expect(try await bench.acquire(call(10)).status == 200)
        }
    }

    @Test func aVisitorsIDBuysNothing() async throws {
        try await run { (bench) async throws in
            var statuses: [Int] = []
            for id in ["", "a", "a", "a", "a"] {
                statuses.append(
                    try await bench.call(
                        "GET", "/v1/check/api", headers: ["Idempotency-Key: " + id, "X-Forwarded-For: 192.0.2.1"]
                    ).status)
            }
            #expect(statuses == [200, 200, 200, 200, 429])
        }
    }
}
