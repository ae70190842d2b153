import Foundation
import Testing

/// What a node must know of the ids, credits, terms, reservations and waiting calls in a release's fixtures.
/// `Tests/Fixtures/README.md` lists them.
struct OldBills {
    let node: ClusterHarness.Node

    /// `hasTurn` says whether a call was still waiting for its turn when the files were written.
    func expectAll(hasTurn: Bool) throws {
        for phase in ["early", "late"] {
            try expectIDs(of: "\(phase)-shop")
            try expectTerms(in: phase)
            try expectReservation(of: "\(phase)-shop")
            let usage = try node.get("/v1/rules/\(phase)-shop/usage").json["usage"] as? [[String: Any]] ?? []
            let rows = usage.map { "\($0["key"] ?? ""): \($0["used"] ?? ""), \($0["fromCredits"] ?? "")" }
            #expect(rows.sorted() == ["own: 33, 0", "paying: 7, 0", "prepaid: 25, 5", "reserving: 5, 0"], "\(phase)")

            #expect(try used(by: "part", of: "\(phase)-sliding") == [6])
            #expect(try ask("/v1/acquire", "\(phase)-sliding", "part", cost: 5).status == 429)
            #expect(try used(by: "waiting", of: "\(phase)-queue").last == (hasTurn ? 2 : 1), "\(phase)")

            let client = try node.client()
            #expect(try client.ask("INCR", "\(phase)-plain") == .integer(42))
            #expect(try client.ask("TTL", "\(phase)-plain") == .integer(-1))
            #expect(try client.ask("INCR", "\(phase)-expiring") == .integer(8))
            #expect(try client.ask("PERSIST", "\(phase)-expiring") == .integer(1))
        }
    }

    private func expectIDs(of rule: String) throws {
        let again = try ask("/v1/acquire", rule, "paying", cost: 7, id: "call-1")
        #expect(again.status == 200 && again.headers["idempotent-replayed"] == "true", "\(rule): \(again)")
        #expect(try ask("/v1/acquire", rule, "paying", cost: 8, id: "call-1").status == 422)
        #expect(try used(by: "paying", of: rule) == [7, 7])
        let paid = try post("/v1/rules/\(rule)/keys/prepaid/grant", #"{"tokens":30,"lasting":true}"#, id: "payment-1")
        #expect(paid.json["credits"] as? Int == 25, "\(rule): \(paid)")
    }

    private func expectTerms(in phase: String) throws {
        let own = try node.get("/v1/rules/\(phase)-calendar/keys/own").json
        #expect(own["startDay"] as? Int == 17 && own["timeZone"] as? String == "America/Lima", "\(phase): \(own)")
        #expect(try node.get("/v1/rules/\(phase)-shop/keys/own").json["remaining"] as? Int == 7, "\(phase)")
    }

    private func expectReservation(of rule: String) throws {
        #expect(try used(by: "reserving", of: rule) == [12, 12])
        let id = try #require(try ask("/v1/reserve", rule, "reserving", cost: 12, id: "reservation-1").json["id"])
        let commit = try post("/v1/reserve/\(id)/commit", #"{"actual":5}"#)
        #expect(commit.json["returned"] as? Int == 7, "\(rule): \(commit)")
    }

    /// The usage of each of a key's limits, with the rate first.
    private func used(by key: String, of rule: String) throws -> [Int?] {
        let limits = try node.get("/v1/rules/\(rule)/keys/\(key)").json["limits"] as? [[String: Any]] ?? []
        return limits.map { $0["used"] as? Int }
    }

    private func ask(_ path: String, _ rule: String, _ key: String, cost: Int, id: String? = nil) throws -> HTTPAnswer {
        try post(path, #"{"rule":"\#(rule)","key":"\#(key)","cost":\#(cost)}"#, id: id)
    }

    private func post(_ path: String, _ body: String, id: String? = nil) throws -> HTTPAnswer {
        try HTTPCall.send(
            "POST \(path)", host: node.host, port: node.httpPort, headers: id.map { ["Idempotency-Key": $0] } ?? [:],
            body: body)
    }
}
