import FrontendTestSupport
import MillraceAccessTokens
import MillraceConnections
import MillraceLimiterCore
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Event loops answer plain requests for tokens, and Hummingbird the others. Clients must not see a difference.
@Suite(.inRealTime) struct QuickPathTests {
    static let head = "POST /v1/acquire HTTP/1.1\r\nHost: localhost\r\n"

    static func acquire(_ body: String, _ fields: String = "") -> String {
        "\(head)\(fields)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    static let plain = acquire(AcquireTests.call)
    static let healthz = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"

    /// What clients send on one connection, before they close their side.
    static let corpus: [String] =
        [
            // Valid: admitted, refused, looking, with a shadow, with escapes.
            plain, String(repeating: plain, count: 6), acquire(#"{"rule":"api","key":"k","cost":0}"#),
            acquire(#"{"rule":"shadow","key":"k","cost":4}"#) + acquire(#"{"rule":"shadow","key":"k"}"#),
            acquire(#"{"rule":"\u0061pi","key":"é😀"}"#),
            // Refused, with the type of a problem.
            acquire(#"{"rule":"api","key":"p","cost":4}"#)
                + acquire(#"{"rule":"api","key":"p"}"#, "accept: text/html, application/problem+json;q=0.5\r\n")
                + acquire(#"{"rule":"api","key":"p"}"#, "Accept: application/problem+json;q=0\r\n")
                + acquire(#"{"rule":"api","key":"p"}"#, "Accept: */*\r\nAccept: application/problem+json\r\n"),
            // Requests that wait, and several permits.
            acquire(#"{"rule":"slow","key":"k","cost":4}"#) + acquire(#"{"rule":"slow","key":"k","cost":1}"#) + plain,
            acquire(#"{"permits":[{"rule":"api","key":"m"},{"rule":"api","key":"n"}]}"#) + plain,
            String(
                repeating: acquire(
                    #"{"permits":[{"rule":"api","key":"o","cost":3},{"rule":"shadow","key":"o"}],"details":true}"#),
                count: 2),
            acquire(#"{"permits":[{"rule":"api","key":"q","cost":3},{"rule":"api","key":"q","cost":3}]}"#) + plain,
            // Proxies.
            String(repeating: "HEAD /v1/auth-request/api HTTP/1.1\r\nX-Forwarded-For: ::1, 192.0.2.7\r\n\r\n", count: 5)
                + "GET /v1/check/api/a?b HTTP/1.1\r\nX-Forwarded-For: 192.0.2.7\r\nAccept: application/problem+json\r\n\r\n",
            "POST /v1/check/api HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}HEAD /v1/check/apu HTTP/1.1\r\n\r\n" + plain,
            "GET /v1/check/slow HTTP/1.1\r\nUpgrade: h2c\r\n\r\n" + plain,
            // Mixed routes.
            plain + healthz + plain + "HEAD /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n" + plain,
            healthz + healthz + plain + "GET /v1/acquire HTTP/1.1\r\n\r\n" + "POST /v1/acquire?a=b HTTP/1.1\r\n\r\n",
            // Bodies: none, chunked, with trailers, expected, up to the limit of plain requests and past it.
            head + "\r\n", head + "Content-Length: 0\r\n\r\n" + plain,
            head + "Transfer-Encoding: chunked\r\n\r\n5\r\n{\"rul\r\n0\r\nX: y\r\n\r\n" + plain,
            acquire(AcquireTests.call, "Expect: 100-continue\r\n") + plain,
            acquire(AcquireTests.call + String(repeating: " ", count: PlainRequest.maximumBytes - 39)) + plain,
            acquire(AcquireTests.call + String(repeating: " ", count: PlainRequest.maximumBytes - 38)) + plain,
            acquire(AcquireTests.call + String(repeating: " ", count: 70_000)) + plain,
            // Invalid bodies.
            acquire("{}"), acquire(#"{"rule":"apu","key":"k"}"#) + plain, acquire(#"{"rule":"api","key":""}"#) + plain,
            acquire(#"{"rule":"api","key":"k","cost":5}"#) + plain,
            // Connections that end.
            acquire(AcquireTests.call, "Connection: keep-alive\r\n") + plain,
            acquire(AcquireTests.call, "Connection: close\r\n") + plain,
            acquire(AcquireTests.call, "Connection: Close\r\n") + plain,
            plain.replacing("1.1", with: "1.0") + plain, plain.replacing("1.1", with: "2.0"),
            // Other sites and other hosts.
            acquire(AcquireTests.call, "Origin: http://evil.example\r\n") + plain,
            plain.replacing("localhost", with: "evil.example") + plain, plain.replacing("localhost", with: "127.0.0.1"),
            acquire(AcquireTests.call, "Host: evil.example\r\n"), plain.replacing("Host: localhost\r\n", with: ""),
            // Unfinished or malformed.
            String(plain.dropLast(5)), plain + plain.dropLast(5), head, plain + "nonsense\r\n\r\n", "\r\n\r\n" + plain,
            acquire(AcquireTests.call, "Content-Length: 5\r\n"), acquire(AcquireTests.call, "X y: z\r\n") + plain,
            plain + head + "Content-Length: -1\r\n\r\n", plain + head + "Content-Length: 99999999999999999999\r\n\r\n",
        ]

    /// Runs a test with a server that has the quick path, and one that has not.
    private static func compare(
        _ access: HTTPServer.Configuration = .init(port: 0), _ body: (Bench, Bench) async throws -> Void
    ) async throws {
        try await Bench.run(access) { quick in
            try await Bench.run(access, hasQuickPath: false) { slow in try await body(quick, slow) }
        }
    }

    /// Lets a node decide two requests for a key alone.
    private static func lend(_ bench: Bench, key: String) throws {
        let directory = try #require(bench.path.directory)
        let names = (rule: Array("api".utf8), key: Array(key.utf8))
        let found = directory.bucket(rule: names.rule.span.bytes, key: names.key.span.bytes)
        let bucket = try #require(found)
        let scaled = directory.drift.longest(bench.clock.now.ns)
        let start = AxisTime(ns: scaled)
        bench.path.withTable(for: bucket.id) { table in
            let isInstalled = table.install(
                bucket.id, span: (start, start + 2 * bucket.terms.emissionInterval),
                tat: start + bucket.terms.tolerance, base: 0, tag: 1, scaled: scaled)
            #expect(isInstalled)
        }
    }

    @Test func bothWaysGiveTheSameBytes() async throws {
        try await Self.compare { quick, slow in
            for bench in [quick, slow] { try Self.lend(bench, key: "user:42") }
            for text in Self.corpus {
                // At once, and in two parts that may arrive separately.
                for parts in [[text], [String(text.prefix(text.count * 2 / 3)), String(text.suffix(text.count / 3))]] {
                    let answers = try await Client.exchange(parts.map { Array($0.utf8) }, port: quick.port)
                    let others = try await Client.exchange(parts.map { Array($0.utf8) }, port: slow.port)
                    #expect(answers == others, "\(text.prefix(300))")
                }
            }
            #expect(quick.handler.submitted.map(\.cost) == slow.handler.submitted.map(\.cost))
        }
    }

    @Test func bothWaysGiveTheSameBytesForRandomInput() async throws {
        let words = [
            "\r\n", "\r\n\r\n", " ", ":", "POST", "HTTP/1.1", "Content-Length: ", "Host: ", "Connection: close\r\n",
            "Expect: 100-continue\r\n", "Transfer-Encoding: chunked\r\n", "{", "\"", "Origin: null\r\n",
        ]
        let seed = UInt64.random(in: 0 ... .max)
        var mutator = Mutator(corpus: Self.corpus.filter { $0.utf8.count < 2_000 }, words: words, seed: seed)
        try await Self.compare { quick, slow in
            for n in FuzzRun("HTTP/1 connections", usually: 100) {
                let bytes = mutator.next()
                let answers = try await Client.exchange([bytes], port: quick.port)
                let others = try await Client.exchange([bytes], port: slow.port)
                #expect(answers == others, "seed \(seed), input \(n): \(String(decoding: bytes, as: UTF8.self))")
                if answers != others { return }
            }
        }
    }

    /// One kind is answered on the connection's event loop, and the other on another thread.
    @Test func answersToCallsAndToOtherRequestsKeepTheirOrder() async throws {
        let pair: [UInt8] =
            Client.Session.request("GET", "/healthz", []) + Client.Session.request("POST", "/v1/undo", [])
        try await Bench.run { (bench) async throws in
            let text: String = try await Client.exchange(
                [Array(repeatElement(pair, count: 100).joined())], port: bench.port)
            let statuses: [Substring] = text.matches(of: #/HTTP/1.1 (\d+)/#).map(\.1)
            #expect(statuses == Array(repeatElement(["200", "400"], count: 100).joined()))
        }
    }

    @Test func tokensAreCheckedInBothWays() async throws {
        var configuration = HTTPServer.Configuration(port: 0)
        configuration.access = PortAccess(password: "secret", setting: "--token")
        try await Self.compare(configuration) { quick, slow in
            for (fields, isKnown) in [
                ("", false), ("Authorization: Bearer secret\r\n", true), ("authorization: bEARER secret\r\n", true),
                ("Authorization: secret\r\n", false), ("Authorization: Bearer \r\n", false),
                ("Authorization: Bearer wrong\r\n", false), ("Authorization: Basic secret\r\n", false),
                ("Authorization: Bearer secret \r\n", true),
                ("Authorization: Bearer secret\r\nAuthorization: Bearer secret\r\n", false),
            ] {
                let bytes = Array(Self.acquire(AcquireTests.call, fields).utf8)
                let answer = try await Client.exchange([bytes], port: quick.port)
                #expect(try await answer == Client.exchange([bytes], port: slow.port), "\(fields)")
                #expect(answer.contains(" 401 ") == !isKnown, "\(fields)")
            }
        }
    }

    /// Answers keep the order of the requests, even if the first one waits for the key's owner.
    @Test func laterRequestsWaitForTheAnswer() async throws {
        try await Self.compare { quick, slow in
            var answers: [String] = []
            for bench in [quick, slow] {
                bench.handler.hold()
                let bytes = Array((Self.plain + Self.healthz + Self.plain + "nonsense\r\n\r\n").utf8)
                async let answer = Client.exchange([bytes], port: bench.port)
                while bench.handler.submitted.isEmpty { try await Task.sleep(nanoseconds: 1_000_000) }
                // The event loop answers without a task that waits.
                #expect(bench.pending.count == (bench.port == quick.port ? 0 : 1))
                bench.handler.release()
                answers.append(try await answer)
            }
            #expect(answers[0] == answers[1])
            #expect(answers[0].matches(of: #/HTTP/1.1 (\d+)/#).map(\.1) == ["200", "200", "200", "400"])
        }
    }

    /// A client that does not read stops the server from answering, and gets all answers once it reads.
    @Test func aSlowReaderGetsAllAnswers() async throws {
        var configuration = HTTPServer.Configuration(port: 0)
        configuration.prepareConnection = { channel in
            try channel.syncOptions?.setOption(.socketOption(.so_sndbuf), value: 4 << 10)
        }
        try await Bench.run(configuration) { bench in
            let requests = (0..<2_000).map { Self.acquire(#"{"rule":"api","key":"k\#($0)","cost":\#($0 % 5)}"#) }
            let answer = try await Client.exchange(
                [Array((requests.joined() + Self.healthz).utf8)], port: bench.port, receiveBuffer: 4 << 10)
            let remaining = answer.matches(of: #/"remaining":(\d)/#).map { String($0.1) }
            #expect(remaining == (0..<2_000).map { "\(4 - $0 % 5)" })
            #expect(answer.hasSuffix(#"{"status":"ok"}"#))
        }
    }

    /// Answers are flushed at the end of the event loop's turn, and a close may get there first.
    @Test func closingSendsTheAnswersOfTheSameTurn() async throws {
        final class Closer: ChannelInboundHandler {
            typealias InboundIn = ByteBuffer

            func channelRead(context: ChannelHandlerContext, data: NIOAny) {
                let endsRequest = unwrapInboundIn(data).readableBytesView.last == UInt8(ascii: "}")
                if endsRequest {
                    context.eventLoop.execute { [channel = context.channel] in channel.close(promise: nil) }
                }
                context.fireChannelRead(data)
            }
        }
        var configuration = HTTPServer.Configuration(port: 0)
        configuration.prepareConnection = { try $0.pipeline.syncOperations.addHandler(Closer()) }
        try await Bench.run(configuration) { bench in
            try Self.lend(bench, key: "user:42")
            try await Client.connect(port: bench.port) { session in
                try await session.send(Array(Self.plain.utf8))
                let answer = try await session.answer()
                #expect(answer.status == 200)
            }
        }
    }

    @Test func idleConnectionsAreClosed() async throws {
        try await Bench.run(.init(port: 0, idleSeconds: 1)) { bench in
            bench.handler.hold()
            // On a busy machine, the first connection can be closed as idle before its request is sent.
            var hasArrived: Bool = false
            while !hasArrived {
                hasArrived = try await Client.connect(port: bench.port) { busy in
                    try? await busy.send(Array(Self.plain.utf8))
                    for _ in 0..<1_000 where bench.handler.submitted.isEmpty {
                        try await Task.sleep(for: .milliseconds(10))
                    }
                    guard !bench.handler.submitted.isEmpty else { return false }
                    try await expectIdleConnectionsToClose(at: bench.port)
                    bench.handler.release()
                    #expect(try await busy.answer().status == 200, "it has waited for an answer all the time")
                    return true
                }
            }
        }
    }

    private func expectIdleConnectionsToClose(at port: Int) async throws {
        for beginning in ["", String(Self.plain.dropLast(5)), Self.healthz, "GET /heal"] {
            try await Client.connect(port: port) { idle in
                _ = await #expect(throws: (any Error).self) {
                    try await idle.send(Array(beginning.utf8))
                    while true { _ = try await idle.answer() }
                }
            }
        }
    }

    @Test func stoppingWaitsForTheAnswer() async throws {
        try await Bench.run { bench in
            bench.handler.hold()
            try await Client.connect(port: bench.port) { session in
                try await session.send(Array(Self.plain.utf8))
                while bench.handler.submitted.isEmpty { try await Task.sleep(nanoseconds: 1_000_000) }
                async let stopped: Void = bench.shutDown()
                while (try? await Client.connect(port: bench.port) { _ in }) != nil {
                    try await Task.sleep(nanoseconds: 1_000_000)
                }
                bench.handler.release()
                #expect(try await session.answer().status == 200)
                await stopped
            }
        }
    }

    @Test(arguments: [
        ("", true), ("content-type: text/plain\r\nUser-Agent: x", true), ("CONNECTION: Keep-Alive", true),
        ("Connection: close", false), ("Connection: upgrade", false), ("Upgrade: h2c", false), ("Expect: x", false),
        ("Origin: null", false), ("Transfer-Encoding: identity", false), ("Host: a", true),
        ("Host: a\r\nHost: a", false),
        ("Accept: a\r\nAccept: b", false), ("Content-Length: 1", false),
    ]) func plainRequests(fields: String, isPlain: Bool) {
        for (length, isShort) in [(PlainRequest.maximumBytes, true), (PlainRequest.maximumBytes + 1, false)] {
            var head = HTTPRequestHead(version: .http1_1, method: .POST, uri: "/v1/acquire")
            for field in fields.split(separator: "\r\n") {
                let parts = field.split(separator: ": ")
                head.headers.add(name: String(parts[0]), value: String(parts[1]))
            }
            head.headers.add(name: "Content-Length", value: "\(length)")
            #expect((PlainRequest(head) != nil) == (isPlain && isShort), "\(fields), \(length) bytes")
        }
    }
}

extension Client {
    /// Sends these bytes on a new connection, closes this side, and returns everything that the server sends, with the
    /// same date everywhere.
    ///
    /// It begins to read when the system has no more room for answers, if `receiveBuffer` says how much there is.
    static func exchange(_ parts: [[UInt8]], port: Int, receiveBuffer: Int32? = nil) async throws -> String {
        var bootstrap = ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connectTimeout(.minutes(5))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
        if let receiveBuffer {
            bootstrap = bootstrap.channelOption(.socketOption(.so_rcvbuf), value: .init(receiveBuffer))
        }
        let channel = try await bootstrap.connect(host: "127.0.0.1", port: port) { channel in
            channel.eventLoop.makeCompletedFuture {
                try NIOAsyncChannel<ByteBuffer, ByteBuffer>(
                    wrappingChannelSynchronously: channel, configuration: .init(isOutboundHalfClosureEnabled: true))
            }
        }
        return try await channel.executeThenClose { inbound, outbound in
            async let sending: Void = {
                for (i, part) in parts.enumerated() {
                    if i > 0 { try await Task.sleep(nanoseconds: 1_000_000) }
                    try await outbound.write(ByteBuffer(bytes: part))
                }
                outbound.finish()
            }()
            var received = ByteBuffer()
            // The server may close the connection while this side sends.
            do { for try await var part in inbound { received.writeBuffer(&part) } } catch is IOError {}
            try? await sending
            return String(buffer: received).replacing(#/Date: [^\r]*/#, with: "Date: now")
                .replacing(#/"resetsAt":"[^"]*"/#, with: #""resetsAt":"soon""#)
        }
    }
}
