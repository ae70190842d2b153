public import NIOCore

/// Pauses a listener when the node has no file descriptors for its connections.
///
/// If `accept` has failed, most likely there are none left in the whole process, and the listener pauses for a second.
/// The waiting connection keeps it readable, so the event loop would spin. NIO's `AcceptBackoffHandler` does not
/// prevent that: it delays the next read, but a read that has failed is still pending.
///
/// With a budget, a listener stops before that, and the log and the other nodes keep their descriptors. It would not be
/// enough to refuse connections when there are too many. Until a refused client closes its side, its connection needs a
/// descriptor, and in a flood the listener accepts faster than others can refuse.
public final class AcceptPauseHandler: ChannelInboundHandler, RemovableChannelHandler {
    public typealias InboundIn = any Channel

    /// How long the listener is paused after an error.
    public static let pause = TimeAmount.seconds(1)
    /// How often a paused listener checks whether the budget has room again.
    public static let checkInterval = TimeAmount.milliseconds(5)

    private let budget: BufferBudget?
    private let onPause: (any Error) -> Void
    private var isPaused = false

    /// Creates a handler that calls `onPause` with the error whenever an error pauses the listener.
    public init(budget: BufferBudget? = nil, onPause: @escaping (any Error) -> Void) {
        self.budget = budget
        self.onPause = onPause
    }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if let budget {
            budget.socketOpened()
            unwrapInboundIn(data).closeFuture.whenComplete { _ in budget.socketClosed() }
            if !budget.hasSockets { pause(context.channel, for: Self.checkInterval) }
        }
        context.fireChannelRead(data)
    }

    public func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard error is IOError else { return context.fireErrorCaught(error) }
        guard !isPaused else { return }
        onPause(error)
        pause(context.channel, for: Self.pause)
    }

    private func pause(_ channel: any Channel, for time: TimeAmount) {
        guard !isPaused else { return }
        isPaused = true
        setReading(false, channel)
        resume(channel, after: time)
    }

    private func resume(_ channel: any Channel, after time: TimeAmount) {
        channel.eventLoop.assumeIsolated().scheduleTask(in: time) { [self] in
            guard budget?.hasSockets != false else { return resume(channel, after: Self.checkInterval) }
            isPaused = false
            setReading(true, channel)
        }
    }

    private func setReading(_ isReading: Bool, _ channel: any Channel) {
        // This fails if the listener has been closed, which is fine.
        try? channel.syncOptions?.setOption(.autoRead, value: isReading)
    }
}
