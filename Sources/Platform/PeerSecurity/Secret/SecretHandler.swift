import Crypto
import MillracePeerTransport
import MillraceWire
import NIOCore

/// Encrypts one connection between nodes that share a secret. It feeds frames to a ``SecretSession``, and buffers
/// writes until the connection is secure.
final class SecretHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let secrets: [ClusterSecret]
    /// Nil for a dialler that has nothing to say yet: it may have opened several connections, of which one is used.
    private var session: SecretSession?
    private var waiting: [(frames: ByteBuffer, promise: EventLoopPromise<Void>?)] = []
    private var decoder = FrameDecoder(maximumFrameBytes: Frame.maximumHandshakeBytes)

    init(secrets: [ClusterSecret], isDialler: Bool) {
        precondition(!secrets.isEmpty, "there is nothing to encrypt with")
        self.secrets = secrets
        session = isDialler ? nil : .accept(with: secrets, ours: .init())
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        let frames = unwrapOutboundIn(data)
        if session == nil {
            let (new, greeting) = SecretSession.dial(with: secrets[0], ours: .init())
            session = new
            context.writeAndFlush(wrapOutboundOut(greeting), promise: nil)
        }
        if let sealed = session?.seal(frames) {
            context.write(wrapOutboundOut(sealed), promise: promise)
        } else {
            waiting.append((frames, promise))
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        unwrapInboundIn(data).withUnsafeReadableBytes { decoder.append($0) }
        do {
            while let frame = try decoder.next() {
                switch try session?.receive(frame) {
                case .received(let plain): context.fireChannelRead(wrapInboundOut(ByteBuffer(bytes: plain)))
                case .secured(let greeting):
                    decoder.maximumFrameBytes = SecretSession.maximumFrameBytes
                    if let greeting { context.write(wrapOutboundOut(greeting), promise: nil) }
                    sendWaiting(context)
                case nil: return
                }
            }
        } catch {
            session?.end()
            context.fireErrorCaught(error)
        }
    }

    private func sendWaiting(_ context: ChannelHandlerContext) {
        let ready = waiting
        waiting = []
        for (frames, promise) in ready { write(context: context, data: NIOAny(frames), promise: promise) }
        context.flush()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        for (_, promise) in waiting { promise?.fail(ChannelError.ioOnClosedChannel) }
        waiting = []
    }
}
