import Foundation
import NIOCore
import NIOPosix

/// A steady load: each connection sends a request at fixed times, whether or not the last one has been answered.
///
/// An answer's latency counts from the time at which its request was due. So a stalled server cannot hide that by
/// slowing the load down.
struct PacedLoad {
    var port: Int
    var connections: Int
    var interval: TimeAmount
    /// The number of lines of an answer.
    var lines: Int
    /// The bytes that a connection sends each time.
    var request: @Sendable (Int) -> [UInt8]

    struct Result {
        /// In ascending order.
        fileprivate var nanoseconds: [Int64]
        var errors: Int

        /// The latency that this share of the answers did not exceed.
        func microseconds(_ share: Double) -> Double {
            guard !nanoseconds.isEmpty else { return .nan }
            return Double(nanoseconds[min(nanoseconds.count - 1, Int(Double(nanoseconds.count) * share))]) / 1e3
        }
    }

    func run(seconds: Double, group: any EventLoopGroup) async throws -> Result {
        var channels: [any Channel] = []
        var results: [EventLoopFuture<Result>] = []
        let count = max(1, Int(seconds * 1e9) / Int(interval.nanoseconds))
        for i in 0..<connections {
            let promise = group.next().makePromise(of: Result.self)
            // The connections take turns.
            let delay = TimeAmount.nanoseconds(interval.nanoseconds * Int64(i) / Int64(connections))
            channels.append(
                try await ClientBootstrap(group: group)
                    .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                    .channelInitializer { channel in
                        channel.eventLoop.makeCompletedFuture {
                            try channel.pipeline.syncOperations.addHandler(
                                PacedConnection(
                                    bytes: request(i), lines: lines, count: count, delay: delay, interval: interval,
                                    done: promise))
                        }
                    }
                    .connect(host: "127.0.0.1", port: port).get())
            results.append(promise.futureResult)
        }
        var all = Result(nanoseconds: [], errors: 0)
        for result in results {
            let one = try await result.get()
            all.nanoseconds += one.nanoseconds
            all.errors += one.errors
        }
        for channel in channels { try? await channel.close() }
        all.nanoseconds.sort()
        return all
    }
}

/// One connection of a ``PacedLoad``.
private final class PacedConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let bytes: [UInt8]
    private let interval: TimeAmount
    private let delay: TimeAmount
    private let done: EventLoopPromise<PacedLoad.Result>
    private var counter: AnswerCounter
    /// How many requests are still to be sent.
    private var left: Int
    /// When the next request is due.
    private var due = NIODeadline.now()
    /// When the requests without an answer were due, the oldest first.
    private var unanswered: [NIODeadline] = []
    private var latencies: [Int64] = []
    private var isDone = false

    init(
        bytes: [UInt8], lines: Int, count: Int, delay: TimeAmount, interval: TimeAmount,
        done: EventLoopPromise<PacedLoad.Result>
    ) {
        self.bytes = bytes
        self.interval = interval
        self.delay = delay
        self.done = done
        left = count
        counter = AnswerCounter(.lines(lines))
    }

    func channelActive(context: ChannelHandlerContext) {
        due = .now() + delay
        schedule(context)
    }

    private func schedule(_ context: ChannelHandlerContext) {
        context.eventLoop.assumeIsolated().scheduleTask(deadline: due) { [self] in
            guard !isDone else { return }
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: bytes)), promise: nil)
            unanswered.append(due)
            left -= 1
            due = due + interval
            if left > 0 { schedule(context) }
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let answers = unwrapInboundIn(data).readableBytesView.withUnsafeBytes { counter.count($0) }
        let now = NIODeadline.now()
        for time in unanswered.prefix(answers) { latencies.append((now - time).nanoseconds) }
        unanswered.removeFirst(min(answers, unanswered.count))
        if left == 0, unanswered.isEmpty { finish() }
    }

    func channelInactive(context: ChannelHandlerContext) { finish() }

    private func finish() {
        guard !isDone else { return }
        isDone = true
        done.succeed(PacedLoad.Result(nanoseconds: latencies, errors: counter.errors + unanswered.count))
    }
}
