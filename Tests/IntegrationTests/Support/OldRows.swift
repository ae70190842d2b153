import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

/// What a node must know of the rows, the overage, the secret keys and the readers in a release's fixtures, and how
/// they go on. `Tests/Fixtures/README.md` tells the story.
struct OldRows {
    let node: ClusterHarness.Node

    private static let fingerprint: String = "sha256:992621cb15795f3e17e7e637aad64ef2"

    func expectAll(of release: String) throws {
        try expectRows()
        let kinds: [String] = try node.expectJournal(toBeginAsIn: "\(release)-rows-journal.json")
        #expect(Set(kinds) == ["break", "terms", "call", "credits", "reserve", "expire", "replay", "commit"])
        try expectReaders()
        try expectLimits()
        try expectEndsOfCalls()
        try expectOtherRules()
    }

    private func expectRows() throws {
        #expect(
            try rows(of: "pay") == [
                "ann max 06-01 07-01: 300 of 2000", "ann pro 06-01 06-15: 1200 of 1000, 200 overage",
                "bob pro 06-01 07-01: 1100 of 1000, 50 from credits, 50 overage", "cid open 06-01 07-01: 77",
                "dan - 06-01 07-01: 30 of 1000", "eve - 06-01 07-01: 80 of 0, 80 from credits",
                "fay - 06-01 07-01: 9 of 1000", "gus pro 05-01 06-01: 40 of 1000", "hal - 06-01 07-01: 20 of 1000",
                "ida - 06-01 06-15: 200 of 1000", "joe metered 06-01 07-01: 3000 of 0, 3000 overage",
                "lea max 05-01 06-01: 300 of 2000", "lea pro 05-01 05-20: 1200 of 1000, 200 overage",
            ])
    }

    /// The archive has acknowledged the lines of May.
    private func expectReaders() throws {
        let answer: [String: Any] = try node.get("/v1/journal/readers").json
        let names: [String] = (answer["readers"] as? [[String: Any]] ?? []).compactMap { $0["name"] as? String }
        #expect(names == ["archive", "audit"] && answer["whenFull"] as? String == "drop", "\(answer)")
        let firstKeys: [String?] = try names.map { name in
            let lines = try node.get("/v1/journal?reader=\(name)").json["lines"] as? [[String: Any]] ?? []
            return lines.compactMap { $0["key"] as? String }.first
        }
        #expect(firstKeys == ["ann", "lea"])
    }

    /// What `pro` has included counts against Ann's next quota. Bob has his cap, Ida was reset, and Kim's plan is over.
    private func expectLimits() throws {
        for (key, rest) in [("ann", 700), ("bob", 50), ("ida", 1_000), ("kim", 1_000)] {
            let statuses: [Int] = try [rest, 1].map { try ask("/v1/acquire", key, $0).status }
            #expect(statuses == [200, 429], "\(key)")
        }
    }

    private func expectEndsOfCalls() throws {
        let late: HTTPAnswer = try end("dan", reserving: 400, with: "commit", #"{"actual":120}"#)
        let cancel: HTTPAnswer = try end("eve", reserving: 80, with: "cancel", "")
        #expect(late.status == 200 && cancel.status == 200, "\([late, cancel])")
        // The take-back gets the credits that it has missed.
        #expect(try node.get("/v1/key?rule=pay&key=eve").json["credits"] as? Int == 0)
        let undo: HTTPAnswer = try ask("/v1/undo", "fay", 9, headers: ["Millrace-Call": "call-fay"])
        #expect(undo.json["outcome"] as? String == "undone", "\(undo)")
        let left: [String] = try rows(of: "pay").filter { ["dan", "eve", "fay"].contains($0.prefix(3)) }
        #expect(left == ["dan - 06-01 07-01: 120 of 1000"])
    }

    private func expectOtherRules() throws {
        #expect(try rows(of: "year") == ["joe - 09-01 09-01: 10 of 5000"])
        #expect(try node.get("/v1/rules/year").body.contains(#""lend":true"#))
        for (rule, used) in [("secret", 61), ("renamed", 26)] {
            #expect(try ask("/v1/acquire", "sk_live_1", 1, rule: rule).status == 200)
            #expect(try rows(of: rule) == ["\(Self.fingerprint) - 06-01 07-01: \(used) of 100"])
        }
    }

    // MARK: Asking

    private func rows(of rule: String) throws -> [String] {
        struct Export: Decodable { var usage: [UsageRow] }
        let answer: HTTPAnswer = try node.get("/v1/rules/\(rule)/usage?since=2027-05-01", timeout: 30)
        try #require(answer.status == 200, "\(answer)")
        return try JSONDecoder().decode(Export.self, from: Data(answer.body.utf8)).usage.map { row -> String in
            let days: String = [row.start, row.end].map { $0.dropFirst(5).prefix(5) }.joined(separator: " ")
            let limit: String = row.limit.map { " of \($0)" } ?? ""
            let credits: String = row.fromCredits > 0 ? ", \(row.fromCredits) from credits" : ""
            let overage: String = row.overage > 0 ? ", \(row.overage) overage" : ""
            return "\(row.key) \(row.plan ?? "-") \(days): \(row.used)\(limit)\(credits)\(overage)"
        }.sorted()
    }

    /// A repeat of the key's reservation tells its id.
    private func end(_ key: String, reserving cost: Int, with how: String, _ body: String) throws -> HTTPAnswer {
        let again: HTTPAnswer = try ask("/v1/reserve", key, cost, headers: ["Idempotency-Key": "job-\(key)"])
        #expect(again.headers["idempotent-replayed"] == "true", "\(again)")
        let id: String = try #require(again.json["id"] as? String, "\(again)")
        return try HTTPCall.send("POST /v1/reserve/\(id)/\(how)", host: node.host, port: node.httpPort, body: body)
    }

    private func ask(_ path: String, _ key: String, _ cost: Int, rule: String = "pay", headers: [String: String] = [:])
        throws -> HTTPAnswer
    {
        try HTTPCall.send(
            "POST \(path)", host: node.host, port: node.httpPort, headers: headers,
            body: #"{"rule":"\#(rule)","key":"\#(key)","cost":\#(cost)}"#)
    }
}
