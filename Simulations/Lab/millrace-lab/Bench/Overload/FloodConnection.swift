import NIOCore

/// One connection of a ``Flood``.
final class FloodConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// A round that waits for its answers.
    private struct Round {
        let request: ByteBuffer
        let sentAt: NIODeadline
        let counterBefore: AnswerCounter
        var missing: Int
    }

    let number: Int
    private let flood: Flood
    private let channel: any Channel
    private var counter: AnswerCounter
    private var round: Round?
    private var rounds: Int = 0
    private var answer: AnswerBytes = AnswerBytes()
    private var isClosing: Bool = false

    init(_ number: Int, of flood: Flood, on channel: any Channel) {
        (self.number, self.flood, self.channel) = (number, flood, channel)
        counter = AnswerCounter(flood.calls.framing)
    }

    /// Begins a round, with new calls unless it gets a request to repeat. Each connection makes at least one.
    func send(_ repeated: ByteBuffer? = nil) {
        guard flood.isOn || rounds == 0 else { return close() }
        guard channel.isActive else { return }
        let request: ByteBuffer = repeated ?? flood.calls.request(rounds, of: number)
        rounds += 1
        round = Round(request: request, sentAt: .now(), counterBefore: counter, missing: flood.calls.answers)
        channel.writeAndFlush(request, promise: nil)
    }

    func close() {
        isClosing = true
        channel.close(promise: nil)
    }

    func channelActive(context: ChannelHandlerContext) { flood.hasOpened(self) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let count: Int = unwrapInboundIn(data).withUnsafeReadableBytes { bytes in
            answer.bytes.append(contentsOf: bytes)
            return counter.count(bytes)
        }
        round?.missing -= count
        if let round, round.missing <= 0 { end(round) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        if round.take() != nil { flood.hasEndedRound(FloodTally(unknown: flood.calls.depth), after: nil) }
        flood.hasClosed(number, onPurpose: isClosing)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    private func end(_ ended: Round) {
        let tally: FloodTally = flood.calls.tally(of: answer, before: ended.counterBefore, after: counter)
        let time: TimeAmount = .now() - ended.sentAt
        // Thousands of connections would keep too much if each kept its buffer.
        (round, answer) = (nil, AnswerBytes())
        flood.hasEndedRound(tally, after: time)
        switch flood.pace {
        case .atOnce: send(tally.refused == tally.calls && flood.calls.canRepeat ? ended.request : nil)
        case .untilPrompt where tally.admitted == tally.calls && time <= Flood.prompt:
            flood.hasBeenPrompt()
            close()
        case .slowly, .untilPrompt: channel.eventLoop.assumeIsolated().scheduleTask(in: Flood.pause) { self.send() }
        }
    }
}
