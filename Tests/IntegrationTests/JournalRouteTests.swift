import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// The routes for undo, progress, notices of credits and the journal. Each call goes to another node.
    @Suite(.timeLimit(.minutes(5)))
    struct JournalRouteTests {
        private final class Desk {
            let cluster: ClusterHarness
            private var calls: Int = 0

            init(_ cluster: ClusterHarness) { self.cluster = cluster }

            @discardableResult
            func send(_ line: String, _ body: String? = nil, id: String? = nil, status: Int = 200) throws -> HTTPAnswer
            {
                calls += 1
                var fields: [String: String] = ["Millrace-User": "eve", "User-Agent": "test"]
                if let id { (fields["Idempotency-Key"], fields["Millrace-Attempt"]) = (id, "1") }
                let answer: HTTPAnswer = try HTTPCall.send(
                    line, port: cluster.nodes[calls % 3].httpPort, headers: fields, body: body)
                try #require(answer.status == status, "\(line): \(answer)")
                return answer
            }

            func journal(_ query: String = "") throws -> JournalList {
                try JSONDecoder().decode(JournalList.self, from: Data(send("GET /v1/journal?" + query).body.utf8))
            }
        }

        private static let rules: String = """
            {"rules":[{"name":"llm","quota":"100/720h","journal":"720h","notifyAtCredits":[10],
                       "plans":{"trial":{"quota":"100/720h"}}}]}
            """

        private func call(_ cost: Int, _ more: String = "") -> String {
            #"{"rule":"llm","key":"ann","cost":\#(cost)\#(more)}"#
        }

        @Test("Every change of a bill is a line with its id, and all nodes have the same lines")
        func customer() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(Self.rules)
                let desk = Desk(cluster)
                try desk.send("POST /v1/rules/llm/keys/ann/grant", #"{"tokens":30,"lasting":true}"#, id: "payment")
                try desk.send("POST /v1/acquire", call(105), id: "failed")
                #expect(try desk.send("POST /v1/undo", call(105), id: "failed").json["outcome"] as? String == "undone")

                let stream: String = call(80, #","ttlMs":4000,"labels":{"model":"large"}"#)
                let held: String = try #require(desk.send("POST /v1/reserve", stream, id: "chat").json["id"] as? String)
                try desk.send("POST /v1/reserve/\(held)/progress", #"{"used":70}"#)
                let before: String = try desk.journal().next
                #expect(try desk.journal("waitMs=9000&after=" + before).lines.map(\.kind) == ["expire"])
                let late: HTTPAnswer = try desk.send("POST /v1/reserve/\(held)/commit", #"{"actual":75}"#)
                #expect(late.json["returned"] as? Int == 5)
                try desk.send("POST /v1/refund", call(25), id: "sorry")
                try desk.send("POST /v1/charge", call(75), id: "rest")

                let redis: RESPClient = try cluster.nodes[1].client()
                let start: String = "*5\r\n$10\r\nMR.ACQUIRE\r\n$3\r\nllm\r\n$2\r\n"
                let (key, id): ([UInt8], [UInt8]) = ([0xFF, 0], [0x22, 0, 0xC3])
                let parts: [[UInt8]] = [Array(start.utf8), key, Array("\r\n$2\r\nID\r\n$3\r\n".utf8), id, [13, 10]]
                try redis.socket.write(parts.flatMap(\.self))
                _ = try redis.reply()
                _ = try redis.ask("MR.ACQUIRE", "llm", "bob", "2", "ID", "by-redis")

                let journal: JournalList = try desk.journal()
                for _ in 0..<2 { #expect(try desk.journal() == journal) }
                let texts: [String] = journal.lines.map { line in
                    let figures: [Int64?] = [line.tokens, line.usedAfter, line.credits, line.creditsAfter]
                    let words: [String?] = [line.kind, line.key, line.id, line.labels?["model"], line.by, line.reason]
                    return (words + figures.map { $0.map(String.init) }).compactMap(\.self).joined(separator: " ")
                }
                #expect(
                    texts == [
                        "break started", "credits ann payment user:eve 0 0 30 30", "call ann failed 105 105 -5 25",
                        "undo ann failed -105 0 5 30", "reserve ann chat large 80 80 0 30",
                        "expire ann chat large -10 70 0 30", "commit ann chat large 5 75 0 30",
                        "refund ann sorry user:eve -25 50 0 30",
                        "charge ann rest 75 125 -25 5", #"call \xff\x00 "\x00\xc3 1 1 0 0"#,
                        "call bob by-redis 2 2 0 0",
                    ])
                let rows = try desk.send("GET /v1/rules/llm/keys/ann/usage").json["usage"] as? [[String: Any]]
                #expect(rows?.map { $0["start"] as? String } == [journal.lines[8].window])

                let notices = try desk.send("GET /v1/notices?waitMs=0").json["notices"] as? [[String: Any]]
                #expect(notices?.map { [$0["credits"] as? Int, $0["percent"] as? Int] } == [[10, nil]])

                let node: ClusterHarness.Node = cluster.nodes[0]
                #expect(try node.metric("millrace_journal_waiting_lines") == 11)
                #expect(try node.metric("millrace_journal_oldest_age_seconds") >= 3)
                #expect(try node.metric("millrace_journal_outbox_used_ratio") > 0)
                let through: String = #"{"through":"\#(journal.lines[8].cursor)"}"#
                #expect(try desk.send("POST /v1/journal/acknowledge", through).json["waiting"] as? Int == 2)
                for _ in 0..<3 { #expect(try desk.journal().lines == Array(journal.lines[9...])) }
                #expect((try node.get("/v1/cluster").json["journal"] as? [String: Any])?["waitingLines"] as? Int == 2)
                let counters: [String] = ["journal_lines", "journal_dropped_lines", "expired_reservations"]
                #expect(try counters.map { try node.metric("millrace_\($0)_total") } == [11, 0, 1])

                let trial: String = #"{"plan":"trial","until":"14d","thenNewWindow":true}"#
                #expect(try desk.send("PUT /v1/rules/llm/keys/cy", trial).json["thenNewWindow"] as? Bool == true)
                #expect(try desk.send("GET /v1/keys/history?key=cy").body.contains(#""thenNewWindow":true"#))
            }
        }
    }
}
