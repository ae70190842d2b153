import HummingbirdCore
import Logging
import MillraceConnections
import MillraceSystemCalls
import NIOCore
import NIOHTTP1

/// Sets up an HTTP/1.1 connection around Hummingbird's handlers, or refuses it if the node has too many.
struct PreparedChannel: ServerChildChannel {
    let base: HTTP1Channel
    let budget: BufferBudget
    let respond: RequestLoop.Responder
    /// Called before the HTTP handlers are added, for example to add TLS.
    let prepare: (@Sendable (any Channel) throws -> Void)?
    /// Called after the HTTP handlers are added, unless the connection is refused.
    let extend: @Sendable (any Channel, BufferBudget.Place) throws -> Void

    /// The number of unsent bytes at which a connection gets no further answers.
    static let maximumUnsentBytes = 16 << 10

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        channel.eventLoop.makeCompletedFuture { try admit(channel) }.flatMap { place in
            base.setup(channel: channel, logger: logger).flatMapThrowing { value in
                // A server that is stopping drops new connections, and NIO traps if nobody has closed what is dropped.
                channel.closeFuture.whenComplete { _ in withExtendedLifetime(value) {} }
                guard let place else { return value }
                let pipeline = channel.pipeline.syncOperations
                let decoder = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
                try pipeline.addHandler(LastRequestMarker(), position: .after(decoder))
                try extend(channel, place)
                return value
            }
        }
    }

    private func admit(_ channel: any Channel) throws -> BufferBudget.Place? {
        try prepare?(channel)
        try limitBuffers(of: channel)
        guard let place = budget.enter(channel) else {
            try channel.pipeline.syncOperations.addHandler(
                RefusingHandler(answer: Problem.dismissed(.connections).finalAnswer, budget: budget))
            return nil
        }
        channel.closeFuture.whenComplete { _ in place.leave() }
        return place
    }

    private func limitBuffers(of channel: any Channel) throws {
        try ReadBuffers.use(for: channel, keptBytes: 64)
        let unsent = Self.maximumUnsentBytes
        try channel.syncOptions?.setOption(.writeBufferWaterMark, value: .init(low: unsent / 2, high: unsent))
        // Without this, the kernel takes megabytes of answers for a client that reads none.
        try? channel.syncOptions?.setOption(.tcpOption(.init(rawValue: TCP_NOTSENT_LOWAT)), value: .init(unsent))
    }

    func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await withTaskCancellationHandler {
            // Clients may disappear at any time.
            try? await RequestLoop.run(on: value, respond)
        } onCancel: {
            // The task may be waiting for a client that never reads or closes.
            value.channel.close(promise: nil)
        }
    }
}
