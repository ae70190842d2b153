/// What a learner must have before it may vote: everything that was in the leader's log an election timeout ago.
///
/// A learner that copies more slowly than the log grows never reaches the mark. That is intended: as a voter, it could
/// delay every commit.
struct CatchUpMark: Sendable {
    /// The end of the log between one and two periods ago.
    private(set) var index: LogIndex
    private var next: LogIndex
    private var renewal: UInt64
    private let period: UInt64

    init(lastIndex: LogIndex, now: UInt64, period: UInt64) {
        index = lastIndex
        next = lastIndex
        renewal = now + period
        self.period = period
    }

    mutating func tick(_ now: UInt64, lastIndex: LogIndex) {
        guard now >= renewal else { return }
        index = next
        next = lastIndex
        renewal = now + period
    }
}
