import MillraceJudge
import MillraceLimiterCore

/// What plain commands and libraries' scripts keep for one key.
struct PlainValue: Sendable, BitwiseCopyable {
    enum Content: Sendable, BitwiseCopyable {
        case integer(Int64)
        /// See ``LibraryBucket``. The time is in microseconds, by the cluster's clock unless a caller has brought it.
        case bucket(level: Double, at: Int64, isByCaller: Bool)
        case period(count: Int64, start: Int64, end: Int64)
        /// The table has a ``StampLog`` under this key.
        case stamps(BucketID)
        /// The key is still a window of `INCREX`, but a command waits for its allowances. It lends no new ones.
        case recalled
    }

    /// The last millisecond of its life by the cluster's clock; 0 if it does not expire.
    var expiry: Int64
    var content: Content
    var group: UInt32 = 0

    var isRecalled: Bool { if case .recalled = content { true } else { false } }

    func isOver(at clock: ClusterClock) -> Bool { expiry > 0 && clock.milliseconds > expiry }

    func integer() throws(PlainFailure) -> Int64 {
        guard case .integer(let number) = content else { throw .wrongType }
        return number
    }
}

extension ClusterClock {
    var milliseconds: Int64 { time / 1_000_000 }

    /// What turns a time of the wall clocks into one of the cluster's clock.
    var millisecondsAhead: Int64 { abs(offset) < ClockStep.smallest ? 0 : offset / 1_000_000 }
}
