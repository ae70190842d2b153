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
