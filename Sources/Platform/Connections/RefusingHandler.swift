public import NIOCore

/// Sends an error to a client that is refused, and closes the connection. Only TLS may come before it.
public final class RefusingHandler: ChannelInboundHandler {
    public typealias InboundIn = ByteBuffer
    public typealias OutboundOut = ByteBuffer

    private let answer: ByteBuffer
    private var deadline: Scheduled<Void>?
    /// How long the client may take to read the error and close its side.
    private let timeout: TimeAmount

    public init(answer: String, budget: BufferBudget) {
        self.answer = ByteBuffer(string: answer)
        timeout = budget.refusalTimeout
    }

    public func handlerAdded(context: ChannelHandlerContext) { if context.channel.isActive { refuse(context) } }

    public func channelActive(context: ChannelHandlerContext) { refuse(context) }

    private func refuse(_ context: ChannelHandlerContext) {
        guard deadline == nil else { return }
        let channel = context.channel
        // Close only our side at first. If we closed both while the client is sending, its system would discard the
        // error.
        deadline = context.eventLoop.scheduleTask(in: timeout) { channel.close(promise: nil) }
        let isWritten = context.eventLoop.makePromise(of: Void.self)
        isWritten.futureResult.whenComplete { _ in channel.close(mode: .output, promise: nil) }
        context.writeAndFlush(wrapOutboundOut(answer), promise: isWritten)
    }

    /// Ignores what the client sends.
    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {}

    public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .some(.inputClosed) = event as? ChannelEvent { context.close(promise: nil) }
    }

    public func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    public func channelInactive(context: ChannelHandlerContext) {
        deadline?.cancel()
        context.fireChannelInactive()
    }
}
