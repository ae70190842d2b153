import Foundation
import MillraceAccessTokens
import MillraceAdminAPI
import MillraceLimiterCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `GET /v1/notices`.
@Suite(.inRealTime, .timeLimit(.minutes(10))) struct NoticeTests {
    private static let longest: String = "waitMs=\(LongPoll.maximumWaitMs)"

    private func add(_ key: String, rule: String = "api", to bench: Bench) {
        let notice = Notice(
            rule: rule, key: KeyText.key(of: key), period: .calendar(.month), end: 1_798_761_600_000_000_000,
            percent: 80,
            at: 0)
        bench.control.state.withLock { $0.notices.append(notice) }
    }

    private func get(_ query: String, _ bench: Bench, token: String = "") async throws -> Answer {
        try await bench.call("GET", "/v1/notices?" + query, headers: ["Authorization: Bearer \(token)"])
    }

    private func list(_ query: String, _ bench: Bench, token: String = "") async throws -> NoticeList {
        try await JSONDecoder().decode(NoticeList.self, from: Data(get(query, bench, token: token).body.utf8))
    }

    private func waitUntil(_ condition: () -> Bool) async throws {
        while !condition() { try await Task.sleep(for: .milliseconds(5)) }
    }

    private func tokens(_ scopes: String...) throws -> TokenList {
        let tokens: [AccessToken] = scopes.map { AccessToken(name: "t", secret: $0, scopes: [Scope($0)!]) }
        return try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))
    }

    @Test func aReaderGoesOnWithEitherCursor() async throws {
        try await Bench.run { (bench) async throws in
            for key in [#"a\xff"#, "b", "c"] { add(key, to: bench) }
            let first: NoticeList = try await list("top=2", bench)
            #expect(
                first.notices.first
                    == NoticeList.Entry(
                        rule: "api", key: #"a\xff"#, per: "month", end: "2027-01-01T00:00:00Z", percent: 80,
                        at: "1970-01-01T00:00:00Z", cursor: Notice.Cursor(cluster: 1, count: 1).description))
            #expect(try await list("after=" + first.next, bench).notices.map(\.key) == ["c"])
            #expect(try await list("after=" + first.notices[0].cursor, bench).notices.map(\.key) == ["b", "c"])
            #expect(try await list("after=now&waitMs=1", bench).notices.isEmpty && first.missed == nil)
            // A reader that has missed notices is told at once, even if none is left.
            bench.control.state.withLock { $0.droppedNotices = 3 }
            #expect(try await list("\(Self.longest)&after=" + first.next, bench).missed == true)
        }
    }

    @Test func everyReaderGetsNoticesOfCredits() async throws {
        try await Bench.run { (bench) async throws in
            for key in ["low", "full"] { add(key, to: bench) }
            bench.control.state.withLock { ($0.notices[0].percent, $0.notices[0].credits) = (0, 0) }
            for (query, fields) in [("", []), ("waitMs=0", []), ("waitMs=0", ["User-Agent: curl/8.5.0"])] {
                let body: String = try await bench.call("GET", "/v1/notices?" + query, headers: fields).body
                let notices: [NoticeList.Entry] = try JSONDecoder().decode(NoticeList.self, from: Data(body.utf8))
                    .notices
                #expect(notices.map(\.credits) == [0, nil] && notices.map(\.percent) == [nil, 80])
            }
        }
    }

    @Test func aCallWaitsForANoticeOfItsRule() async throws {
        try await Bench.run { (bench) async throws in
            add("old", to: bench)
            async let waiting: NoticeList = list("\(Self.longest)&after=now&rule=api", bench)
            for (key, rule) in [("other", "slow"), ("new", "api")] {
                let looks: Int = bench.control.state.withLock { $0.looksForNotices }
                try await waitUntil { bench.control.state.withLock { $0.looksForNotices > looks + 1 } }
                add(key, rule: rule, to: bench)
            }
            let keys: [String] = try await waiting.notices.map(\.key)
            #expect(keys == ["new"])
        }
    }

    /// Without an end of their own, the calls would lose their connections when the server stops.
    @Test func waitingCallsAreLimitedAndEndWhenTheServerStops() async throws {
        try await Bench.run { (bench) async throws in
            var statuses: [Int] = []
            try await withThrowingTaskGroup(of: Int.self) { calls in
                for _ in 0...LongPoll.maximumWaiting { calls.addTask { try await get(Self.longest, bench).status } }
                for try await status in calls {
                    statuses.append(status)
                    guard statuses.count == 1 else { continue }
                    // A call that does not wait needs no place.
                    statuses.append(try await get("", bench).status)
                    await bench.shutDown()
                }
            }
            #expect(statuses == [503] + Array(repeating: 200, count: 1 + LongPoll.maximumWaiting))
        }
    }

    @Test func aCallerThatHasLeftNoLongerWaits() async throws {
        try await Bench.run { (bench) async throws in
            for count in 1...LongPoll.maximumWaiting {
                try await Client.connect(port: bench.port) { session in
                    try await session.send(Client.Session.request("GET", "/v1/notices?" + Self.longest, []))
                    try await waitUntil { bench.control.state.withLock { $0.looksForNotices >= count } }
                }
            }
            #expect(try await get("waitMs=1", bench).status == 200)
        }
    }

    @Test func anAccessTokenSeesItsRulesUntilItIsWithdrawn() async throws {
        let valid = ValidTokens(try tokens("read", "decide", "keys:ap"))
        try await Bench.run(.init(port: 0, access: PortAccess(tokens: valid))) { (bench) async throws in
            for rule in ["api", "slow"] { add("k", rule: rule, to: bench) }
            #expect(try await list("", bench, token: "read").notices.map(\.rule) == ["api", "slow"])
            #expect(try await list("", bench, token: "keys:ap").notices.map(\.rule) == ["api"])
            #expect(try await get("rule=slow", bench, token: "keys:ap").status == 403)
            #expect(try await get("", bench, token: "decide").status == 403)
            async let waiting: Answer = get("after=now&" + Self.longest, bench, token: "read")
            try await waitUntil { bench.control.state.withLock { $0.looksForNotices > 2 } }
            valid.replace(with: try tokens("admin"))
            let status: Int = try await waiting.status
            #expect(status == 401)
        }
    }

    @Test func mistakesAndANodeThatIsCutOff() async throws {
        try await Bench.run { (bench) async throws in
            let cursor: String = try await list("", bench).next
            for (query, status, text): (String, Int, String) in [
                ("after=" + cursor.dropLast(), 422, "damaged"), ("after=1" + cursor.dropFirst(), 422, "damaged"),
                ("waitMs=60001", 400, "0 to 60000"), ("waitMs=-1", 400, "0 to 60000"), ("top=1001", 400, "1 to 1000"),
                ("rule=apj", 404, "did you mean 'api'"), ("wait=1", 400, "unknown parameter"),
            ] {
                let answer: Answer = try await get(query, bench)
                #expect(answer.status == status && answer.body.contains(text), "\(answer)")
            }
            bench.control.state.withLock { $0.readiness = .notReady("no leader") }
            #expect(try await get(Self.longest, bench).status == 503)
        }
    }
}
