import MillraceBasics
import MillracePeerTransport
import MillraceWire
import NIOCore
import NIOPosix

/// A network that can be broken: passes on what arrives at its address, and can hold back what travels one way on the
/// connections that exist now. (A network loses packets; to the two ends of a TCP connection that looks the same.)
///
/// `@unchecked Sendable`: everything is touched on the loop only.
final class Wire: @unchecked Sendable {
    /// One way of one connection.
    private final class Way: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        var destination: (any Channel)?
        var isHeld = false
        var damagesNext = false
        private(set) var seen: [UInt8] = []
        private var held: [ByteBuffer] = []

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            var buffer = unwrapInboundIn(data)
            seen += buffer.readableBytesView
            // In the first frame: what was sent after the damaged one must not be read either.
            let place = buffer.readerIndex + Frame.lengthBytes + 1
            if damagesNext, let byte = buffer.getInteger(at: place, as: UInt8.self) {
                damagesNext = false
                buffer.setInteger(byte ^ 1, at: place)
            }
            held.append(buffer)
            pass()
        }

        func channelInactive(context: ChannelHandlerContext) { destination?.close(promise: nil) }
        func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

        func pass() {
            guard !isHeld, let destination else { return }
            for buffer in held { destination.writeAndFlush(buffer, promise: nil) }
            held = []
        }
    }

    private var listener: (any Channel)!
    private var connections: [(fromDialler: Way, toDialler: Way)] = []

    static func laid(to target: Address) async throws -> (Wire, Address) {
        let wire = Wire()
        wire.listener = try await ServerBootstrap(group: testLoop)
            .childChannelInitializer { near in
                let ways = NIOLoopBound((fromDialler: Way(), toDialler: Way()), eventLoop: testLoop)
                wire.connections.append(ways.value)
                ways.value.toDialler.destination = near
                ClientBootstrap(group: testLoop).connectTimeout(.minutes(5))
                    .channelInitializer { far in
                        far.eventLoop.makeCompletedFuture {
                            try far.pipeline.syncOperations.addHandler(ways.value.toDialler)
                        }
                    }
                    .connect(host: target.host, port: target.port)
                    .whenSuccess { far in
                        // Bytes that are written before the connection is up would never leave.
                        ways.value.fromDialler.destination = far
                        ways.value.fromDialler.pass()
                        near.closeFuture.whenComplete { _ in far.close(promise: nil) }
                    }
                return near.eventLoop.makeCompletedFuture {
                    try near.pipeline.syncOperations.addHandler(ways.value.fromDialler)
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        return (wire, Address(host: "127.0.0.1", port: wire.listener.localAddress!.port!))
    }

    /// Holds back, or lets pass, what the diallers of the present connections send, or what they are sent.
    func hold(_ isHeld: Bool, fromDialler: Bool) async throws {
        try await testLoop.submit { [self] in
            for ways in connections {
                let way = fromDialler ? ways.fromDialler : ways.toDialler
                way.isHeld = isHeld
                way.pass()
            }
        }.get()
    }

    /// Everything that has passed so far, one way of one connection after the other.
    func seen() async throws -> [UInt8] {
        try await testLoop.submit { [self] in connections.flatMap { $0.fromDialler.seen + $0.toDialler.seen } }.get()
    }

    /// Changes one bit of what the diallers send next; on the loop only.
    func damageNext() { for ways in connections { ways.fromDialler.damagesNext = true } }

    /// Ends the present connections.
    func cut() async throws {
        try await testLoop.submit { [self] in
            for ways in connections { ways.toDialler.destination?.close(promise: nil) }
        }.get()
    }

    func close() async throws { try await listener.close() }
}
