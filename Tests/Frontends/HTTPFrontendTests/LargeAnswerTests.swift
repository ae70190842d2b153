import FrontendTestSupport
import MillraceConnections
import NIOCore
import NIOPosix
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Answers that are large, and callers that do not read them.
@Suite(.inRealTime, .timeLimit(.minutes(10))) struct LargeAnswerTests {
    private static let padding = 8 << 20

    @Test func aBackupIsLargerThanTheBudgetAndStatesItsLength() async throws {
        try await Bench.run(.init(port: 0, budget: BufferBudget(maximumBytes: 512 << 10))) { bench in
            bench.control.state.withLock { $0.backupPadding = Self.padding }
            let head = try await bench.call("HEAD", "/v1/backup")
            let saved = try await bench.call("GET", "/v1/backup")
            #expect(saved.status == 200 && saved.body.utf8.count == 8 + Self.padding)
            #expect(head.headers["content-length"] == "\(8 + Self.padding)")
        }
    }

    @Test func unreadBackupsShareOneCopyAndMakeWayForTheNext() async throws {
        let budget = BufferBudget()
        try await Bench.run(.init(port: 0, budget: budget)) { bench in
            bench.control.state.withLock { $0.backupPadding = Self.padding }
            var idle: [any Channel] = []
            for _ in 0..<40 {
                let client = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                    .channelOption(.autoRead, value: false).connect(host: "127.0.0.1", port: bench.port).get()
                try await client.writeAndFlush(ByteBuffer(string: "GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n"))
                idle.append(client)
            }
            while bench.control.state.withLock({ $0.backups }) == 0 { try await Task.sleep(for: .milliseconds(1)) }
            bench.control.state.withLock { $0.backupPadding += 1 }
            let saved = try await bench.call("GET", "/v1/backup")
            #expect(saved.body.utf8.count == 9 + Self.padding, "it is not one that was begun before the request")
            #expect(bench.control.state.withLock { $0.backups } < 10 && budget.heldBytes < Self.padding)
            for client in idle { try? await client.close() }
        }
    }

    private final class Pages: Sendable {
        let counts = Mutex((now: 0, most: 0, all: 0))
    }

    @Test func onlyAFewReadersHoldAPageAtOnce() async throws {
        let poll = LongPoll(for: "pages")
        let pages = Pages()
        let channel = try await DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .bind(host: "127.0.0.1", port: 0).get()
        let read: @Sendable () async throws -> Void = {
            let memory = RequestMemory(budget: BufferBudget(), channel: channel)
            defer { memory.end() }
            try await RequestMemory.$current.withValue(memory) {
                _ = try await poll.page(within: .zero, client: channel, hasNews: { $0 }) { (_: Bool?) throws(Problem) in
                    pages.counts.withLock { $0 = ($0.now + 1, max($0.most, $0.now + 1), $0.all + 1) }
                    return true
                }
            }
            // The page is being rendered.
            try await Task.sleep(for: .milliseconds(2))
            pages.counts.withLock { $0.now -= 1 }
        }
        try await withThrowingTaskGroup { group in
            for _ in 0..<100 { group.addTask { try await read() } }
            try await group.waitForAll()
        }
        #expect(pages.counts.withLock { $0.most <= PageQueue.places && $0.all == 100 })
        try await channel.close()
    }
}
