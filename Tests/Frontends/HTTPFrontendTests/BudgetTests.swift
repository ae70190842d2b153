import FrontendTestSupport
import MillraceConnections
import MillraceLimiterCore
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

@Suite(.inRealTime, .timeLimit(.minutes(10))) struct BudgetTests {
    static func beginning(_ kilobytes: Int) -> [UInt8] {
        Array("PUT /v1/rules HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4000000\r\n\r\n".utf8)
            + Array(repeating: 0x20, count: kilobytes << 10)
    }

    @Test func theLargestUnfinishedBodyLosesItsMemory() async throws {
        let budget = BufferBudget(maximumBytes: 600 << 10)
        try await Bench.run(.init(port: 0, budget: budget)) { bench in
            try await Client.connect(port: bench.port) { greedy in
                try await greedy.send(Self.beginning(500))
                while budget.heldBytes < 490 << 10 { try await Task.sleep(nanoseconds: 1_000_000) }
                #expect(try await bench.acquire(AcquireTests.call).status == 200, "small requests need no allotment")
                let rule = #"{"rate":{"tokens":1,"per":"1s"}}"# + String(repeating: " ", count: 200 << 10)
                #expect(try await bench.call("PUT", "/v1/rules/a", rule).status == 200)
                let answer = try await greedy.answer()
                #expect(answer.status == 503)
                #expect(answer.body.contains("short of memory"))
            }
            while budget.heldBytes > 0 { try await Task.sleep(nanoseconds: 1_000_000) }
        }
    }

    @Test func aLongHeadStillCountsWhenTheDecoderHasStopped() async throws {
        let budget = BufferBudget()
        try await Bench.run(.init(port: 0, budget: budget)) { bench in
            // It never reads, so it does not close its side when the node does.
            let client = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .channelOption(.autoRead, value: false).channelOption(.allowRemoteHalfClosure, value: true)
                .connect(host: "127.0.0.1", port: bench.port).get()
            let head = "GET /v1/check/api HTTP/1.1\r\nX:" + String(repeating: " ", count: 60_000)
            try await client.writeAndFlush(
                ByteBuffer(string: head + "a\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\nx\n\n"))
            while bench.handler.submitted.isEmpty { try await Task.sleep(nanoseconds: 1_000_000) }
            // By the end of another request, the first one no longer counts for itself.
            #expect(try await bench.call("GET", "/healthz").status == 200)
            #expect(budget.heldBytes > 100_000)
            try await client.close()
        }
    }

    @Test func responsesNeedMemoryAsWell() async throws {
        try await Bench.run(.init(port: 0, budget: BufferBudget(maximumBytes: 20 << 10))) { bench in
            let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 1)
            let overrides = (0..<1000).map { Rule.Override(key: "key:\($0)", limit: limit) }
            _ = try await bench.control.apply([Rule(name: "many", limit: limit).overriding(overrides)], by: "test")
            let answer = try await bench.call("GET", "/v1/rules")
            #expect(answer.status == 503)
            #expect(answer.body.contains("short of memory"))
            let small = try await bench.call("GET", "/v1/rules/api")
            #expect(small.status == 200)
        }
    }

    enum Hoard: CaseIterable { case requests, answer, head }

    /// The client sends something, and never reads.
    @Test(arguments: Hoard.allCases) func whatAClientLeavesAtTheNodeCounts(hoard: Hoard) async throws {
        let budget = BufferBudget()
        try await Bench.run(.init(port: 0, budget: budget)) { bench in
            let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 1)
            let overrides = (0..<50).map { Rule.Override(key: String(repeating: "\($0) ", count: 1_000), limit: limit) }
            _ = try await bench.control.apply([Rule(name: "many", limit: limit).overriding(overrides)], by: "test")
            let text =
                switch hoard {
                case .requests: String(repeating: "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", count: 4_000)
                case .answer: "GET /v1/rules HTTP/1.1\r\nHost: localhost\r\n\r\n"
                case .head: "GET / HTTP/1.1\r\nX: " + String(repeating: "x", count: 15_000)
                }
            let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .channelOption(.autoRead, value: false).channelOption(.socketOption(.so_rcvbuf), value: 2_048)
                .connect(host: "127.0.0.1", port: bench.port).get()
            channel.writeAndFlush(ByteBuffer(string: text), promise: nil)
            for _ in 0..<5 {
                while budget.heldBytes < 15_000 { try await Task.sleep(nanoseconds: 1_000_000) }
                #expect(try await bench.call("GET", "/healthz").status == 200)
                // At most 64 KiB of input, 34 requests of 2.5 KiB, and 16 KiB plus two answers, or one of 140 KB.
                #expect(budget.heldBytes < 400_000, "only a few requests are decoded at a time")
            }
            try await channel.close()
            while budget.heldBytes > 0 { try await Task.sleep(nanoseconds: 1_000_000) }
        }
    }

    @Test func longRunsOfMarksAreNotCompared() async throws {
        #expect(RequestTarget("/a" + String(repeating: "%cc%81", count: 30)) != nil)
        #expect(RequestTarget("/a" + String(repeating: "%cc%81", count: 31)) == nil)
        try await Bench.run { bench in
            let type = "Content-Type: a" + String(repeating: "\u{301}", count: 31)
            let answer = try await bench.call("POST", "/v1/rules", headers: [type])
            #expect(answer.status == 415 && answer.body.contains("'a???"))
        }
    }

    @Test func whiteSpaceUpToItsLimitAndPastIt() async throws {
        try await Bench.run { bench in
            for (more, status) in [(-100, 200), (AcquireHandler.portionBytes, 400)] {
                let space = String(repeating: " ", count: AcquireHandler.maximumUndecodedBytes + more)
                let answer = try await bench.call("GET", "/healthz", headers: ["X:\(space)x"])
                #expect(answer.status == status)
            }
        }
    }

    /// With TLS, a connection can only be closed in both directions.
    private final class LikeTLS: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer

        func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
            if mode == .input {
                promise?.fail(ChannelError.operationUnsupported)
            } else {
                context.close(mode: mode, promise: promise)
            }
        }
    }

    @Test(arguments: [false, true])
    func aBodyThatStopsHalfWayLosesItsMemory(hasTLS: Bool) async throws {
        var configuration = HTTPServer.Configuration(port: 0, budget: BufferBudget(maximumBytes: 600 << 10))
        if hasTLS { configuration.prepareConnection = { try $0.pipeline.syncOperations.addHandler(LikeTLS()) } }
        let budget = configuration.budget
        try await Bench.run(configuration) { bench in
            try await Client.connect(port: bench.port) { first in
                try await first.send(Self.beginning(500))
                while budget.heldBytes < 490 << 10 { try await Task.sleep(nanoseconds: 1_000_000) }
                try await Client.connect(port: bench.port) { second in
                    try await second.send(Self.beginning(400))
                    let answer = try await first.answer()
                    #expect(answer.status == 503 && answer.body.contains("short of memory"))
                }
            }
        }
    }

    @Test func aBodyLargerThanTheBudgetIsRefused() async throws {
        try await Bench.run(.init(port: 0, budget: BufferBudget(maximumBytes: 100 << 10))) { bench in
            try await Client.connect(port: bench.port) { greedy in
                try await greedy.send(Self.beginning(200))
                let answer = try await greedy.answer()
                #expect(answer.status == 503)
            }
        }
    }

    @Test func connectionsUpToTheLimit() async throws {
        try await Bench.run(.init(port: 0, budget: BufferBudget(maximumConnections: 1))) { bench in
            try await Client.connect(port: bench.port) { first in
                #expect(try await first.call("GET", "/healthz").status == 200)
                try await Client.connect(port: bench.port) { second in
                    let answer = try await second.answer()
                    #expect(answer.status == 503)
                    #expect(answer.headers["connection"] == "close")
                    #expect(answer.body.contains("as many connections as it can take"))
                }
                #expect(try await first.call("GET", "/healthz").status == 200)
            }
        }
    }

    @Test func headersAtTheirLimitsAndPastThem() async throws {
        try await Bench.run { bench in
            let most = "X: " + String(repeating: "x", count: 63 << 10)
            let longest = try await bench.call("GET", "/healthz", headers: [most])
            #expect(longest.status == 200)
            let tooLong = try await bench.call(
                "GET", "/healthz", headers: [most, "Y: " + String(repeating: "y", count: 1 << 10)])
            #expect(tooLong.status == 400)
        }
    }

    /// A request that never ends must not keep the node from stopping.
    @Test func stoppingDoesNotWaitForHalfARequest() async throws {
        try await Bench.run(.init(port: 0, shutdownSeconds: 0)) { bench in
            try await Client.connect(port: bench.port) { slow in
                try await slow.send(Self.beginning(1))
                #expect(try await bench.call("GET", "/healthz").status == 200)
                await bench.shutDown()
                await #expect(throws: (any Error).self) { while true { _ = try await slow.answer() } }
            }
        }
    }
}
