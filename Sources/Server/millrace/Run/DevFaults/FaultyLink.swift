import NIOCore

/// Delays the bytes of a connection between two nodes, in both directions, or holds them while the link is cut.
///
/// It behaves like TCP over such a link. Nothing is lost or reordered, and what was held arrives when the link works
/// again. A connection whose bytes have waited for ``patience`` is closed.
final class FaultyLink: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = NIOAny
    typealias OutboundOut = NIOAny

    private struct Held {
        enum Content {
            case received(ByteBuffer)
            case written(NIOAny, EventLoopPromise<Void>?)
        }

        var since: NIODeadline
        var content: Content
    }

    /// The state of the link to the node at an address, now.
    private let link: (SocketAddress?) -> FaultBoard.Link
    /// Oldest first. While it has anything, `timer` is set.
    private var held: CircularBuffer<Held> = []
    private var timer: Scheduled<Void>?

    /// After this time, the kernel gives up on bytes that a node has sent (`unacknowledgedTimeout`). It also bounds how
    /// much is held.
    static let patience: TimeAmount = .seconds(5)

    init(link: @escaping (SocketAddress?) -> FaultBoard.Link) { self.link = link }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !letsPass(context) else { return context.fireChannelRead(data) }
        // A copy, since each read has a large buffer.
        hold(.received(ByteBuffer(bytes: unwrapInboundIn(data).readableBytesView)), context)
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard !letsPass(context) else { return context.write(data, promise: promise) }
        hold(.written(data, promise), context)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timer?.cancel()
        while let first = held.popFirst() {
            if case .written(_, let promise) = first.content { promise?.fail(ChannelError.ioOnClosedChannel) }
        }
    }

    private func letsPass(_ context: ChannelHandlerContext) -> Bool {
        held.isEmpty && link(context.remoteAddress) == .open(delay: .zero)
    }

    private func hold(_ content: Held.Content, _ context: ChannelHandlerContext) {
        held.append(Held(since: context.eventLoop.now, content: content))
        if timer == nil { setTimer(context) }
    }

    /// When the oldest bytes arrive, unless the link changes; nil while it is cut, and if nothing is held.
    private func nextArrival(_ context: ChannelHandlerContext) -> NIODeadline? {
        guard let first = held.first, case .open(let delay) = link(context.remoteAddress) else { return nil }
        return first.since + TimeAmount(delay)
    }

    private func setTimer(_ context: ChannelHandlerContext) {
        let poll: NIODeadline = context.eventLoop.now + TimeAmount(FaultBoard.pollInterval)
        timer = context.eventLoop.assumeIsolated().scheduleTask(deadline: min(nextArrival(context) ?? poll, poll)) {
            self.deliver(context)
            self.timer = nil
            guard let first = self.held.first else { return }
            guard context.eventLoop.now < first.since + FaultyLink.patience else { return context.close(promise: nil) }
            self.setTimer(context)
        }
    }

    private func deliver(_ context: ChannelHandlerContext) {
        let now: NIODeadline = context.eventLoop.now
        var hasReceived: Bool = false
        while let arrival = nextArrival(context), arrival <= now {
            switch held.removeFirst().content {
            case .written(let data, let promise): context.write(data, promise: promise)
            case .received(let bytes):
                hasReceived = true
                context.fireChannelRead(wrapInboundOut(bytes))
            }
        }
        context.flush()
        if hasReceived { context.fireChannelReadComplete() }
    }
}
