import NIOCore

/// Notices when a client disconnects while its request waits for its turn, which may take an hour.
///
/// Each connection has one. Everything runs on the event loop of the connection.
final class InboundCloseWatcher: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny

    private var isClosed = false
    private var onClose: (@Sendable () -> Void)?

    /// Calls `action` when the client disconnects, or at once if it already has. Nil removes the action.
    func set(_ action: (@Sendable () -> Void)?) {
        onClose = action
        if isClosed { close() }
    }

    private func close() {
        isClosed = true
        let action = onClose
        onClose = nil
        action?()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .some(.inputClosed) = event as? ChannelEvent { close() }
        context.fireUserInboundEventTriggered(event)
    }

    func channelInactive(context: ChannelHandlerContext) {
        close()
        context.fireChannelInactive()
    }

    /// Signals end of input to the HTTP server, even if the client is still sending. Call it on the event loop.
    static func endInput(of channel: any Channel) {
        // This only fails if the connection is already closed.
        let context = try? channel.pipeline.syncOperations.context(handlerType: InboundCloseWatcher.self)
        context?.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
    }

    /// Sets the action for a connection, and runs it at once if the connection is closed already. Nil removes the
    /// action. Safe to call from any thread.
    static func set(_ channel: any Channel, _ action: (@Sendable () -> Void)?) {
        channel.eventLoop.execute {
            // This only fails if the connection is closed.
            guard let watcher = try? channel.pipeline.syncOperations.handler(type: InboundCloseWatcher.self) else {
                action?()
                return
            }
            watcher.set(action)
        }
    }
}
