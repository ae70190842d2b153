import MillraceLimiterCore

// An operator sets the cluster's clock to the wall clocks. What lasts for a duration keeps the time that it has left,
// and windows of the calendar keep their dates.

/// One such step of the cluster's clock.
package struct ClockStep: Hashable, Sendable {
    package var by: Int64
    /// The time after it.
    package var to: Int64

    /// A smaller offset ends by itself within ten seconds.
    package static let smallest: Int64 = 1_000_000_000

    package init(by: Int64, to: Int64) { (self.by, self.to) = (by, to) }
}

/// The last steps. A counter does not know its period, so each step moves all counters. Those of the calendar get their
/// dates back when they are next read.
package struct ClockSteps: Sendable {
    package var last: [ClockStep] = []
    /// The number of all steps, modulo 256.
    package var era: UInt8 = 0

    /// Counters name the steps that they have seen in one byte.
    package static let maximumCount: Int = 255

    package mutating func append(_ step: ClockStep) {
        last = (last + [step]).suffix(ClockSteps.maximumCount)
        era &+= 1
    }

    /// The steps that a counter has not seen.
    func since(_ seen: UInt8) -> ArraySlice<ClockStep> { last.suffix(Int(era &- seen)) }
}

extension ClusterClock {
    /// The part of a step that moves what began at `start`. A step that undoes a leap leaves alone what began before
    /// the leap.
    package func part(of step: Int64, forTimesFrom start: Int64) -> Int64 {
        step < 0 && retentionLimit != .max && start <= min(retentionLimit, time + step) ? 0 : step
    }
}

extension UInt32 {
    /// The ``Counter/keptUntil`` of a window with this end. `.max` would mean that a name is held for ever.
    init(keeping end: Int64, for span: Int64) { self = Swift.min(.max - 1, UInt32(end.moved(by: span) >> 31)) }

    /// A time in the unit of ``Counter/keptUntil`` after a step. No step makes it earlier.
    package func kept(after step: Int64) -> UInt32 { Swift.max(self, UInt32(clamping: Int64(self) + step >> 31 + 1)) }
}

extension Int64 {
    /// A time of the cluster's clock after a step.
    package func moved(by step: Int64) -> Int64 {
        Swift.min(Period.latestTime + Period.lengths.upperBound, Swift.max(0, (Amount(self) + step).value))
    }
}
