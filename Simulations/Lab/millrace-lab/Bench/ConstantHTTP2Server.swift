import NIOCore
import NIOHPACK
import NIOHTTP2
import NIOPosix
import Synchronization

/// The reference of `bench grpc`: swift-nio-http2 as its guide says, with a handler that returns a constant.
final class ConstantHTTP2Server: Sendable {
    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTP2Frame.FramePayload
        typealias OutboundOut = HTTP2Frame.FramePayload

        private static let head: HPACKHeaders = [":status": "200", "content-type": "application/grpc"]
        private static let end: HPACKHeaders = ["grpc-status": "0"]
        private let answer: ByteBuffer

        init(answer: ByteBuffer) { self.answer = answer }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard case .data(let data) = unwrapInboundIn(data), data.endStream else { return }
            context.write(wrapOutboundOut(.headers(.init(headers: Handler.head))), promise: nil)
            context.write(wrapOutboundOut(.data(.init(data: .byteBuffer(answer)))), promise: nil)
            context.writeAndFlush(wrapOutboundOut(.headers(.init(headers: Handler.end, endStream: true))), promise: nil)
        }
    }

    private let group: any EventLoopGroup
    private let answer: ByteBuffer
    private let listener = Mutex<(any Channel)?>(nil)

    init(group: any EventLoopGroup, answer: [UInt8]) {
        self.group = group
        var message = ByteBuffer(bytes: [0])
        message.writeInteger(UInt32(answer.count))
        message.writeBytes(answer)
        self.answer = message
    }

    /// Returns the port.
    func start() async throws -> Int {
        let answer = answer
        let channel = try await ServerBootstrap(group: group)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.configureHTTP2Pipeline(mode: .server) { stream in
                    stream.eventLoop.makeCompletedFuture {
                        try stream.pipeline.syncOperations.addHandler(Handler(answer: answer))
                    }
                }.map { _ in }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        listener.withLock { $0 = channel }
        return channel.localAddress?.port ?? 0
    }

    func stop() async { try? await listener.withLock { $0 }?.close() }
}
