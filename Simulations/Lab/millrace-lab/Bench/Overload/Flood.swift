import NIOCore
import NIOPosix

/// Connections that each send a round of calls, wait for all its answers, and send the next.
///
/// Unlike a ``LoadGenerator``, it accounts for each call: it waits for the last answers, and replaces lost connections.
/// Its state is used only on its event loop, which makes it safe to send.
final class Flood: @unchecked Sendable {
    /// When a connection sends its next round.
    enum Pace: Sendable {
        case atOnce
        /// After a ``Flood/pause``.
        case slowly
        /// The same, until one round is admitted within ``Flood/prompt``.
        case untilPrompt
    }

    struct Result: Sendable {
        var tally: FloodTally = FloodTally()
        /// How long each answered round has taken.
        var times: [Duration] = []
        /// The time from the start to the last admission.
        var lastAdmission: Duration = .zero
        /// The connections that have ended with a prompt admission.
        var promptConnections: Int = 0
    }

    static let pause: TimeAmount = .milliseconds(20)
    static let prompt: TimeAmount = .milliseconds(100)
    /// How long it waits for the last answers.
    private static let patience: TimeAmount = .seconds(30)

    var calls: FloodCalls
    let pace: Pace
    private let ports: [Int]
    private let loop: any EventLoop
    private var open: [Int: FloodConnection] = [:]
    /// The connections that have not ended for good.
    private var left: Int
    /// Nil before the start.
    private var period: Range<NIODeadline>?
    private var result: Result = Result()
    private var done: EventLoopPromise<Result>?

    /// Opens the connections, spread over `ports`. They send nothing yet.
    init(_ calls: FloodCalls, _ pace: Pace, ports: [Int], on loop: any EventLoop) async throws {
        (self.calls, self.pace, self.ports, self.loop, left) = (calls, pace, ports, loop, calls.connections)
        for number in 0..<calls.connections { _ = try await connect(number).get() }
    }

    /// Whether connections may begin another round.
    var isOn: Bool { period.map { NIODeadline.now() < $0.upperBound } ?? false }

    /// Sends rounds during `period`. The result comes when all of them have ended, and fails if a server is gone.
    func run(during period: Range<NIODeadline>) -> EventLoopFuture<Result> {
        loop.flatScheduleTask(deadline: period.lowerBound) { [self] in
            let done: EventLoopPromise<Result> = loop.makePromise()
            (self.period, self.done) = (period, done)
            let giveUp: Scheduled<Void> = loop.scheduleTask(deadline: period.upperBound + Flood.patience) { [self] in
                for connection in open.values { connection.close() }
            }
            for connection in open.values { connection.send() }
            return done.futureResult.always { _ in giveUp.cancel() }
        }.futureResult
    }

    // MARK: What the connections report

    func hasOpened(_ connection: FloodConnection) {
        open[connection.number] = connection
        if period != nil { connection.send() }
    }

    /// `time` is nil if the round has got no whole answer.
    func hasEndedRound(_ tally: FloodTally, after time: TimeAmount?) {
        result.tally += tally
        if let time { result.times.append(Duration(time)) }
        if tally.admitted > 0, let period { result.lastAdmission = Duration(.now() - period.lowerBound) }
    }

    func hasBeenPrompt() { result.promptConnections += 1 }

    func hasClosed(_ number: Int, onPurpose: Bool) {
        open[number] = nil
        guard onPurpose || period != nil && !isOn else {
            return connect(number).whenFailure { [self] in done?.fail($0) }
        }
        left -= 1
        if left == 0 { done?.succeed(result) }
    }

    private func connect(_ number: Int) -> EventLoopFuture<any Channel> {
        ClientBootstrap(group: loop).channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { [self] channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(FloodConnection(number, of: self, on: channel))
                }
            }
            .connect(host: "127.0.0.1", port: ports[number % ports.count])
    }
}
