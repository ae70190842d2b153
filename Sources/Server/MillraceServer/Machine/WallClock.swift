import MillraceSystemTime

/// The wall clock by which a node ends windows, plans and blocks, in nanoseconds since 1970.
///
/// It is the machine's, except under `millrace dev --date`. There, all nodes share one that users can move forward.
package struct WallClock: Sendable {
    package static let ofMachine: WallClock = WallClock()

    /// How far it is ahead of the machine's; nil if it is the machine's.
    private let ahead: SharedNumbers?

    private init() { ahead = nil }

    /// The clock that is kept in this file, so that nodes in several processes can share it.
    ///
    /// - Parameter time: what the clock is set to; nil to leave it as it is.
    package init(keptIn path: String, startingAt time: Int64? = nil) throws(StartFailure) {
        let ahead = try SharedNumbers(path: path, count: 1)
        if let time { ahead[0] = time - SystemClock.wall() }
        self.ahead = ahead
    }

    var canSkip: Bool { ahead != nil }

    var now: Int64 { SystemClock.wall() + (ahead?[0] ?? 0) }

    /// Moves it to `time`, unless it is later already.
    func skip(to time: Int64) {
        precondition(canSkip)
        ahead?.raise(0, to: time - SystemClock.wall())
    }
}
