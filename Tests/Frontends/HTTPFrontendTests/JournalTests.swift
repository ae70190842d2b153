import Foundation
import FrontendTestSupport
import NIOCore
import MillraceAdminAPI
import MillraceLimiterCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `GET /v1/journal`, its acknowledgement, and the labels of calls.
@Suite(.inRealTime, .timeLimit(.minutes(10))) struct JournalTests {
    private static let large: String = #","labels":{"model":"large"}"#

    @Test func eachRouteGivesItsIDAndLabels() async throws {
        try await Till.run { (till) async throws in
            try await till.post("acquire", Till.call(5, Self.large), id: #""a""#, attempt: "1")
            try await till.post("undo", Till.call(5, #","labels":{"why":"502"}"#), id: "a", attempt: "1")
            try await till.post("acquire", #"{"permits":[\#(Till.call(1))]\#(Self.large)}"#, id: "b")
            try await till.post("charge", Till.call(2, Self.large), id: "c")
            try await till.post("charge", #"{"permits":[\#(Till.call(3))]\#(Self.large)}"#, id: "d")
            let path: String = try await till.reserve(Till.call(9, Self.large), id: "e")
            try await till.post(path + "/commit", #"{"actual":4}"#, id: "f")
            try await till.post("acquire", Till.call(1, #","labels":{}"#))
            let lines: [JournalList.Line] = try await till.journal().lines
            #expect(lines.map(\.number) == Array(1...9) && lines[0].reason == "started" && lines[0].kind == "break")
            let texts: [String] = lines.dropFirst().map {
                "\($0.kind) \($0.id ?? "-") \($0.labels?.values.joined() ?? "-") \($0.tokens ?? 0) \($0.usedAfter ?? 0)"
            }
            #expect(
                texts == [
                    "call a large 5 5", "undo a 502 -5 0", "call b large 1 1", "charge c large 2 3",
                    "charge d large 3 6", "reserve e large 9 15", "commit e large -5 10", "call - - 1 11",
                ])
        }
    }

    @Test func aCommitsLabelsReplaceThoseOfTheSameName() async throws {
        try await Till.run { (till) async throws in
            let path: String = try await till.reserve(Till.call(9, #","labels":{"model":"large","app":"a"}"#), id: "e")
            let seven: String = (1...7).map { #""n\#($0)":"v""# }.joined(separator: ",")
            for wrong in [seven, seven + #","a":"v","b":"v""#, #""model":1"#] {
                let answer: Answer = try await till.post(path + "/commit", #"{"actual":1,"labels":{\#(wrong)}}"#)
                #expect(answer.status == 400 && answer.body.contains("label"), "\(answer)")
            }
            #expect(try await till.post(path + "/progress", #"{"used":1,"labels":{}}"#).status == 400)
            #expect(try await till.post(path + "/commit", #"{"labels":{"model":"small"},"actual":9}"#).status == 200)
            let lines: [JournalList.Line] = try await till.journal().lines
            #expect(lines.map(\.kind) == ["break", "reserve", "commit"] && lines.last?.id == "e")
            #expect(lines.last?.labels == ["model": "small", "app": "a"] && lines.last?.usedAfter == 9)
        }
    }

    @Test func textsStayText() async throws {
        let labels: String = #","labels":{"n\u0000":"\"\n\u009b\\xffé"}"#
        try await Till.run { (till) async throws in
            let body: String = Till.call(1, labels, key: #"a\u0000b\\"#)
            #expect(try await till.post("acquire", body, id: #"é\x41"#).status == 200)
            let text: String = try await till.bench.call("GET", "/v1/journal").body
            #expect(
                text.contains(#""key":"a\\x00b\\","id":"é\\x5cx41","labels":{"n\\x00":"\"\u000a\u009b\\x5cxffé"}"#),
                "\(text)")
        }
    }

    @Test func aLineHasTheFieldsOfItsKind() {
        var call = JournalLine(.return, at: 1_799_919_000_000_456_789, rule: "llm")
        call.figures = .init(window: 1_798_761_600_000_000_000, tokens: -3, usedAfter: 7, credits: 2, creditsAfter: 480)
        (call.isErased, call.by) = (true, #"user:"x""#)
        var restore = JournalLine(.break, at: 1_799_919_001_000_000_000, rule: "")
        restore.reason = .restore
        let cursors: [JournalPage.Cursor] = [8, 9].map { .init(cluster: 1, count: $0) }
        let parts: [String] = [
            #"{"lines":[{"cursor":"\#(cursors[0])","number":8,"at":"2027-01-14T09:30:00.000456Z","kind":"return","#,
            #""rule":"llm","by":"user:\"x\"","window":"2027-01-01T00:00:00Z","tokens":-3,"usedAfter":7,"credits":2,"#,
            #""creditsAfter":480,"erased":true},{"cursor":"\#(cursors[1])","number":9,"#,
            #""at":"2027-01-14T09:30:01.000000Z","kind":"break","reason":"restore"}],"#,
            #""next":"\#(cursors[1])","outboxUsed":0.0,"missed":true}"#,
        ]
        let page = JournalPage([call, restore], next: cursors[1], missed: true)
        #expect(String(buffer: JournalJSON.text(of: page)) == parts.joined())
    }

    @Test func aLineNamesThePlanOfItsRow() throws {
        let lines: [JournalLine] = (["pro", "", nil] as [String?]).map { plan in
            var line = JournalLine(.call, at: 0, rule: "llm")
            line.figures = .init(window: 0, tokens: 1, usedAfter: 1, credits: 0, creditsAfter: 0, plan: plan)
            return line
        }
        let text = Data(JournalJSON.text(of: JournalPage(lines, next: .init(cluster: 1, count: 3))).readableBytesView)
        let plans: [Nullable<String>?] = try JSONDecoder().decode(JournalList.self, from: text).lines.map(\.plan)
        let expected: [Nullable<String>?] = [Nullable(wrappedValue: "pro"), Nullable(wrappedValue: nil), nil]
        #expect(plans == expected)
    }

    @Test func aLineOfTermsHasTheFieldsOfAKey() {
        var line = JournalLine(.terms, at: 0, rule: "llm")
        let lists: [[JournalLine.Terms.Term]] = [
            [
                .plan("pro"), .end(PlanEnd(until: 1_000_000_000, then: nil)), .cap(0), .startDay(5), .timeZone("UTC"),
                .quotas([try! Quota(tokens: 7, per: .calendar(.month))]), .blockedUntil(2_000_000_000),
            ],
            [.plan(nil), .end(nil), .cap(nil), .startDay(nil), .timeZone(nil), .quotas([]), .blockedUntil(nil)],
        ]
        let expected: [String] = [
            #"{"plan":"pro","until":"1970-01-01T00:00:01Z","then":null,"thenNewWindow":false,"cap":0,"startDay":5,"#
                + #""timeZone":"UTC","quota":["7/month"],"blockedUntil":"1970-01-01T00:00:02Z"}"#,
            #"{"plan":null,"until":null,"cap":null,"startDay":null,"timeZone":null,"quota":null,"blockedUntil":null}"#,
        ]
        for (terms, json) in zip(lists, expected) {
            line.terms = JournalLine.Terms(terms)
            let text = String(buffer: JournalJSON.text(of: JournalPage([line], next: .init(cluster: 1, count: 1))))
            #expect(text.contains(#""kind":"terms","rule":"llm","terms":\#(json)}"#), "\(text)")
        }
    }

    @Test func eachReaderGetsAllLines() async throws {
        try await Till.run { (till) async throws in
            func status() async throws -> JournalStatus {
                let answer: Answer = try await till.bench.call("GET", "/v1/journal/readers")
                return try JSONDecoder().decode(JournalStatus.self, from: Data(answer.body.utf8))
            }
            try await till.post("acquire", Till.call(1))
            #expect(try await till.bench.call("PUT", "/v1/journal/readers/db:1").body == #"{"name":"db:1"}"#)
            try await till.post("journal/acknowledge", #"{"through":"\#(till.journal().next)","reader":"files"}"#)
            #expect(try await till.journal("reader=files").lines.isEmpty)
            #expect(try await till.journal("reader=db:1").lines.count == 2)
            #expect(try await status().readers?.map { "\($0.name) \($0.waiting)" } == ["db:1 2", "files 0"])
            #expect(try await status().whenFull == "refuse")
            for _ in 0..<2 { #expect(try await till.bench.call("DELETE", "/v1/journal/readers/db:1").status == 200) }
            for (choice, code) in [("drop", 200), ("wait", 422)] {
                let body: String = #"{"whenFull":"\#(choice)"}"#
                #expect(try await till.bench.call("PUT", "/v1/journal/settings", body).status == code)
            }
            let last: JournalStatus = try await status()
            #expect(last.waitingLines == 0 && last.secondsLeft == nil && last.whenFull == "drop")
            for name in ["a%20b", "%22", String(repeating: "n", count: 65)] {
                #expect(try await till.bench.call("PUT", "/v1/journal/readers/" + name).status == 400)
            }
        }
    }

    @Test(arguments: [(Decision.Cause.journalFull, "journal-full"), (.idsFull, "ids-full")])
    func aShortageIsNamed(cause: Decision.Cause, type: String) async throws {
        try await Till.run { (till) async throws in
            till.bench.handler.fail(cause)
            for path in ["acquire", "reserve", "charge"] {
                let answer: Answer = try await till.post(path, Till.call(1), id: "a")
                #expect(answer.status == 503 && answer.body.contains("urn:millrace:problem:" + type), "\(answer)")
            }
        }
    }

    @Test func aReplayHasTheTextsOfLines() async throws {
        func body(_ line: String) -> String { #"{"rule":"sold","key":"a\\x00","lines":[\#(line)]}"# }
        let window: String = #""window":"1970-01-01T00:00:07Z""#
        try await Till.run { (till) async throws in
            let full: String =
                #"{\#(window),"at":"1970-01-01T00:00:08.5Z","plan":null,"tokens":-3,"credits":2,"id":"\"j\\xff\"","#
                + #""labels":{"n":"v"}}"#
            #expect(
                try await till.post("journal/replay", body(full + ",{\(window)}"), id: "r").body == #"{"replayed":2}"#)
            var line = LostLine(window: 7_000_000_000)
            (line.at, line.row, line.tokens, line.credits) = (8_500_000_000, .ofPlan(nil), -3, 2)
            line.note = try CallNote(id: [34, 34, 106, 255, 34, 34], labels: [([110], [118])])
            let expected: [KeyRequest.Item] = [line, LostLine(window: line.window)].map {
                KeyRequest.Item(key: [97, 0], action: .replay($0))
            }
            #expect(till.bench.control.state.withLock { $0.keyRequests.last?.0.items } == expected)
            #expect(try await till.post("journal/replay", body("{\(window)}")).status == 400)
            for wrong in [
                "", #"{"tokens":1}"#, #"{"window":"soon"}"#, #"{"window":"1969-01-01"}"#, #"{\#(window),"id":""}"#,
                #"{\#(window),"labels":{"n":"v"}}"#, #"{\#(window),"tokens":-9000000000000000000}"#,
                Array(repeating: "{\(window)}", count: 1_001).joined(separator: ","),
            ] {
                let status: Int = try await till.post("journal/replay", body(wrong), id: "r").status
                #expect(status == 400 || status == 422, "\(wrong.prefix(80))")
            }
        }
    }

    @Test func aLineAndItsReplayNameTheirRowToTheNanosecond() async throws {
        var row = JournalLine.Row(start: 7_000_000_005, end: 9_000_000_000, limit: nil)
        row.leftAt = 8_500_000_000
        row.overage = -4
        row.fromCredits = 3
        row.granted = 2
        var line = JournalLine(.grant, at: 0, rule: "sold")
        line.figures = .init(window: row.start, tokens: 0, usedAfter: 1, credits: 0, creditsAfter: 0, plan: "")
        line.figures?.row = row
        let sums: String = #""overage":-4,"fromCredits":3,"limit":null,"granted":2"#
        let start: String = #""1970-01-01T00:00:07.000000005Z""#
        let ends: String = #""windowEnd":"1970-01-01T00:00:09Z","leftAt":"1970-01-01T00:00:08.500000000Z""#
        let text = String(buffer: JournalJSON.text(of: JournalPage([line], next: .init(cluster: 1, count: 1))))
        #expect(text.contains(#""kind":"grant""#) && text.contains(#"\#(sums),"exactStart":\#(start),\#(ends)}"#))
        try await Till.run { [row] (till) async throws in
            func status(_ fields: String) async throws -> Int {
                let body: String = #"{"rule":"sold","key":"a","lines":[{"window":\#(start),\#(fields)}]}"#
                return try await till.post("journal/replay", body, id: "r").status
            }
            #expect(try await status("\(sums),\(ends)") == 200)
            var lost = LostLine(window: row.start)
            lost.details = row
            #expect(till.bench.control.state.withLock { $0.keyRequests.last?.0.items[0].action } == .replay(lost))
            for wrong in [sums, #""windowEnd":"1970-01-01""#, #""newWindow":true"#, #"\#(ends),"limit":-1"#] {
                #expect([400, 422].contains(try await status(wrong)), "\(wrong)")
            }
        }
    }

    @Test func aLongAnswerEndsEarlyWithTheCursorOfItsLastLine() throws {
        var line = JournalLine(.erase, at: 0, rule: "llm")
        line.key = Array(repeating: 1, count: Rule.maximumKeyBytes)
        let count: Int = JournalJSON.maximumBytes / Rule.maximumKeyBytes / 5
        let page = JournalPage(Array(repeating: line, count: count), next: .init(cluster: 1, count: UInt64(count)))
        let text = Data(JournalJSON.text(of: page).readableBytesView)
        let list: JournalList = try JSONDecoder().decode(JournalList.self, from: text)
        #expect(text.count < JournalJSON.maximumBytes + 7 * Rule.maximumKeyBytes)
        #expect(list.lines.count < count && list.next == list.lines.last?.cursor)
    }

    @Test func badLabelsCountNothing() async throws {
        func labels(_ pairs: some Sequence<String>) -> String { #","labels":{\#(pairs.joined(separator: ","))}"# }
        func label(bytes: Int) -> String { labels([#""n":"\#(String(repeating: "v", count: bytes - 1))""#]) }
        try await Till.run { (till) async throws in
            for path in ["acquire", "reserve", "charge"] {
                for (body, id, text): (String, String?, String) in [
                    (Till.call(1, Self.large), nil, "labels need an 'Idempotency-Key'"),
                    (Till.call(1, labels((1...9).map { #""\#($0)":"""# })), "a", "8 labels"),
                    (Till.call(1, label(bytes: 513)), "a", "512"), (Till.call(1, labels([#""":"v""#])), "a", "name"),
                    (Till.call(1, labels([#""n":"a""#, #""\u006e":"b""#])), "a", "two labels have one name"),
                    (Till.call(1, labels([#""n":1"#])), "a", "expected a string"),
                    (Till.call(1, #","labels":["n"]"#), "a", "field 'labels': expected an object"),
                    (Till.call(1, Self.large + Self.large), "a", "'labels' is given twice"),
                    (#"{"permits":[\#(Till.call(1, Self.large))]}"#, "a", "put 'labels' next to 'permits'"),
                ] {
                    let answer: Answer = try await till.post(path, body, id: id)
                    #expect(answer.status == 400 && answer.body.contains(text), "\(path) \(body): \(answer)")
                }
            }
            let invalid: [UInt8] = Array(#"{"rule":"sold","key":"k","labels":{"n":""#.utf8) + [0xFF] + #""}}"#.utf8
            let answer: Answer = try await Client.connect(port: till.bench.port) {
                try await $0.call("POST", "/v1/acquire", invalid, headers: ["Idempotency-Key: a"])
            }
            #expect(answer.status == 400 && answer.body.contains("not valid UTF-8"), "\(answer)")
            #expect(try await till.used() == 0)
            for (id, most) in [("a", label(bytes: 512)), ("b", labels((1...8).map { #""\#($0)":"""# }))] {
                #expect(try await till.post("acquire", Till.call(1, most), id: id).status == 200)
            }
            // A rule without a journal ignores them.
            #expect(try await till.post("acquire", #"{"rule":"api","key":"k"\#(Self.large)}"#, id: "c").status == 200)
            #expect(try await till.journal().lines.map { $0.labels?.count } == [nil, 1, 8])
        }
    }

    @Test func aReaderPagesWaitsAndAcknowledges() async throws {
        try await Till.run { (till) async throws in
            for id in ["a", "b", "c"] { try await till.post("acquire", Till.call(1), id: id) }
            let first: JournalList = try await till.journal("top=2")
            #expect(first.lines.map(\.number) == [1, 2] && first.next == first.lines[1].cursor && first.missed == nil)
            let rest: JournalList = try await till.journal("after=" + first.next)
            #expect(rest.lines.map(\.id) == ["b", "c"])
            #expect(try await till.journal("after=now").next == rest.next)
            for _ in 0..<2 {
                let answer: Answer = try await till.post("journal/acknowledge", #"{"through":"\#(first.next)"}"#)
                #expect(answer.body == #"{"waiting":2,"outboxUsed":0.0}"#)
            }
            #expect(try await till.journal() == rest)
            #expect(try await till.journal("after=" + first.lines[0].cursor).missed == true)

            let looks: Int = till.bench.control.state.withLock { $0.looksForLines }
            async let waiting: JournalList = till.journal("waitMs=60000&after=" + rest.next)
            while till.bench.control.state.withLock({ $0.looksForLines < looks + 2 }) {
                try await Task.sleep(for: .milliseconds(5))
            }
            try await till.post("acquire", Till.call(1), id: "d")
            let ids: [String?] = try await waiting.lines.map(\.id)
            #expect(ids == ["d"])
        }
    }

    @Test func mistakesAndANodeThatIsCutOff() async throws {
        try await Till.run { (till) async throws in
            let cursor: String = try await till.journal().next
            let ofNotices: String = Notice.Cursor(cluster: 3, count: 1).description
            for (value, text): (String, String) in [
                (String(cursor.dropLast()), "damaged"), (ofNotices, "foreign-cursor"),
                (JournalPage.Cursor(cluster: ~4, count: 1).description, "foreign-cursor"),
            ] {
                let answers: [Answer] = try await [
                    till.bench.call("GET", "/v1/journal?after=" + value),
                    till.post("journal/acknowledge", #"{"through":"\#(value)"}"#),
                ]
                for answer in answers { #expect(answer.status == 422 && answer.body.contains(text), "\(answer)") }
            }
            let ahead: String = JournalPage.Cursor(cluster: ~3, count: 2).description
            #expect(try await till.post("journal/acknowledge", #"{"through":"\#(ahead)"}"#).status == 422)
            for body in ["{}", #"{"through":1}"#, #"{"after":"\#(cursor)"}"#] {
                #expect(try await till.post("journal/acknowledge", body).status == 400)
            }
            for query in ["top=10001", "top=0", "waitMs=60001", "rule=sold"] {
                #expect(try await till.bench.call("GET", "/v1/journal?" + query).status == 400)
            }
            #expect(try await till.journal("top=10000").lines.count == 1)
            till.bench.control.state.withLock { $0.readiness = .notReady("no leader") }
            #expect(try await till.bench.call("GET", "/v1/journal?waitMs=60000").status == 503)
        }
    }
}
