package import NIOCore

/// Gives the connections of one event loop their turns at the input that they have already read.
///
/// A loop reads its sockets only when it has no task left. So if the turns never end, they pause now and then.
/// Otherwise a new request would wait until all busy connections have used up their input.
///
/// `@unchecked Sendable`: it is only used on its event loop.
final class LoopTurns: @unchecked Sendable {
    private let loop: any EventLoop
    private var waiting: CircularBuffer<() -> Void> = CircularBuffer()
    private var isScheduled: Bool = false

    private static let longestRun: TimeAmount = .milliseconds(20)

    init(loop: any EventLoop) { self.loop = loop }

    /// Runs `turn` after those of the other connections.
    func add(_ turn: @escaping () -> Void) {
        loop.assertInEventLoop()
        waiting.append(turn)
        guard !isScheduled else { return }
        isScheduled = true
        loop.execute { self.run(since: self.loop.now) }
    }

    private func run(since start: NIODeadline) {
        for _ in 0..<waiting.count {
            waiting.removeFirst()()
            if !waiting.isEmpty, loop.now - start > LoopTurns.longestRun {
                return loop.afterReadingSockets { self.run(since: self.loop.now) }
            }
        }
        isScheduled = !waiting.isEmpty
        if isScheduled { loop.execute { self.run(since: start) } }
    }
}

extension EventLoop {
    /// Runs `work` once the loop has done its present tasks, and has had a moment without any.
    ///
    /// A timer that falls due during other tasks runs right after them. So it is set only when no task is ahead.
    package func afterReadingSockets(_ work: @escaping @Sendable () -> Void) {
        let start: NIODeadline = now
        execute {
            guard self.now - start < .microseconds(200) else { return self.afterReadingSockets(work) }
            self.scheduleTask(in: .milliseconds(1), work)
        }
    }
}
