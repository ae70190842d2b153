package import MillraceLimiterCore

/// What an export needs beside a rule's ``Counter``. It changes only with a window, a limit or credits.
package struct Bill: Equatable, Sendable, BitwiseCopyable {
    package struct Window: Equatable, Sendable, BitwiseCopyable {
        package var start: Int64
        package var end: Int64
        /// -1 if the key's plan has no such quota.
        package var limit: Int64
        package var plan: PlanID
        package var fromCredits: Int64
        /// The part of ``limit`` that was granted.
        package var granted: Int64
        /// Whether the plan has no quota at all, so that its tokens take nothing of another plan's.
        package var isFree: Bool = false

        package init(start: Int64, end: Int64, limit: Int64, plan: PlanID, fromCredits: Int64 = 0, granted: Int64 = 0) {
            (self.start, self.end, self.limit, self.plan) = (start, end, limit, plan)
            (self.fromCredits, self.granted) = (fromCredits, granted)
        }

        /// False if a request has begun or ended it. No other key has such a window.
        var hasRoundDates: Bool { start % 1_000_000 == 0 && hasRoundEnd }
        var hasRoundEnd: Bool { end % 1_000_000 == 0 }

        /// Follows a step of the clock.
        package mutating func move(by whole: Int64, from clock: ClusterClock) {
            let step: Int64 = clock.part(of: whole, forTimesFrom: start)
            (start, end) = (start.moved(by: step), end.moved(by: step))
        }
    }

    package var current: Window
    /// That of ``Counter/previousUsed``, if this is not 0.
    package var previous: Window
    /// That of its counter.
    package var keptUntil: UInt32
    /// Whether its dates stay when an operator sets the clock.
    package var isFixed: Bool

    package init(current: Window, previous: Window, keptUntil: UInt32, isFixed: Bool) {
        (self.current, self.previous, self.keptUntil, self.isFixed) = (current, previous, keptUntil, isFixed)
    }

    package func moved(by step: Int64, from clock: ClusterClock) -> Bill? {
        var new: Bill = self
        new.keptUntil = keptUntil.kept(after: step)
        guard !isFixed else { return new }
        new.current.move(by: step, from: clock)
        new.previous.move(by: step, from: clock)
        return new
    }

    /// Whether an export may show the current window's start later than its own second. That takes several windows
    /// that have ended in one second, and then the last of them is brief.
    package func followsBriefWindow(per period: Period) -> Bool {
        previous.end <= current.start && previous.end - previous.start < min(period.length / 2, 3_600_000_000_000)
    }

    /// The bill of a counter with this end. If that is the previous window's, a step of the clock has joined the two.
    package func joined(ifEnding end: Int64) -> Bill {
        guard isFixed, current.end > end, previous.end == end else { return self }
        var bill: Bill = self
        bill.current = previous
        bill.current.fromCredits = (Amount(previous.fromCredits) + current.fromCredits).value
        return bill
    }
}

/// The tokens behind the counter of a sliding quota.
package struct Slide: Sendable {
    package var usage: SlidingUsage
    package let length: Int64
    package let keptUntil: UInt32

    package init(usage: SlidingUsage, length: Int64, keptUntil: UInt32) {
        (self.usage, self.length, self.keptUntil) = (usage, length, keptUntil)
    }

    package func moved(by step: Int64, from clock: ClusterClock) -> Slide {
        var new = Slide(usage: usage, length: length, keptUntil: keptUntil.kept(after: step))
        new.usage.expire(at: clock.time)
        new.usage.moveEnds { $0.moved(by: step) }
        return new
    }
}

extension ClusterClock {
    /// Whether it is past a time in the unit of ``Counter/keptUntil``.
    package func isPast(_ keptUntil: UInt32) -> Bool { retentionTime >> 31 > Int64(keptUntil) }
}
