import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import Testing

/// A server whose rule `sold` admits 100 tokens a month, and has a journal.
struct Till {
    let bench: Bench

    /// Runs a test on the event loop, and again through Hummingbird.
    static func run(_ body: (Till) async throws -> Void) async throws {
        let rule: Rule = try RuleFile.parseOne(
            json: #"{"quota":"100/month","journal":"month"}"#, file: "test", name: "sold")
        for hasQuickPath in [true, false] {
            try await Bench.run(hasQuickPath: hasQuickPath) { (bench) async throws in
                _ = try await bench.control.apply([rule], by: "test")
                try await body(Till(bench: bench))
            }
        }
    }

    static func call(_ cost: Int, _ more: String = "", key: String = "k") -> String {
        #"{"rule":"sold","key":"\#(key)","cost":\#(cost)\#(more)}"#
    }

    @discardableResult
    func post(_ path: String, _ body: String = "", id: String? = nil, attempt: String? = nil) async throws -> Answer {
        let fields: [String?] = [id.map { "Idempotency-Key: " + $0 }, attempt.map { "Millrace-Attempt: " + $0 }]
        return try await bench.call("POST", "/v1/" + path, body, headers: fields.compactMap(\.self))
    }

    /// Returns the path of the reservation.
    func reserve(_ body: String, id: String? = nil, attempt: String? = nil) async throws -> String {
        let answer: Answer = try await post("reserve", body, id: id, attempt: attempt)
        return "reserve/" + (try #require(answer.body.firstMatch(of: #/"id":"(\w+)"/#), "\(answer)").1)
    }

    func used(_ key: String = "k") async throws -> Int {
        let answer: Answer = try await post("acquire", Till.call(0, key: key))
        return 100 - (try #require(answer.body.firstMatch(of: #/"remaining":(\d+)/#).flatMap { Int($0.1) }))
    }

    func journal(_ query: String = "") async throws -> JournalList {
        let answer: Answer = try await bench.call("GET", "/v1/journal?" + query)
        try #require(answer.status == 200, "\(answer)")
        return try JSONDecoder().decode(JournalList.self, from: Data(answer.body.utf8))
    }
}
