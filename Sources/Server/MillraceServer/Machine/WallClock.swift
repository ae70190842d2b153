import MillraceSystemTime
import Synchronization

/// The wall clock by which a node ends windows, plans and blocks, in nanoseconds since 1970.
///
/// It is the machine's, except under `millrace dev --date`. There, all nodes share one that users can move forward.
package final class WallClock: Sendable {
    package static let ofMachine: WallClock = WallClock(ahead: 0, canSkip: false)

    let canSkip: Bool
    /// How far it is ahead of the machine's.
    private let ahead: Atomic<Int64>

    private init(ahead: Int64, canSkip: Bool) {
        self.ahead = Atomic(ahead)
        self.canSkip = canSkip
    }

    package convenience init(startingAt time: Int64) { self.init(ahead: time - SystemClock.wall(), canSkip: true) }

    var now: Int64 { SystemClock.wall() + ahead.load(ordering: .relaxed) }

    /// Moves it to `time`, unless it is later already.
    func skip(to time: Int64) {
        precondition(canSkip)
        ahead.max(time - SystemClock.wall(), ordering: .relaxed)
    }
}
