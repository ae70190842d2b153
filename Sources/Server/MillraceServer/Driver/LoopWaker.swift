import NIOCore
import Synchronization

/// Runs work on an event loop when any thread asks for it, once for all who have asked meanwhile.
///
/// A loop reads its sockets only when it has no task left. So work that is asked for without a break pauses now and
/// then. Otherwise a flood of requests would keep a node from hearing the others.
///
/// It is `Sendable` because other threads touch only the state.
final class LoopWaker: @unchecked Sendable {
    private enum State: UInt8, AtomicRepresentable { case idle, working, asked }

    private static let longestRun: TimeAmount = .milliseconds(1)
    /// Too short for the loop's thread to fall asleep.
    private static let shortestPause: TimeAmount = .microseconds(4)
    private static let longestPause: TimeAmount = .microseconds(200)

    private let loop: any EventLoop
    private let state: Atomic<State> = Atomic(.idle)
    /// It must not be over when the loop looks for its next task, so it follows the speed of the machine.
    private var pause: TimeAmount = LoopWaker.shortestPause
    /// Set it before the first call of ``wake()``.
    var work: () -> Void = {}

    init(loop: any EventLoop) { self.loop = loop }

    func wake() {
        guard state.exchange(.asked, ordering: .acquiringAndReleasing) == .idle else { return }
        loop.execute { self.run(since: self.loop.now) }
    }

    private func run(since start: NIODeadline) {
        _ = state.exchange(.working, ordering: .acquiringAndReleasing)
        work()
        if state.compareExchange(expected: .working, desired: .idle, ordering: .acquiringAndReleasing).exchanged {
            return
        }
        let now: NIODeadline = loop.now
        guard now - start >= LoopWaker.longestRun else { return loop.execute { self.run(since: start) } }
        loop.scheduleTask(deadline: now + pause) { self.run(since: self.loop.now) }
        pause = min(max(4 * (loop.now - now), LoopWaker.shortestPause), LoopWaker.longestPause)
    }
}
