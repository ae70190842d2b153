import FrontendTestSupport
import MillraceLimiterCore
import NIOHTTP1
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// The event loop answers calls with idempotency keys, as our clients send them, and answers as Hummingbird does.
@Suite(.inRealTime) struct QuickPathWithIDsTests {
    /// A client, which chooses the header fields and their order.
    enum Sender: CaseIterable, Sendable {
        case python, javaScript

        func request(id: [UInt8], body: String) -> [UInt8] {
            let (before, after): (String, String) =
                switch self {
                case .python: ("Host: 127.0.0.1:8080\r\nContent-Type: application/json\r\n", "Content-Length")
                case .javaScript:
                    (
                        "host: 127.0.0.1:8080\r\nconnection: keep-alive\r\n",
                        "Content-Type: application/json\r\naccept: */*\r\naccept-language: *\r\n"
                            + "sec-fetch-mode: cors\r\nuser-agent: node\r\naccept-encoding: gzip, deflate\r\n"
                            + "content-length"
                    )
                }
            let start: String = "POST /v1/acquire HTTP/1.1\r\n\(before)Idempotency-Key: "
            let end: String = "\r\n\(after): \(body.utf8.count)\r\n\r\n\(body)"
            return Array(start.utf8) + id + Array(end.utf8)
        }
    }

    /// A server that has the quick path, and one that has not. Their rule `sold` admits 10 tokens a month, and has
    /// a journal.
    private struct Servers {
        let quick: Bench
        let slow: Bench
        let sender: Sender

        static func run(for sender: Sender, _ body: (Servers) async throws -> Void) async throws {
            let rule: Rule = try Rule(name: "sold", limit: Limit(tokens: 100, per: 1_000_000_000, burst: 100))
                .with(quotas: [Quota(tokens: 10, per: .calendar(.month))])
                .keeping(Bookkeeping().journaling(.calendar(.month)))
            try await Bench.run { (quick) async throws in
                try await Bench.run(hasQuickPath: false) { (slow) async throws in
                    for bench in [quick, slow] { _ = try await bench.control.apply([rule], by: "test") }
                    try await body(Servers(quick: quick, slow: slow, sender: sender))
                }
            }
        }

        /// Sends a call to both, and expects the same bytes. Returns its status, whether it is a replay, and which way
        /// it has taken to the runtime.
        func call(id: some Sequence<UInt8>, _ fields: String = "") async throws -> String {
            let request: [UInt8] = sender.request(id: Array(id), body: #"{"rule":"sold","key":"k"\#(fields)}"#)
            let earlier: Int = quick.handler.sinks.count
            let answer: String = try await Client.exchange([request], port: quick.port)
            let other: String = try await Client.exchange([request], port: slow.port)
            // A rate's time of reset follows the machine's wall clock, which moves on between the two calls.
            let time = #/"resetsAt":"[^"]*"/#
            #expect(
                answer.replacing(time, with: "", maxReplacements: 1)
                    == other.replacing(time, with: "", maxReplacements: 1))
            let status: Substring = answer.dropFirst("HTTP/1.1 ".count).prefix(3)
            let replay: [String] = answer.contains("Idempotent-Replayed: true") ? ["replayed"] : []
            let ways: [String] = quick.handler.sinks.dropFirst(earlier).map { $0 is AcquireMailbox ? "quick" : "slow" }
            return ([String(status)] + replay + ways).joined(separator: " ")
        }
    }

    @Test(arguments: Sender.allCases)
    func callsReplaysAndConflictsTakeTheQuickPath(sender: Sender) async throws {
        let ids: [String] = [
            "5978230d-97a1-48f1-87d3-f1e1bebdb7c9", "order 7", "commande-é-😀",
            String(repeating: "a", count: IdempotencyKey.maximumBytes),
        ]
        try await Servers.run(for: sender) { (servers) async throws in
            for id in ids {
                var answers: [String] = []
                for cost in [2, 2, 1] { answers.append(try await servers.call(id: id.utf8, #","cost":\#(cost)"#)) }
                #expect(answers == ["200 quick", "200 replayed quick", "422 quick"], "\(id)")
            }
            // Two tokens are left. A refusal does not use up its id.
            let refused: String = try await servers.call(id: "last".utf8, #","cost":3"#)
            let admitted: String = try await servers.call(id: "last".utf8, #","details":true,"waitMs":0"#)
            #expect([refused, admitted] == ["429 quick", "200 quick"])
        }
    }

    @Test(arguments: Sender.allCases)
    func anAttemptAndLabelsStayOnTheQuickPath(sender: Sender) async throws {
        try await Servers.run(for: sender) { (servers) async throws in
            let labels: String = #","labels":{"model":"large"}"#
            let first: String = try await servers.call(id: "a\r\nMillrace-Attempt: 5f4f".utf8, labels)
            let second: String = try await servers.call(id: "a\r\nmillrace-attempt: 5f4f".utf8, labels)
            #expect([first, second] == ["200 quick", "200 replayed quick"])
            let request: PendingRequest = try #require(servers.quick.handler.submitted.first)
            #expect(request.attempt == Attempt("5f4f") && request.note?.contents.id == [0x61])
        }
    }

    /// A call that may wait for its turn needs a task, so Hummingbird takes it.
    @Test func anIDIsTheSameInBothWays() async throws {
        try await Servers.run(for: .python) { (servers) async throws in
            for id in ["plain", "order 7", "a\tb", "commande-é-😀", "a\u{FFFD}", #""a b";x=1"#] {
                let first: String = try await servers.call(id: id.utf8)
                let second: String = try await servers.call(id: id.utf8, #","waitMs":1000"#)
                #expect([first, second] == ["200 quick", "200 replayed slow"], "\(id)")
            }
        }
    }

    /// The decoder would make one id of `café` and `cafè` in Latin-1.
    @Test(arguments: ["caf", "a\r\nMillrace-Attempt: caf"], ["", #","waitMs":1000"#])
    func anIDThatIsNotUTF8IsRefused(start: String, fields: String) async throws {
        try await Servers.run(for: .python) { (servers) async throws in
            let request: [UInt8] = servers.sender.request(
                id: Array(start.utf8) + [0xE9], body: #"{"rule":"sold","key":"k"\#(fields)}"#)
            let answer: String = try await Client.exchange([request], port: servers.quick.port)
            #expect(answer.hasPrefix("HTTP/1.1 400") && answer.contains("not valid UTF-8"), "\(answer)")
            #expect(servers.quick.handler.sinks.isEmpty)
        }
    }

    @Test(arguments: 1...5)
    func aCharacterMayArriveInPieces(length: Int) {
        func id(after bytes: [UInt8]) -> String? {
            var check = EncodingCheck()
            for start in stride(from: 0, to: bytes.count, by: length) {
                bytes[start...].prefix(length).withUnsafeBytes { check.read($0) }
            }
            var part: HTTPServerRequestPart = .head(
                .init(version: .http1_1, method: .POST, uri: "/", headers: ["idempotency-key": "\u{FFFD}"]))
            check.clearDamagedIDs(of: &part)
            return if case .head(let head) = part { head.headers.first(name: "idempotency-key") } else { nil }
        }
        #expect(id(after: Array("aé😀\u{FFFD}😀é\r\n".utf8)) == "\u{FFFD}")
        for wrong: [UInt8] in [[0xE9], [0x80], [0xF0, 0x9F, 0x98], [0xC3, 0xC3, 0xA9], [0xC3, 0x41, 0xA9]] {
            #expect(id(after: Array("aé".utf8) + wrong + [0x0D, 0x0A]) == "", "\(wrong)")
        }
    }

    @Test(arguments: Sender.allCases)
    func badIDsNeverReachTheRuntime(sender: Sender) async throws {
        let tooLong: [UInt8] = Array(repeating: UInt8(ascii: "a"), count: IdempotencyKey.maximumBytes + 1)
        let ids: [[UInt8]] = [[], Array(#""""#.utf8), tooLong, Array("a\r\nIdempotency-Key: b".utf8)]
        try await Servers.run(for: sender) { (servers) async throws in
            for id in ids {
                let answer: String = try await servers.call(id: id)
                #expect(answer == "400", "\(id)")
            }
        }
    }
}
