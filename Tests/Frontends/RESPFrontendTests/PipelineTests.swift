import Connections
import FrontendTestSupport
import LimiterCore
import Logging
import NIOCore
import NIOEmbedded
import Testing

@testable import RESPFrontend

/// When the replies to a pipeline leave, if their decisions come one by one.
struct PipelineTests {
    /// A connection whose loop has a virtual clock.
    private struct Connection {
        let node: TestNode
        let channel = EmbeddedChannel()

        init() throws {
            node = try TestNode()
            node.limiter.isHolding = true
            let handler = ConnectionHandler(
                session: Session(
                    number: 7, clientID: 1, peer: "", options: .init(), path: node.path, totals: SharedCounts(),
                    state: ServerState(.alone)),
                mailbox: ConnectionMailbox(eventLoop: channel.eventLoop, path: node.path, runtime: node.slots),
                slots: node.slots,
                totals: SharedCounts(), options: .init(), logger: Logger(label: "test"))
            try channel.pipeline.syncOperations.addHandler(handler)
        }

        /// Sends requests in one piece. Each function that it returns decides one of them.
        func send(_ keys: String...) throws -> [() -> Void] {
            try channel.writeInbound(ByteBuffer(string: keys.map { "CL.THROTTLE \($0) 4 1 1\r\n" }.joined()))
            channel.embeddedEventLoop.run()
            return node.limiter.takeHeld().map { request, sink in
                {
                    sink.deliver([(request.number, node.limiter.decide(request))])
                    channel.embeddedEventLoop.run()
                }
            }
        }

        /// The number of replies in each write since the last call.
        func writes() throws -> [Int] {
            var counts: [Int] = []
            while let bytes = try channel.readOutbound(as: ByteBuffer.self) {
                counts.append(String(buffer: bytes).count { $0 == "*" })
            }
            return counts
        }
    }

    @Test func theyLeaveInOneWrite() throws {
        let connection = try Connection()
        for decide in try connection.send("a", "b", "c") { decide() }
        #expect(try connection.writes() == [3])
    }

    @Test func aMissingDecisionHoldsEarlierRepliesOnlyForAMoment() throws {
        let connection = try Connection()
        for decide in try connection.send("a", "b", "c").dropLast() {
            decide()
            #expect(try connection.writes() == [])
            connection.channel.embeddedEventLoop.advanceTime(by: ConnectionMailbox.maximumHold)
            #expect(try connection.writes() == [1])
        }
    }

    @Test func aReplyDoesNotWaitForRequestsThatCameLater() throws {
        let connection = try Connection()
        let decisions = try connection.send("a") + connection.send("b")
        decisions[0]()
        #expect(try connection.writes() == [1])
    }
}
