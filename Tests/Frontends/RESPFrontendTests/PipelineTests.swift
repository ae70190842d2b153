import FrontendTestSupport
import MillraceConnections
import NIOCore
import NIOEmbedded
import Testing

@testable import MillraceRESPFrontend

/// When the replies to a pipeline leave, if their decisions come one by one.
struct PipelineTests {
    @Test func theyLeaveInOneWrite() throws {
        let connection = try VirtualConnection()
        for decide in try connection.send("a", "b", "c") { decide() }
        #expect(try connection.writes() == [3])
    }

    @Test func inACrowdAConnectionHasOnlyAFewRequestsAtTheRuntime() throws {
        var options = RESPServer.Options()
        options.maximumWaiting = 4 * ConnectionMailbox.crowd
        let connection = try VirtualConnection(options)
        func send(_ numbers: Range<Int>) throws -> Int {
            try connection.channel.writeInbound(
                ByteBuffer(string: numbers.map { "MR.ACQUIRE api k\($0)\r\n" }.joined()))
            connection.channel.embeddedEventLoop.run()
            return connection.node.limiter.heldCount
        }
        let crowd = ConnectionMailbox.crowd
        #expect(try [send(0..<crowd), send(crowd..<crowd + 100)] == [crowd, crowd])
        connection.node.limiter.release()
        connection.channel.embeddedEventLoop.run()
        #expect(try connection.writes().reduce(0, +) == crowd + 100)
    }

    @Test func aMissingDecisionHoldsEarlierRepliesOnlyForAMoment() throws {
        let connection = try VirtualConnection()
        for decide in try connection.send("a", "b", "c").dropLast() {
            decide()
            #expect(try connection.writes() == [])
            connection.channel.embeddedEventLoop.advanceTime(by: ConnectionMailbox.maximumHold)
            #expect(try connection.writes() == [1])
        }
    }

    @Test func aReplyDoesNotWaitForRequestsThatCameLater() throws {
        let connection = try VirtualConnection()
        let decisions = try connection.send("a") + connection.send("b")
        decisions[0]()
        #expect(try connection.writes() == [1])
    }
}
