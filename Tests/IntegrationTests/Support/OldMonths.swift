import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

/// What a node must know of the three months in a release's fixtures, and how they go on. `Tests/Fixtures/README.md`
/// tells the story.
struct OldMonths {
    let node: ClusterHarness.Node
    let clock: FakeWallClock
    /// A backup begins a new cluster, which has cursors of its own.
    let isRestored: Bool

    func expectAll(of release: String) throws {
        try expectMonths()
        try expectDays()
        try expectNotices(in: Repository.file("Tests/Fixtures/\(release)-months-notices.json"))
        try expectRefunds()
        try expectHomes()
        try expectReservations()
        try expectPlannedEnds()
    }

    private func expectMonths() throws {
        #expect(
            try rows(per: "month") == [
                "ann - 04-01 05-01: 850 of 1000, final", "ann - 05-01 06-01: 1000 of 1000",
                "ann - 06-01 07-01: 750 of 1000",
                "bob free 05-01 06-01: 40 of 100", "bob pro 04-01 05-01: 2000 of 5000, final",
                "cid free 05-01 05-20: 70 of 100, final", "cid pro 05-20 06-20: 600 of 5000",
                "dan free 06-01 07-01: 115 of 100, 15 from credits", "ida - 06-01 07-01: 400 of 1000",
                "joe - 06-01 07-01: 30 of 0, 30 from credits",
            ])
    }

    private func expectDays() throws {
        let days: [String] = try usage(per: "day").map { "\($0.key) \(day($0.start)): \($0.used)" }
        #expect(
            days.sorted() == [
                "ann 04-10: 300", "ann 04-11: 550", "ann 05-20: 1000", "ann 06-15: 750", "bob 04-10: 2000",
                "bob 05-20: 40", "cid 05-20: 600", "cid 05-20: 70", "dan 06-15: 115", "ida 06-15: 400", "joe 06-15: 30",
            ])
    }

    /// `file` has the release's own answer.
    private func expectNotices(in file: URL) throws {
        func notices(_ query: String) throws -> NoticeList { try decode("/v1/notices?\(query)") }
        func texts(_ list: NoticeList) -> [String] {
            list.notices.map { "\($0.key) \(day($0.at)): \($0.percent ?? 0)" }
        }
        let old: NoticeList = try JSONDecoder().decode(NoticeList.self, from: Data(contentsOf: file))
        #expect(
            texts(old) == [
                "ann 04-11: 80", "ann 05-20: 80", "ann 05-20: 100", "ann 06-15: 80", "dan 06-15: 80", "dan 06-15: 100",
            ])
        let kept: NoticeList = try notices("")
        #expect(texts(kept) == texts(old) && kept.notices.map(\.end) == old.notices.map(\.end))
        #expect(isRestored || kept == old)
        // Ann passes 80 % for the second time this month.
        #expect(try post("/v1/acquire", #"{"rule":"api","key":"ann","cost":250}"#).status == 200)
        let new: NoticeList = try notices("after=\(kept.next)&waitMs=4000")
        #expect(texts(new) == ["ann 06-15: 100"] && new.missed == nil)
    }

    private func expectRefunds() throws {
        let again = try post("/v1/refund", #"{"rule":"api","key":"dan","cost":5}"#, id: "refund-dan")
        #expect(again.json["returned"] as? Int == 5, "\(again)")
        #expect(try state(of: "dan")["credits"] as? Int == 35)
        #expect(try post("/v1/refund", #"{"rule":"api","key":"dan","cost":200}"#).json["returned"] as? Int == 115)
        #expect(try state(of: "dan")["credits"] as? Int == 50)
    }

    private func expectHomes() throws {
        let rules = try node.get("/v1/rules?homes=true").json["rules"] as? [[String: Any]] ?? []
        #expect(
            rules.map { "\($0["name"] ?? ""): \($0["home"] ?? "")" } == [
                "api: log", "by-id: log", "by-reservation: log", "chosen: log", "team: log", "unmoved: owners",
            ])
        let again = try post("/v1/acquire", #"{"rule":"by-id","key":"ann","cost":1}"#, id: "call-1")
        #expect(again.headers["idempotent-replayed"] == "true", "\(again)")
        #expect(try ["by-id", "by-reservation", "chosen"].map { try used(by: "ann", of: $0) } == [[4], [9], [3]])
    }

    private func expectReservations() throws {
        func end(_ id: String, _ permits: [(rule: String, key: String, cost: Int)], _ how: String, _ body: String)
            throws -> HTTPAnswer
        {
            let list: [String] = permits.map { #"{"rule":"\#($0.rule)","key":"\#($0.key)","cost":\#($0.cost)}"# }
            let again = try post("/v1/reserve", #"{"permits":[\#(list.joined(separator: ","))]}"#, id: id)
            #expect(again.headers["idempotent-replayed"] == "true", "\(again)")
            return try post("/v1/reserve/\(try #require(again.json["id"]))/\(how)", body)
        }
        #expect(try used(by: "blue", of: "team") == [120, 120])
        let commit = try end(
            "reservation-1", [("api", "ida", 400), ("team", "blue", 120)], "commit", #"{"actual":[150,20]}"#)
        #expect(commit.json["returned"] as? [Int] == [250, 100], "\(commit)")
        #expect(try [used(by: "ida", of: "api"), used(by: "blue", of: "team")] == [[150], [20, 20]])

        #expect(try state(of: "joe")["credits"] as? Int == 20)
        let cancel = try end("reservation-2", [("api", "joe", 30), ("by-reservation", "ann", 6)], "cancel", "")
        #expect(cancel.json["returned"] as? Int == 30, "\(cancel)")
        #expect(try state(of: "joe")["credits"] as? Int == 50)
        #expect(try used(by: "ann", of: "by-reservation") == [3])
    }

    private func expectPlannedEnds() throws {
        func plans() throws -> [String] {
            try ["bob", "eve", "fay"].map { key in
                let state: [String: Any] = try state(of: key)
                return ["plan", "until", "then"].compactMap { state[$0] as? String }.joined(separator: " ")
            }
        }
        #expect(try plans() == ["free", "pro 2027-06-16T00:00:00Z free", "pro 2027-07-01T00:00:00Z"])
        try clock.set(error: 86_400)
        let hasEnded: Bool = eventually(within: 30, every: 0.2) {
            (try? plans()) == ["free", "free", "pro 2027-07-01T00:00:00Z"]
        }
        #expect(hasEnded)
    }

    // MARK: Asking

    /// The month and the day of a time in 2027.
    private func day(_ time: String) -> String { time.hasPrefix("2027-") ? String(time.dropFirst(5).prefix(5)) : time }

    private func rows(per period: String) throws -> [String] {
        try usage(per: period).map { row -> String in
            let window: String = "\(row.key) \(row.plan ?? "-") \(day(row.start)) \(day(row.end))"
            let credits: String = row.fromCredits > 0 ? ", \(row.fromCredits) from credits" : ""
            return "\(window): \(row.used) of \(row.limit ?? -1)\(credits)\(row.final ? ", final" : "")"
        }.sorted()
    }

    private func usage(per period: String) throws -> [UsageRow] {
        struct Export: Decodable { var usage: [UsageRow] }
        let export: Export = try decode("/v1/rules/api/usage?since=2027-04-01&per=\(period)")
        return export.usage
    }

    private func state(of key: String, in rule: String = "api") throws -> [String: Any] {
        try node.get("/v1/rules/\(rule)/keys/\(key)").json
    }

    /// The usage of each of a key's limits, with the rate first.
    private func used(by key: String, of rule: String) throws -> [Int] {
        (try state(of: key, in: rule)["limits"] as? [[String: Any]] ?? []).compactMap { $0["used"] as? Int }
    }

    private func decode<Answer: Decodable>(_ path: String) throws -> Answer {
        let answer: HTTPAnswer = try node.get(path, timeout: 30)
        try #require(answer.status == 200, "\(path): \(answer)")
        return try JSONDecoder().decode(Answer.self, from: Data(answer.body.utf8))
    }

    private func post(_ path: String, _ body: String, id: String? = nil) throws -> HTTPAnswer {
        try HTTPCall.send(
            "POST \(path)", host: node.host, port: node.httpPort, headers: id.map { ["Idempotency-Key": $0] } ?? [:],
            body: body)
    }
}
