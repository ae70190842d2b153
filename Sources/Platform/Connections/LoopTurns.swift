import MillraceLimiterCore
package import NIOCore

/// Gives the connections of one event loop their turns at the input that they have already read.
///
/// A loop reads its sockets only when it has no task left. So if the turns never end, they pause now and then.
/// Otherwise a new request would wait until all busy connections have used up their input.
///
/// `@unchecked Sendable`: it is only used on its event loop.
final class LoopTurns: @unchecked Sendable {
    private let loop: any EventLoop
    private var waiting: [() -> Void] = []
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
        for turn in waiting.takeAll() { turn() }
        isScheduled = !waiting.isEmpty
        guard isScheduled else { return }
        guard loop.now - start > LoopTurns.longestRun else { return loop.execute { self.run(since: start) } }
        loop.afterReadingSockets { self.run(since: self.loop.now) }
    }
}

extension EventLoop {
    /// Runs `work` once the loop has done its present tasks, and has had a moment without any.
    package func afterReadingSockets(_ work: @escaping @Sendable () -> Void) {
        execute { self.scheduleTask(in: .milliseconds(1), work) }
    }
}
