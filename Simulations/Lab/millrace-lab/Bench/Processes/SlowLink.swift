import NIOCore
import NIOPosix

/// Passes the bytes of a connection on to another one, after a delay.
final class SlowLink: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer

    private let other: any Channel
    private let delay: TimeAmount

    private init(to other: any Channel, delay: TimeAmount) { (self.other, self.delay) = (other, delay) }

    /// Listens at `port` of 127.0.0.1 until the process ends, and connects each caller to `target`.
    static func open(at port: Int, to target: Int, delay: TimeAmount) throws {
        _ = try ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { caller in
                ClientBootstrap(group: caller.eventLoop)
                    .channelInitializer { $0.pipeline.addHandler(SlowLink(to: caller, delay: delay)) }
                    .connect(host: "127.0.0.1", port: target)
                    .flatMap { caller.pipeline.addHandler(SlowLink(to: $0, delay: delay)) }
            }
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .bind(host: "127.0.0.1", port: port).wait()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes: ByteBuffer = unwrapInboundIn(data)
        context.eventLoop.scheduleTask(in: delay) { [other] in other.writeAndFlush(bytes, promise: nil) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        context.eventLoop.scheduleTask(in: delay) { [other] in other.close(promise: nil) }
    }
}
