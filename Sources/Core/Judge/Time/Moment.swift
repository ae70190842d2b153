import MillraceBasics
package import MillraceLimiterCore

/// What is true for all keys when one operation is judged.
package struct Moment: Sendable {
    package var clock = ClusterClock()
    package var steps = ClockSteps()
    package var closing = WindowClosing()
    package var semantics = Semantics()
    /// It makes accounts of the names of rules and keys.
    package var hash = KeyedHash(secret: (0, 0))
    private let inPlace = InPlace()

    package init() {}

    package var time: Int64 { clock.time }

    /// Takes the reading of a batch.
    package mutating func advance(by reading: ClockReading) {
        let before: ClusterClock = clock
        guard !semantics.followsAnyLeap else { return clock.follow(reading) }
        clock.advance(by: reading, withRates: !semantics.leavesRatesToOwners)
        closing.follow(from: before, to: clock)
        if !semantics.dropsUsageEarly { clock.holdRetention(since: before) }
    }

    /// Takes an operator's step. All keys must have moved by it.
    package mutating func setClock(by step: Int64) {
        (clock.time, clock.offset, clock.retentionLimit) = (min(Period.latestTime, time.moved(by: step)), 0, .max)
        clock.birth = min(clock.birth, time)
        steps.append(ClockStep(by: step, to: time))
    }

    /// The account of a key of the rule with this hash.
    package func account(of key: RawSpan, rule: UInt64) -> BucketID {
        hash.bucket(rule: rule, key: key, identity: (0, 0), tau: 0).1
    }
}
