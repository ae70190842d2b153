import MillraceServer
import NIOCore
import NIOPosix

/// `millrace bench resp --readers 10`: how long callers wait while others follow `GET /v1/events`, as the page and
/// `millrace top` do.
struct BenchReaders {
    let load: Bench.Load
    let readers: Int

    /// The maximum number of readers that a node accepts.
    static let maximum = 64

    func run() async throws {
        let cluster = try await BenchCluster.start()
        let port = cluster.httpPorts[0]
        try await LatenciesBeside(
            load: load, others: "\(readers) readers of events",
            targets: [("median", 0.5, "none"), ("p99", 0.99, "1.1x")]
        ) { group in try await connect(port, group) }
        .run(cluster)
        await cluster.stop()
    }

    /// Connects the readers, and waits for each one's first event.
    private func connect(_ port: Int, _ group: any EventLoopGroup) async throws -> [any Channel] {
        var channels: [any Channel] = []
        for _ in 0..<readers {
            let promise = group.next().makePromise(of: Void.self)
            channels.append(
                try await ClientBootstrap(group: group)
                    .channelInitializer { channel in
                        channel.eventLoop.makeCompletedFuture {
                            try channel.pipeline.syncOperations.addHandler(EventReader(first: promise))
                        }
                    }
                    .connect(host: "127.0.0.1", port: port).get())
            try await promise.futureResult.get()
        }
        return channels
    }
}

/// Subscribes to events and discards them.
private final class EventReader: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let first: EventLoopPromise<Void>
    private var beginning = ""

    init(first: EventLoopPromise<Void>) { self.first = first }

    func channelActive(context: ChannelHandlerContext) {
        let request = "GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n"
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: request)), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !beginning.contains("event:") else { return }
        beginning += String(buffer: unwrapInboundIn(data))
        if beginning.contains("event:") { first.succeed() }
    }

    func channelInactive(context: ChannelHandlerContext) {
        // This changes nothing once the first event has come.
        first.fail(StartFailure(.failed, "the node sends no events: \(beginning.prefix(200))"))
    }
}
