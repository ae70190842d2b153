import MillraceBasics
import MillraceWire
import NIOCore

/// The connection to one node: a handshake, and then messages. Used only on the client's loop.
final class NodeLink: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The driver, which the link calls on the loop.
    protocol Delegate: AnyObject {
        func linkIsUp(_ link: NodeLink, _ welcome: ClientWelcome)
        func link(_ link: NodeLink, received message: ArraySlice<UInt8>)
        func linkBurstEnded(_ link: NodeLink)
        /// Called once, however the connection ended. `why` is human-readable.
        func linkIsDown(_ link: NodeLink, why: String)
    }

    private enum State {
        /// Nothing has been sent yet. Exits: the channel opens, or fails.
        case connecting
        /// Our hello has been sent. Exits: a welcome establishes the connection; a refusal, a violation or a timeout
        /// ends it.
        case greeting
        case established
        case ended
    }

    let address: NodeAddress
    private let hello: ClientHello
    private weak var delegate: (any Delegate)?
    private var state = State.connecting
    private var decoder = FrameDecoder(maximumFrameBytes: Frame.maximumHandshakeBytes)
    private var context: ChannelHandlerContext?
    private var timeout: Scheduled<Void>?
    private var keepAlive: Scheduled<Void>?
    private var output = ByteBuffer()

    /// The longest message of a node: rules with many overrides.
    private static let maximumFrameBytes = 16 << 20
    /// How long the handshake may take.
    private static let handshakeTime = TimeAmount.seconds(2)
    /// How often the client sends something even if it has nothing to report: a node closes connections that are silent
    /// for 30 s.
    private static let keepAliveTime = TimeAmount.seconds(10)
    /// How much memory the output buffer keeps between flushes, in bytes.
    private static let retainedCapacity = 1 << 20

    init(address: NodeAddress, hello: ClientHello, delegate: any Delegate) {
        self.address = address
        self.hello = hello
        self.delegate = delegate
    }

    // MARK: For the driver

    /// Queues a message, which ``flush()`` sends.
    func send(_ message: [UInt8]) {
        guard case .established = state else { return }
        output.append(.message, body: message)
    }

    /// Whether the node reads what it is sent.
    var isWritable: Bool { context?.channel.isWritable ?? false }

    func flush() {
        guard output.readableBytes > 0, let context else { return }
        context.writeAndFlush(wrapOutboundOut(output), promise: nil)
        if output.capacity > Self.retainedCapacity { output = ByteBuffer() } else { output.clear() }
    }

    func end(why: String) {
        guard state != .ended else { return }
        state = .ended
        timeout?.cancel()
        keepAlive?.cancel()
        context?.close(promise: nil)
        delegate?.linkIsDown(self, why: why)
    }

    // MARK: Events of the channel

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        if context.channel.isActive { greet(context) }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        end(why: "the connection was closed")
    }

    func channelActive(context: ChannelHandlerContext) {
        greet(context)
        context.fireChannelActive()
    }

    func channelInactive(context: ChannelHandlerContext) {
        end(why: "the node closed the connection")
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { end(why: "\(error)") }

    private func greet(_ context: ChannelHandlerContext) {
        guard state == .connecting else { return }
        state = .greeting
        var frame = ByteBuffer()
        frame.append(.clientHello, body: hello.encoded())
        context.writeAndFlush(wrapOutboundOut(frame), promise: nil)
        timeout = context.eventLoop.assumeIsolated().scheduleTask(in: Self.handshakeTime) { [weak self] in
            self?.end(
                why:
                    "the node did not answer the handshake: use the address that the node was given with --clients"
            )
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard state != .ended else { return }
        let bytes: ByteBuffer = unwrapInboundIn(data)
        if state == .greeting, decoder.buffered == 0, Self.isTLSAlert(bytes) {
            return end(why: "the node speaks TLS: import MillraceTLS, and call useTLS on the client's configuration")
        }
        bytes.withUnsafeReadableBytes { decoder.append($0) }
        do throws(ProtocolViolation) {
            while state != .ended, let frame = try decoder.next() { try handle(frame) }
        } catch {
            end(why: "the node broke the protocol: \(error)")
        }
    }

    /// Whether the bytes begin with an alert of TLS: its type and a version. No frame of a handshake is that long.
    private static func isTLSAlert(_ bytes: ByteBuffer) -> Bool {
        bytes.getInteger(at: bytes.readerIndex, as: UInt32.self).map { $0 >> 16 == 0x1503 && $0 & 0xFF00 != 0 } == true
    }

    private func scheduleKeepAlive() {
        keepAlive = context?.eventLoop.assumeIsolated().scheduleTask(in: Self.keepAliveTime) { [weak self] in
            guard let self, state == .established else { return }
            output.append(.probe, body: [])
            flush()
            scheduleKeepAlive()
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        if state == .established { delegate?.linkBurstEnded(self) }
        context.fireChannelReadComplete()
    }

    private func handle(_ frame: Frame) throws(ProtocolViolation) {
        switch (state, frame.kind) {
        case (.established, .message):
            delegate?.link(self, received: frame.body)
        case (.greeting, .clientWelcome):
            let welcome = try ClientWelcome.read(frame.body)
            timeout?.cancel()
            decoder.maximumFrameBytes = Self.maximumFrameBytes
            state = .established
            scheduleKeepAlive()
            delegate?.linkIsUp(self, welcome)
        case (_, .refusal):
            let refusal = try Refusal.read(frame.body)
            // A node with an earlier protocol would advise an older client.
            end(
                why: refusal.reason == .otherVersion
                    ? "\(refusal.text) (this client needs nodes of 0.6.0 or later)" : refusal.text)
        case (.established, .probe):
            break
        case (_, let kind):
            end(why: "a frame of kind '\(kind)' at the wrong time")
        }
    }
}
