import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import MillraceServer

@Suite struct LoopWakerTests {
    @Test func callsBeforeTheWorkBeginsShareOneRun() async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let waker = LoopWaker(loop: loop)
        let runs = Mutex(0)
        waker.work = { runs.withLock { $0 += 1 } }
        for expected in 1...2 {
            try await loop.submit { for _ in 0..<3 { waker.wake() } }.get()
            #expect(try await loop.submit { runs.withLock { $0 } }.get() == expected)
        }
    }

    @Test func workThatNeverEndsLetsTheLoopReadItsSockets() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let hasAccepted = Mutex(false)
        let (waker, ended) = (LoopWaker(loop: loop), loop.makePromise(of: Bool.self))
        let server = try await ServerBootstrap(group: loop).childChannelInitializer { channel in
            hasAccepted.withLock { $0 = true }
            return channel.close()
        }.bind(host: "127.0.0.1", port: 0).get()
        var runs = 0
        waker.work = { [unowned waker] in
            // The work connects by itself, since other tests may keep this task waiting for a long time.
            if runs == 0 { _ = ClientBootstrap(group: loop).connect(to: server.localAddress!) }
            runs += 1
            let isOver = hasAccepted.withLock { $0 }
            if isOver || runs > 1_000_000 { ended.succeed(isOver) } else { waker.wake() }
        }
        waker.wake()
        #expect(try await ended.futureResult.get())
        try await group.shutdownGracefully()
    }
}
