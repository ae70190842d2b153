import Foundation
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceBasics
import MillraceLimiterCore
import MillraceRuleFiles
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// The routes that show and change single keys.
@Suite(.inRealTime) struct KeyRouteTests {
    private static let hour: Int64 = 3_600_000_000_000
    private static let newYear: Int64 = 1_798_761_600_000_000_000

    private func requests(_ bench: Bench) -> [KeyRequest] {
        bench.control.state.withLock { $0.keyRequests.map(\.request) }
    }

    @Test func aKeyShowsAllItsLimits() async throws {
        var month = LimitStanding(kind: .quota, limit: 100, used: 3, resetAfter: Self.hour, window: 1)
        (month.unit, month.endsAt, month.previousUsed) = (.month, Self.newYear, 7)
        let limits: [LimitStanding] = [
            LimitStanding(kind: .rate, limit: 200, used: 0, resetAfter: 0, window: 1), month,
            LimitStanding(kind: .quota, limit: 500, used: 0, resetAfter: 0, window: Self.hour / 4),
        ]
        try await Bench.run { (bench) async throws in
            bench.control.state.withLock {
                $0.keyAnswer = .done(KeyState(plan: "pro", isPlanStored: true, limits: limits))
            }
            #expect(
                try await bench.call("GET", "/v1/rules/api/keys/ann").body
                    == #"{"blockedUntil":null,"credits":0,"limits":["#
                    + #"{"kind":"rate","limit":200,"remaining":200,"resetAfterMs":0,"resetsAt":null,"used":0},"#
                    + #"{"kind":"quota","limit":100,"per":"month","previousUsed":7,"remaining":97,"#
                    + #""resetAfterMs":3600000,"resetsAt":"2027-01-01T00:00:00Z","used":3,"usedPercent":3},"#
                    + #"{"kind":"quota","limit":500,"per":"15m","previousUsed":0,"remaining":500,"resetAfterMs":0,"#
                    + #""resetsAt":null,"used":0,"usedPercent":0}],"plan":"pro","planStored":true,"remaining":97}"#)
        }
        let blocked = KeyStatus(KeyState(blockedUntil: Self.newYear + 1, limits: []))
        #expect(blocked.blockedUntil == "2027-01-01T00:00:01Z" && blocked.remaining == 0)
        let rate = LimitStanding(kind: .rate, limit: 2, used: 1, resetAfter: Self.hour, window: 1)
        let refilling = KeyStatus(KeyState(limits: [rate]), now: Date(timeIntervalSince1970: 0))
        #expect(refilling.limits.map(\.resetsAt) == ["1970-01-01T01:00:00Z"])
    }

    @Test func aHeaderFieldNamesTheKey() async throws {
        try await Bench.run { (bench) async throws in
            let answer: Answer = try await bench.call("GET", "/v1/key?rule=api", headers: ["Millrace-Key: a b+%ff"])
            #expect(answer.headers["cache-control"] == "no-store")
            #expect(requests(bench).map(\.onlyKey) == [Array("a b+".utf8) + [0xFF]])
            for (path, fields) in [
                ("/v1/key?rule=api", ["Millrace-Key: 100%"]), ("/v1/key?rule=api", []),
                ("/v1/key?rule=api", ["Millrace-Key: a", "Millrace-Key: b"]),
                ("/v1/key?rule=api&key=a", ["Millrace-Key: b"]), ("/v1/rules/api/keys/a", ["Millrace-Key: b"]),
            ] { #expect(try await bench.call("DELETE", path, headers: fields).status == 400, "\(path) \(fields)") }
            #expect(requests(bench).count == 1)
        }
    }

    @Test func aCredentialInAURLIsRefused() async throws {
        let fingerprint: String = "sha256:992621cb15795f3e17e7e637aad64ef2"
        try await Bench.run { (bench) async throws in
            let rule: String = #"{"quota":"1/day","key":{"secret":true}}"#
            #expect(try await bench.call("PUT", "/v1/rules/paid", rule).status == 200)
            // A node's rules are sorted.
            bench.control.state.withLock { $0.rules.sort { $0.rule.name < $1.rule.name } }
            for path in [
                "/v1/key?rule=paid&key=", "/v1/key/usage?rule=paid&key=", "/v1/rules/paid/keys/",
                "/v1/keys/history?rule=paid&key=", "/v1/events?rule=paid&key=",
            ] {
                let answer: Answer = try await bench.call("GET", path + "sk_live_1")
                #expect(answer.status == 400 && answer.body.contains(fingerprint), "\(path)")
            }
            #expect(requests(bench).isEmpty)
            #expect(try await bench.call("DELETE", "/v1/key?rule=paid&key=" + fingerprint).status == 200)
        }
    }

    @Test func eachCallBecomesItsRequest() async throws {
        let (key, path): ([UInt8], String) = (Array("a/b+".utf8) + [0xFF, 0], "/v1/rules/api/keys/a%2Fb+%ff%00")
        try await Bench.run { (bench) async throws in
            for (method, suffix, body, actions): (String, String, String, [KeyRequest.Action]) in [
                ("GET", "", "", [.show]), ("POST", "/reset", "", [.reset]),
                ("POST", "/grant", #"{"tokens":500}"#, [.grant(500)]),
                ("PUT", "", #"{"plan":"pro", "blockFor":"1h"}"#, [.plan("pro"), .block(Self.hour)]),
                ("PUT", "", #"{"blockFor":null,"plan":null}"#, [.plan(nil), .block(nil)]),
                ("POST", "/grant", #"{"lasting":true,"tokens":5}"#, [.credit(5)]),
                ("PUT", "", #"{"credits":0}"#, [.setCredits(0)]),
                ("POST", "/grant", #"{"tokens":-30,"lasting":true}"#, [.credit(-30)]), ("DELETE", "", "", [.erase]),
                (
                    "PUT", "", #"{"then":"free","until":"1h","plan":"trial"}"#,
                    [.plan("trial"), .until(.after(Self.hour), then: "free")]
                ),
                (
                    "PUT", "", #"{"thenNewWindow":true,"used":1,"until":"1h"}"#,
                    [.until(.after(Self.hour), then: nil), .thenNewWindow, .used(1, per: nil)]
                ),
                (
                    "PUT", "", #"{"until":"1h","thenNewWindow":false}"#,
                    [.until(.after(Self.hour), then: nil), .thenSameWindow]
                ),
                ("PUT", "", #"{"cap":500}"#, [.cap(500)]), ("PUT", "", #"{"cap":null}"#, [.cap(nil)]),
                (
                    "PUT", "", #"{"overage":1,"fromCredits":2,"used":5}"#,
                    [.used(5, per: nil), .paid(2, by: .credits, per: nil), .paid(1, by: .overage, per: nil)]
                ),
                ("PUT", "", #"{"quota":null,"until":"1h"}"#, [.quotas([]), .until(.after(Self.hour), then: nil)]),
                ("PUT", "", #"{"until":null,"thenNewWindow":false}"#, [.until(nil, then: nil)]),
                ("PUT", "", #"{"until":"2027-01-01","then":null}"#, [.until(.date(Self.newYear), then: nil)]),
                ("PUT", "", #"{"until":null,"newWindow":false}"#, [.until(nil, then: nil)]),
                (
                    "PUT", "", #"{"used":1,"until":"windowEnd","newWindow":true,"startDay":20}"#,
                    [.startDay(20), .newWindow, .until(.windowEnd, then: nil), .used(1, per: nil)]
                ),
                (
                    "PUT", "", #"{"used":{"day":3},"quota":"0/day","timeZone":"UTC","startDay":17}"#,
                    [
                        .startDay(17), .timeZone(.utc), .quotas([try Quota(tokens: 0, per: .calendar(.day))]),
                        .used(3, per: .calendar(.day)),
                    ]
                ),
                (
                    "PUT", "", #"{"used":0,"quota":null,"timeZone":null,"startDay":null}"#,
                    [.startDay(nil), .timeZone(nil), .quotas([]), .used(0, per: nil)]
                ),
            ] {
                for target in [path + suffix + "?plan=free", "/v1/key\(suffix)?key=a/b%2b%ff%00&plan=free&rule=api"] {
                    let answer: Answer = try await bench.call(method, target, body, headers: ["Millrace-User: eve"])
                    #expect(answer.status == 200, "\(answer)")
                    let items: [KeyRequest.Item] = actions.map { KeyRequest.Item(key: key, action: $0) }
                    #expect(requests(bench).last == KeyRequest(rule: "api", items: items, plan: "free"))
                }
            }
            #expect(bench.control.state.withLock { $0.keyRequests.allSatisfy { $0.author == "user:eve" } })
            // Swift takes these two for the same string.
            let many: String = #"{"keys":{"\u00e9":{"plan":"pro","blockFor":"1h"},"e\u0301":{"plan":null}}}"#
            #expect(try await bench.call("PUT", "/v1/rules/api/keys", many).body == #"{"changed":2}"#)
            #expect(requests(bench).last?.items.map(\.key) == [[0xC3, 0xA9], [0xC3, 0xA9], [0x65, 0xCC, 0x81]])
            let rows: String = #"{"keys":{"a": [{"used":0}, {"used":5,"plan":"x"},{"plan":"y"}]}}"#
            #expect(try await bench.call("PUT", "/v1/rules/api/keys", rows).body == #"{"changed":1}"#)
            let inOrder: [KeyRequest.Action] = [.used(0, per: nil), .plan("x"), .used(5, per: nil), .plan("y")]
            #expect(requests(bench).last?.items.map(\.action) == inOrder)
        }
    }

    @Test(arguments: ["", "?rule=api", "?key=k", "?rule=api&key=", "?rule=api&key=a&key=b", "?rule=a&rule=b&key=k"])
    func aQueryMustNameOneRuleAndOneKey(query: String) async throws {
        try await Bench.run { (bench) async throws in
            #expect(try await bench.call("DELETE", "/v1/key" + query).status == 400)
            #expect(requests(bench).isEmpty)
        }
    }

    @Test func theHistoryShowsANewWindowWithItsPlannedEnd() {
        let end: KeyRequest.Action = .until(.after(Self.hour), then: "pro")
        let made: [(UInt64, String, KeyRequest.Action)] = [
            (3, "a", .thenSameWindow), (3, "a", end), (2, "a", .thenNewWindow), (2, "a", end), (2, "b", end),
            (1, "a", end),
        ]
        let changes: [PastKeyChange] = made.map {
            (version: UInt64, key: String, action: KeyRequest.Action) in
            PastKeyChange(
                version: version, rule: "api", item: KeyRequest.Item(key: Array(key.utf8), action: action), others: 0,
                origin: ChangeOrigin(author: "eve", wallTimeMs: 0))
        }
        let shown: [KeyHistory.Change] = KeyHistory(changes, top: 4, stale: nil).changes
        #expect(shown.map(\.thenNewWindow) == [false, true, nil, nil] && shown.allSatisfy { $0.until == "1h" })
    }

    @Test func badInputChangesNothing() async throws {
        try await Bench.run { (bench) async throws in
            for (method, path, body, status, text): (String, String, String, Int, String) in [
                ("PUT", "/k", "{}", 400, "or 'blockFor' is missing"),
                ("PUT", "/k", #"{"thenNewWindow":true}"#, 422, "'thenNewWindow' needs 'until'"),
                ("PUT", "/k", #"{"thenNewWindow":false}"#, 422, "alone changes nothing"),
                ("PUT", "", #"{"keys":{"a":{"until":null,"thenNewWindow":true}}}"#, 422, "needs 'until'"),
                ("PUT", "/k", #"{"used":-1}"#, 400, "negative"), ("PUT", "/k", #"{"used":{}}"#, 400, "name a period"),
                ("PUT", "/k", #"{"credits":-1}"#, 400, "negative"), ("PUT", "/k", #"{"credits":null}"#, 400, "write 0"),
                ("PUT", "/k", #"{"cap":-1}"#, 422, "a cap must be 0 to"),
                ("PUT", "/k", #"{"cap":"none"}"#, 400, "'cap'"),
                ("PUT", "/k", #"{"overage":0}"#, 422, "is a part of 'used'"),
                ("PUT", "/k", #"{"used":{"month":5},"fromCredits":1}"#, 422, "in the same form"),
                ("PUT", "", #"{"keys":{"a":{"used":5,"fromCredits":3,"overage":3}}}"#, 422, "together they must be"),
                ("PUT", "", #"{"keys":{"a":{"plan":"x"},"b":[]}}"#, 400, "has no change"),
                ("GET", "/k/usage?partial=1", "", 400, "true or false"),
                ("PUT", "/k", #"{"startDay":32}"#, 422, "day 1 to 31"),
                ("PUT", "/k", #"{"quota":5}"#, 400, "50000/month"),
                ("PUT", "/k", #"{"quota":[]}"#, 400, "write null"),
                ("PUT", "/k", #"{"timeZone":"Tokio"}"#, 422, "did you mean 'Asia/Tokyo'"),
                ("POST", "/k/grant", #"{"lasting":true}"#, 400, "'tokens' is missing"),
                ("GET", "?after=" + String(repeating: "0", count: 40), "", 422, "unchanged"),
                ("GET", "?top=10001", "", 400, "1 to 10000"), ("GET", "?blocked=yes", "", 400, "true or false"),
                ("PUT", "/k", #"{"tier":"a"}"#, 400, "unknown field 'tier'"),
                ("PUT", "/k", #"{"plan":"a","plan":null}"#, 400, "given twice"),
                ("PUT", "/k", #"{"plan":"a"} x"#, 400, "after the object"),
                ("PUT", "/k", #"{"blockFor":"soon"}"#, 400, "such as 500ms"),
                ("PUT", "/k", #"{"blockFor":"0s"}"#, 422, "from 1 ms"),
                ("PUT", "/k", #"{"blockFor":"5507696h"}"#, 422, "to 36 years"),
                ("PUT", "/k", #"{"blockFor":"99999999999999999999999999999999999999999d"}"#, 422, "to 36 years"),
                ("PUT", "/k", #"{"plan":"Pro Plus"}"#, 422, "no plan 'Pro Plus'"),
                ("POST", "/k/grant", #"{"tokens":0}"#, 422, "a grant must have"),
                ("POST", "/k/grant", #"{"tokens":-1}"#, 422, "only credits can be taken back"),
                ("POST", "/k/grant", #"{"tokens":-2000000000000000000,"lasting":true}"#, 422, "must have 1 to"),
                ("PUT", "/k", #"{"plan":"a","then":null}"#, 422, "'then' needs 'until'"),
                ("PUT", "/k", #"{"until":null,"then":"a"}"#, 422, "'then' needs 'until'"),
                ("PUT", "/k", #"{"until":"2027-02-30"}"#, 422, "expected a duration such as 14d"),
                ("PUT", "/k", #"{"until":"1969-01-01"}"#, 422, "past"),
                ("PUT", "/k", #"{"until":"9999-12-31"}"#, 422, "before the year 2116"),
                ("PUT", "/k", #"{"until":"0s"}"#, 422, "from 1 ms"), ("PUT", "/k", #"{"until":14}"#, 400, "'until'"),
                ("PUT", "/k", #"{"newWindow":false}"#, 422, "changes nothing"),
                ("GET", "?above=1001%25", "", 422, "from 0% to 1000%"), ("GET", "?above=0.8", "", 422, "such as 80%"),
                ("GET", "?sort=name", "", 400, "used or percent"), ("GET", "?since=2027-01-01", "", 400, "unknown"),
                ("GET", "/k/usage?since=January", "", 400, "such as 2027-01-01"),
                ("GET", "//usage", "", 400, "0 bytes"),
                ("GET", "/k/usage?top=1", "", 400, "only 'since', 'per', 'partial' and 'format'"),
                ("GET", "/", "", 400, "0 bytes"),
                ("GET", "/" + String(repeating: "k", count: 4_097), "", 400, "4097 bytes"),
                ("GET", "/%f", "", 400, "percent-encoded"), ("GET", "/k?top=1", "", 400, "unknown parameter"),
                ("GET", "/k/reset", "", 405, "POST"), ("PUT", "", #"{"keys":{}}"#, 422, "1 to 20000"),
                ("PUT", "", #"{"keys":{"a":{"plan":"x"},"":{"plan":"x"}}}"#, 400, "byte 26: a key must have"),
                ("PUT", "", #"{"keys":{"a":{"plan":"x"},"a":{"plan":"y"}}}"#, 400, "'a' is given twice"),
            ] {
                let answer: Answer = try await bench.call(method, "/v1/rules/api/keys" + path, body)
                #expect(answer.status == status && answer.body.contains(text), "\(body): \(answer)")
            }
            for headers in [["Origin: https://other.example"], ["Host: other.example"]] {
                #expect(try await bench.call("POST", "/v1/rules/api/keys/k/reset", headers: headers).status == 403)
                #expect(try await bench.call("GET", "/v1/rules/api/keys/k", headers: headers).status == 403)
            }
            #expect(requests(bench).isEmpty)
        }
    }

    @Test func theAnswerSaysWhetherAChangeHasHappened() async throws {
        try await Bench.run { (bench) async throws in
            #expect(try await bench.call("GET", "/v1/rules/apj/keys/k").body.contains("did you mean 'api'"))
            for (given, status, text, shown): (KeyAnswer, Int, String, Int) in [
                (.done(nil), 200, #"{"changed":1}"#, 503), (.refused("no quota"), 422, "no quota", 422),
                (.unavailable("no leader"), 503, "no leader", 503), (.unknown, 503, "may still take effect", 503),
            ] {
                bench.control.state.withLock { $0.keyAnswer = given }
                let answer: Answer = try await bench.call("POST", "/v1/rules/api/keys/k/grant", #"{"tokens":1}"#)
                #expect(answer.status == status && answer.body.contains(text), "\(answer)")
                #expect(try await bench.call("GET", "/v1/rules/api/keys/k").status == shown)
            }
        }
    }

    @Test func aChangeOfPlanNamesTheTermsThatOutliveIt() async throws {
        var state = KeyState(limits: [])
        (state.terms.quotas, state.terms.cap) = ([try Quota(tokens: 50, per: .calendar(.month))], 7)
        try await Bench.run { [state] (bench) async throws in
            func kept(_ body: String) async throws -> [String]? {
                let answer: Answer = try await bench.call("PUT", "/v1/rules/api/keys/k", body)
                return try JSONDecoder().decode(KeyStatus.self, from: Data(answer.body.utf8)).keptTerms
            }
            bench.control.state.withLock { $0.keyAnswer = .done(state) }
            for body in [
                #"{"plan":"free"}"#, #"{"plan":null}"#, #"{"until":"1h"}"#,
                #"{"plan":"a","quota":"50/month","until":"1h"}"#,
            ] {
                #expect(try await kept(body) == ["quota", "cap"], "\(body)")
            }
            for body in [#"{"cap":7}"#, #"{"until":null}"#] { #expect(try await kept(body) == nil, "\(body)") }
            bench.control.state.withLock { $0.keyAnswer = .done(KeyState(limits: [])) }
            #expect(try await kept(#"{"plan":"free"}"#) == nil)
        }
    }

    @Test func aShortPageIsFilledWithinLimits() async throws {
        try await Bench.run { (bench) async throws in
            var page = KeyPage()
            page.keys = [KeyPage.Entry(key: [0xFF], state: KeyState(limits: []))]
            (page.next, page.isIncomplete) = (KeyQuery.Cursor(after: BucketID(high: 1 << 63, low: 1)), true)
            bench.control.state.withLock { $0.keyAnswer = .listed(page) }
            for (top, count) in [(3, 3), (100, KeyRoutes.maximumSearches)] {
                let answer: Answer = try await bench.call("GET", "/v1/rules/api/keys?plan=&prefix=&top=\(top)")
                let list: KeyList = try JSONDecoder().decode(KeyList.self, from: Data(answer.body.utf8))
                #expect(list.keys?.map(\.key) == Array(repeating: #"\xff"#, count: count))
                #expect(list.next == page.next?.description && list.incomplete == true)
                #expect(answer.headers["millrace-progress"] == "0.5" && answer.headers["millrace-incomplete"] == "true")
            }
            #expect(requests(bench).prefix(3).map(\.query?.after) == [nil, page.next, page.next])
        }
    }

    @Test func theLargestRequestFitsIntoABody() throws {
        let around: Int = #""":{"plan":""},"#.utf8.count + Rule.maximumNameLength
        #expect(6 * KeyRequest.maximumKeyBytes + KeyRequest.maximumItems * around + 16 <= KeyBody.maximumBytes)
        let most: String = (0..<KeyRequest.maximumItems / 2).map { #""\#($0)":{"plan":null,"blockFor":null}"# }
            .joined(separator: ",")
        let body: [UInt8] = Array(#"{"keys":{\#(most),"x":{"plan":null}}}"#.utf8)
        let error: ScanError? = #expect(throws: ScanError.self) { try KeyBody.items(body.span) }
        #expect(error == ScanError(offset: most.utf8.count + 10, message: "more than 20000 changes: split them"))
    }

    @Test func aTokenSeesTheKeysAndChangesOfItsRules() async throws {
        let tokens: [AccessToken] = ["read", "decide", "keys:ap", "keys:slow", "rules:"].map {
            AccessToken(name: "t", secret: $0, scopes: [Scope($0)!])
        }
        let list = try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))
        try await Bench.run(.init(port: 0, access: PortAccess(tokens: ValidTokens(list)))) { (bench) async throws in
            func get(_ path: String, _ token: String) async throws -> Answer {
                try await bench.call("GET", path, headers: ["Authorization: Bearer \(token)"])
            }
            func versions(_ query: String, _ token: String = "read") async throws -> [UInt64]? {
                let body: String = try await get("/v1/keys/history" + query, token).body
                return try? JSONDecoder().decode(KeyHistory.self, from: Data(body.utf8)).changes.map(\.version)
            }
            for (token, status) in [
                ("read", 200), ("decide", 200), ("keys:ap", 200), ("keys:slow", 403), ("rules:", 403),
            ] {
                #expect(try await get("/v1/rules/api/keys/k", token).status == status, "\(token)")
                for list in ["keys", "usage", "plans", "keys/k/usage"] {
                    let isRefused: Bool = try await get("/v1/rules/api/" + list, token).status == 403
                    #expect(isRefused == (status == 403 || token == "decide"), "\(list), \(token)")
                }
            }
            let origin = ChangeOrigin(author: "eve", wallTimeMs: 9)
            bench.control.state.withLock {
                $0.keyChanges = [
                    .init(version: 3, rule: "api", item: .init(key: [0xFF], action: .block(Self.hour)), origin: origin),
                    .init(version: 2, rule: "slow", item: .init(key: [0xFF], action: .reset), origin: origin),
                    .init(version: 1, rule: "api", item: .init(key: [0x61], action: .plan(nil)), origin: origin),
                ]
            }
            #expect(
                try await get("/v1/keys/history?top=1", "read").body
                    == #"{"changes":[{"action":"block","atMs":9,"blockFor":"1h","by":"eve","key":"\\xff","others":0,"#
                    + #""rule":"api","version":3}]}"#)
            #expect(try await versions("") == [3, 2, 1])
            #expect(try await versions("?key=%5Cxff") == [3, 2])
            #expect(try await versions("?rule=api&key=a") == [1])
            #expect(try await versions("", "keys:ap") == [3, 1])
            #expect(try await get("/v1/keys/history?rule=slow", "keys:ap").status == 403)
            #expect(try await get("/v1/keys/history", "decide").status == 403)
        }
    }
}
