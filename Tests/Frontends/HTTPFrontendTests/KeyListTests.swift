import Foundation
import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Lists of keys by their use, and exports of past usage.
@Suite(.inRealTime) struct KeyListTests {
    private static let newYear: Int64 = 1_798_761_600_000_000_000

    private func entry(_ key: String, used: Int64, of limit: Int64) -> KeyPage.Entry {
        let quota = LimitStanding(kind: .quota, limit: limit, used: used, resetAfter: 0, window: 1)
        return KeyPage.Entry(key: Array(key.utf8), state: KeyState(limits: [quota]))
    }

    private func list(_ query: String, _ bench: Bench) async throws -> KeyList {
        let body: String = try await bench.call("GET", "/v1/rules/api/keys?" + query).body
        return try JSONDecoder().decode(KeyList.self, from: Data(body.utf8))
    }

    @Test func aShareIsOfTheQuotaWithoutCredits() async throws {
        var keys: [KeyPage.Entry] = [
            entry("under", used: 7_999, of: 10_000), entry("at", used: 8, of: 10), entry("over", used: 30, of: 20),
            entry("prepaid", used: 9_000, of: 0), entry("huge", used: 1 << 60, of: 1),
        ]
        (keys[2].state.limits[0].fromCredits, keys[2].state.limits[0].credits) = (10, 500)
        try await Bench.run { [keys] (bench) async throws in
            bench.control.state.withLock { $0.keys = keys }
            #expect(try await list("", bench).keys?.map(\.usedPercent) == [79, 80, 150, nil, .max])
            for (query, names): (String, [String]) in [
                ("above=80", ["at", "over", "huge"]), ("above=1000%25", ["huge"]),
                ("above=0", ["under", "at", "over", "huge"]), ("sort=used&top=3", ["huge", "prepaid", "under"]),
                ("sort=percent", ["huge", "over", "at", "under", "prepaid"]),
                ("sort=used&above=80", ["huge", "over", "at"]),
            ] {
                #expect(try await list(query, bench).keys?.map(\.key) == names, "\(query)")
            }
        }
    }

    @Test(arguments: [7, 400, 1_000]) func pagesAboveAShareHaveEachKeyOnce(top: Int) async throws {
        let keys: [KeyPage.Entry] = (0..<2_100).map { entry("k\($0)", used: Int64($0 % 100), of: 100) }
        try await Bench.run { (bench) async throws in
            bench.control.state.withLock { $0.keys = keys }
            var (seen, next): ([String?], String?) = ([], "")
            while let after = next {
                let page: KeyList = try await list("above=80&top=\(top)&after=" + after, bench)
                #expect(page.keys?.count ?? .max <= top)
                (seen, next) = (seen + (page.keys ?? []).map(\.key), page.next)
            }
            #expect(seen == (0..<2_100).filter { $0 % 100 >= 80 }.map { "k\($0)" })
            let greatest: KeyList = try await list("sort=used&top=2", bench)
            #expect(greatest.keys?.map(\.key) == ["k1099", "k1199"] && greatest.next == nil)
        }
    }

    @Test func anExportThatCannotBeCompleteFails() async throws {
        var (old, unnamed): (KeyPage, KeyPage) = (KeyPage(), KeyPage())
        (old.missingUntil, unnamed.isIncomplete) = (Self.newYear, true)
        var restored = KeyPage()
        restored.restored = Restore(backupAt: Self.newYear, at: Self.newYear)
        let cases: [(KeyPage, String, Int, String)] = [
            (restored, "usage", 410, "'millrace close-restore'"), (restored, "keys/a/usage", 410, #""backupAt""#),
            (restored, "usage?partial=true", 200, #""backupAt""#),
            (old, "usage?since=2026-01-01", 410, #""missingUntil":"2027-01-01T00:00:00Z"}"#),
            (old, "usage?since=2026-01-01&format=csv&partial=false", 410, "usage-incomplete"),
            (old, "keys/a/usage?since=2026-01-01", 410, "usage-incomplete"), (old, "keys/a/usage", 200, "missingUntil"),
            (unnamed, "usage", 410, #""incomplete":true}"#),
            (unnamed, "usage?partial=true", 200, #""incomplete":true"#),
            (unnamed, "keys", 200, #""incomplete":true"#), (KeyPage(), "usage?since=2026-01-01", 200, #""usage":[]"#),
        ]
        try await Bench.run { (bench) async throws in
            for (page, path, status, text) in cases {
                bench.control.state.withLock { $0.keyAnswer = .listed(page) }
                let answer: Answer = try await bench.call("GET", "/v1/rules/api/" + path)
                #expect(answer.status == status && answer.body.contains(text), "\(path): \(answer)")
            }
        }
    }

    @Test(arguments: [
        (#"{"quota":["50/day","1000/month"]}"#, 422), (#"{"quota":"9/month","usageBy":"day"}"#, 422),
        (#"{"quota":"9/month","plans":{"a":{"quota":"1/day"}}}"#, 422),
        (#"{"quota":["9/month",{"tokens":1,"per":"1h","sliding":true}],"plans":{"a":{"quota":"1/month"}}}"#, 200),
    ])
    func anExportOfSeveralPeriodsMustNameOne(json: String, status: Int) async throws {
        let rule: Rule = try RuleFile.parseOne(json: json, file: "test", name: "sold")
        try await Bench.run { (bench) async throws in
            _ = try await bench.control.apply([rule], by: "test")
            bench.control.state.withLock { $0.keyAnswer = .listed(KeyPage()) }
            for path in ["/v1/rules/sold/usage", "/v1/rules/sold/keys/a/usage"] {
                let answer: Answer = try await bench.call("GET", path)
                #expect(answer.status == status, "\(answer)")
                #expect(answer.body.hasSuffix(#""periods":["day","month"]}"#) == (status == 422), "\(answer)")
                #expect(try await bench.call("GET", path + "?per=month").status == 200)
                #expect(try await bench.call("GET", path + "?per=all").status == 200)
                #expect(bench.control.state.withLock { $0.keyRequests.last?.request.query?.per } == nil)
            }
        }
    }

    @Test func aRowHasItsOverage() throws {
        var window = WindowUsage(period: .calendar(.month), start: 0, end: Self.newYear, used: 150)
        (window.plan, window.limit, window.fromCredits, window.overage) = ("pro", 100, 20, 30)
        var page = KeyPage()
        page.keys = [KeyPage.Entry(key: [0x61], state: KeyState(limits: []), usage: [window])]
        var row: UsageRow = try #require(KeyList(page, ofUsage: true).usage?.first)
        #expect(UsageRow.heading.hasSuffix(",final,overage") && row.line(.csv).hasSuffix(",150,20,100,false,30\n"))
        let json = String(buffer: AdminJSON.encode(row))
        #expect(try JSONDecoder().decode(UsageRow.self, from: Data(json.utf8)) == row)
        row.overage = 0
        let old: String = json.replacing(#""overage":30,"#, with: "")
        #expect(try JSONDecoder().decode(UsageRow.self, from: Data(old.utf8)) == row)
    }

    @Test func aPartialExportSaysWhatItLacks() async throws {
        try await Bench.run { (bench) async throws in
            var page = KeyPage()
            let row = WindowUsage(period: .calendar(.month), start: 0, end: Self.newYear, used: 7)
            (page.keys, page.missingUntil) = (
                [.init(key: [0x61], state: KeyState(limits: []), usage: [row])], Self.newYear
            )
            bench.control.state.withLock { $0.keyAnswer = .listed(page) }
            for (path, window, key): (String, KeyQuery.Window, [UInt8]?) in [
                ("usage?since=2027-01-01&", .since(Self.newYear), nil), ("usage?since=0001-01-01&", .since(0), nil),
                ("keys/a%ff/usage?", .since(0), [0x61, 0xFF]),
                ("keys/a/usage?since=2027-01-01T09:00:00+09:00&", .since(Self.newYear), [0x61]),
            ] {
                let answer: Answer = try await bench.call("GET", "/v1/rules/api/" + path + "per=Monthly&partial=true")
                #expect(answer.body.hasPrefix(#"{"missingUntil":"2027-01-01T00:00:00Z","next":null,"usage":[{"#))
                let query: KeyQuery? = bench.control.state.withLock { $0.keyRequests.last?.request.query }
                #expect(query?.usage == window && query?.key == key && query?.per == .calendar(.month), "\(path)")
                let table: Answer = try await bench.call("GET", "/v1/rules/api/" + path + "format=csv&partial=true")
                #expect(table.headers["millrace-missing-until"] == "2027-01-01T00:00:00Z")
                #expect(table.body.hasPrefix(UsageRow.heading + "\na,,month,1970-01-01T00:00:00Z,2027-"), "\(table)")
            }
            for (query, text) in [("per=", "such as month"), ("since=2027-01-01&window=current", "omit one")] {
                let answer: Answer = try await bench.call("GET", "/v1/rules/api/usage?" + query)
                #expect(answer.status == 400 && answer.body.contains(text), "\(answer)")
            }
        }
    }
}
