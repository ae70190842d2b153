public import NIOCore

/// Feeds a decoder in small portions, and counts the memory of its connection against the budget.
///
/// NIO's decoders decode everything they receive, and a decoded request may be fifty times as large as its bytes.
/// Pausing reads is not enough to prevent that: when a client closes its side, NIO reads everything. So this handler
/// acts as the socket for the handlers after it. They get one portion for each `read`.
public final class InputPacer: ChannelDuplexHandler {
    public typealias InboundIn = ByteBuffer
    public typealias InboundOut = ByteBuffer
    public typealias OutboundIn = NIOAny

    /// Nil once the connection is closing.
    private var reader: (any PacedReader)?
    private let budget: BufferBudget
    private var allotment: BufferBudget.Allotment
    /// Input that has not been passed on yet.
    private var input: ByteBuffer?
    /// Whether ``input`` may contain a whole portion.
    private var hasPortion = false
    private var isWanted = true
    private var isScheduled = false
    private var isWritable = true
    /// Whether the client has closed its side, and the decoder does not know it yet.
    private var isEndHeld = false

    /// A buffer of about this size is not worth a copy.
    private static let smallBytes = 1 << 10
    /// Input of this length waits for its turn. So a connection with a few calls gets ahead of a flood.
    private static let promptBytes: Int = 1 << 10

    public init(for reader: any PacedReader, budget: BufferBudget) {
        (self.reader, self.budget) = (reader, budget)
        allotment = BufferBudget.Allotment(of: budget)
    }

    public func handlerRemoved(context: ChannelHandlerContext) { stop() }

    private func stop() {
        (reader, input, hasPortion, isEndHeld) = (nil, nil, false, false)
        _ = allotment.hold(0) { {} }
    }

    // MARK: Reading

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard reader != nil else { return }
        // Moving a long remainder for each portion would take quadratic time.
        if input.map({ $0.readerIndex > $0.readableBytes }) == true { input?.discardReadBytes() }
        input.setOrWriteImmutableBuffer(unwrapInboundIn(data))
        hasPortion = true
    }

    public func channelReadComplete(context: ChannelHandlerContext) {
        if hasPortion, isWanted, input?.readableBytes ?? 0 >= Self.promptBytes { awaitTurn(context) }
        if isScheduled { claimMemory(context) } else { passPortion(context) }
    }

    public func read(context: ChannelHandlerContext) {
        isWanted = true
        if hasPortion { awaitTurn(context) } else { context.read() }
    }

    private func awaitTurn(_ context: ChannelHandlerContext) {
        guard !isScheduled else { return }
        isScheduled = true
        budget.turns(on: context.eventLoop).add { [self] in
            isScheduled = false
            guard reader != nil else { return }
            passPortion(context)
            context.channel.read()
        }
    }

    private func passPortion(_ context: ChannelHandlerContext) {
        if isWanted, let portion = takePortion(context) {
            isWanted = false
            context.fireChannelRead(wrapInboundOut(portion))
            context.fireChannelReadComplete()
        }
        if isEndHeld, !hasPortion {
            isEndHeld = false
            context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        }
        claimMemory(context)
    }

    private func takePortion(_ context: ChannelHandlerContext) -> ByteBuffer? {
        guard hasPortion, let reader, var rest = input else { return nil }
        do {
            let length = try reader.takePortion(of: rest)
            let portion = length > 0 ? rest.readSlice(length: length) : nil
            input = rest.readableBytes > 0 ? rest : nil
            hasPortion = portion != nil && input != nil
            // A decoder may keep a few bytes of the last portion, and nobody would count the storage behind them.
            guard let portion, input == nil, portion.storageCapacity > 2 * max(length, Self.smallBytes) else {
                return portion
            }
            return ByteBuffer(bytes: portion.readableBytesView)
        } catch {
            stop()
            error.close(context.channel)
            return nil
        }
    }

    public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if hasPortion, event as? ChannelEvent == .inputClosed {
            isEndHeld = true
            return context.channel.read()
        }
        if event is Dismissal { stop() }
        context.fireUserInboundEventTriggered(event)
    }

    // MARK: Memory

    public func flush(context: ChannelHandlerContext) {
        context.flush()
        claimMemory(context)
    }

    public func channelWritabilityChanged(context: ChannelHandlerContext) {
        isWritable = context.channel.isWritable
        if isWritable { claimMemory(context) }
        context.fireChannelWritabilityChanged()
    }

    private func claimMemory(_ context: ChannelHandlerContext) {
        guard let reader else { return }
        var held = (input?.storageCapacity ?? 0) + reader.decodedBytes
        // A writable channel holds less than its watermark. Asking it each time would slow down every request.
        if !isWritable { held += (try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0 }
        let isGranted = allotment.hold(held) { { [channel = context.channel] in Dismissal.memory.close(channel) } }
        guard !isGranted else { return }
        stop()
        Dismissal.memory.close(context.channel)
    }
}
