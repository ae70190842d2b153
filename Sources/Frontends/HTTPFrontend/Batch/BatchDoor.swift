import MillraceConnections
import MillraceLimiterCore
import NIOCore
import Synchronization

/// The ``Door`` for a node's batches, before they are parsed. Weights count the bytes of their bodies.
///
/// Parsing a call and wording its answer take more time and memory than deciding it. So the runtime's own door would
/// come too late for a flood of batches.
final class BatchDoor: Sendable {
    private typealias Waiter = CheckedContinuation<Entry, Never>

    /// What becomes of a batch.
    enum Entry: Sendable {
        /// Call ``BatchDoor/leave(_:on:)`` once it is answered.
        case entersAtOnce, entersLate
        case hasWaitedInVain
        /// It could not even wait.
        case findsNoPlace
    }

    private struct State {
        var door = Door<(waiter: Waiter, weight: Int)>(
            window: BatchDoor.window, capacity: BatchDoor.capacity, timeout: BatchDoor.timeout)
        /// The weight of the batches that have entered and not left.
        var inside: Int = 0
        /// The weight of those that have left, and whose room the door does not know of yet.
        var left: Int = 0
        var isOpeningDue: Bool = false
    }

    private let state = Mutex(State())

    /// The usual number of bytes in progress, which are 1,000 to 4,000 calls, and the number of those that may wait.
    static let window: Int = 128 << 10
    static let capacity: Int = 32 << 20
    /// In nanoseconds.
    static let timeout: Int64 = 1_000_000_000

    /// A request costs as much as several calls, however short it is.
    static func weight(of body: ByteBuffer) -> Int { body.readableBytes + 512 }

    /// Waits for a batch's turn. Batches with the same `line` wait behind each other.
    func enter(_ weight: Int, in line: UInt64, on loop: any EventLoop) async -> Entry {
        let isAdmitted: Bool = state.withLock { state in
            guard state.door.admit(weight, of: line, now: BatchDoor.now(on: loop)) else { return false }
            state.inside += weight
            return true
        }
        if isAdmitted { return .entersAtOnce }
        return await withCheckedContinuation { waiter in
            let waits: Bool = state.withLock {
                $0.door.wait((waiter, weight), weight: weight, of: line, now: BatchDoor.now(on: loop))
            }
            if waits { openSoon(on: loop) } else { waiter.resume(returning: .findsNoPlace) }
        }
    }

    func leave(_ weight: Int, on loop: any EventLoop) {
        let isDue: Bool = state.withLock { state in
            state.inside -= weight
            state.left += weight
            return !state.door.isClear || state.left > BatchDoor.window / 4
        }
        if isDue { openSoon(on: loop) }
    }

    /// If each batch let the next one in at once, the loop would read no other request until the lines are empty.
    private func openSoon(on loop: any EventLoop) {
        let isFirst: Bool = state.withLock { state in
            defer { state.isOpeningDue = true }
            return !state.isOpeningDue
        }
        if isFirst { loop.afterReadingSockets { self.open(now: BatchDoor.now(on: loop)) } }
    }

    private func open(now: ClockTime) {
        let leaving: [Door<(waiter: Waiter, weight: Int)>.Leaving] = state.withLock { state in
            let leaving = state.door.open(backlog: state.inside, now: now)
            for (item, _, fate) in leaving where fate == .enters { state.inside += item.weight }
            (state.left, state.isOpeningDue) = (0, false)
            return leaving
        }
        for (item, _, fate) in leaving {
            item.waiter.resume(returning: fate == .enters ? .entersLate : .hasWaitedInVain)
        }
    }

    private static func now(on loop: any EventLoop) -> ClockTime { ClockTime(ns: Int64(loop.now.uptimeNanoseconds)) }
}
