import MillraceConnections
import NIOCore
import NIOEmbedded
import Testing

@Suite struct InputPacerTests {
    /// Takes two bytes at a time, and reads only while it is hungry.
    private final class Reader: ChannelDuplexHandler, PacedReader {
        typealias InboundIn = ByteBuffer
        typealias OutboundIn = ByteBuffer

        var seen: [String] = []
        var isHungry = false
        let decodedBytes = BufferBudget.freeBytes

        func takePortion(of input: ByteBuffer) -> Int { input.readableBytes < 2 ? 0 : 2 }
        func read(context: ChannelHandlerContext) { if isHungry { context.read() } }
        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) { seen.append("\(event)") }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            seen.append(String(buffer: unwrapInboundIn(data)))
        }
    }

    private let budget = BufferBudget(maximumBytes: 100)

    private func connect(_ reader: Reader) throws -> EmbeddedChannel {
        let channel = EmbeddedChannel(handlers: [InputPacer(for: reader, budget: budget), reader])
        try channel.connect(to: SocketAddress(ipAddress: "127.0.0.1", port: 1)).wait()
        return channel
    }

    @Test func theInputAndItsEndWaitUntilTheyAreWanted() throws {
        let reader = Reader()
        let channel = try connect(reader)
        for text in ["a", "bcd", "ef"] { try channel.writeInbound(ByteBuffer(string: text)) }
        channel.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        channel.embeddedEventLoop.run()
        #expect(reader.seen == ["ab"] && budget.heldBytes >= 4)
        reader.isHungry = true
        channel.read()
        channel.embeddedEventLoop.run()
        #expect(reader.seen == ["ab", "cd", "ef", "inputClosed"] && budget.heldBytes == 0)
    }

    @Test func shortInputGetsAheadOfLongInput() throws {
        let (flooded, quiet, loop, budget) = (Reader(), Reader(), EmbeddedEventLoop(), BufferBudget())
        let channels = [flooded, quiet].map {
            EmbeddedChannel(handlers: [InputPacer(for: $0, budget: budget), $0], loop: loop)
        }
        for (channel, length) in zip(channels, [2_000, 2]) {
            channel.pipeline.fireChannelRead(ByteBuffer(repeating: UInt8(ascii: "a"), count: length))
            channel.pipeline.fireChannelReadComplete()
        }
        #expect(flooded.seen == [] && quiet.seen == ["aa"])
        loop.run()
        #expect(flooded.seen == ["aa"])
    }

    @Test func inputBeyondTheBudgetEndsTheConnection() throws {
        let reader = Reader()
        let channel = try connect(reader)
        try channel.writeInbound(ByteBuffer(string: String(repeating: "a", count: 103)))
        channel.embeddedEventLoop.run()
        #expect(reader.seen == ["aa", "memory"] && !channel.isActive && budget.heldBytes == 0)
    }
}
