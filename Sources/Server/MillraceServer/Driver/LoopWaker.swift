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
    /// Long enough for the loop to find no task that is due, and too short for its thread to fall asleep.
    private static let pause: TimeAmount = .microseconds(4)

    private let loop: any EventLoop
    private let state: Atomic<State> = Atomic(.idle)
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
        if loop.now - start < LoopWaker.longestRun {
            loop.execute { self.run(since: start) }
        } else {
            loop.scheduleTask(in: LoopWaker.pause) { self.run(since: self.loop.now) }
        }
    }
}
