package import MillraceLimiterCore

/// What one key has used in its latest window of one period. Times are those of the ``ClusterClock``.
package struct Counter: Hashable, Sendable, BitwiseCopyable {
    /// It includes the allowances that have not come back.
    package var used: Int64 = 0
    package var granted: Int64 = 0
    package var previousUsed: Int64 = 0
    /// When the window was opened or reset. Tokens that were counted before do not come back to it.
    package var start: Int64
    package var end: Int64
    /// The steady time at which its last allowance has certainly ended. The next window does not open before.
    package var lentUntil: Int64 = 0
    /// Tells whether its ``Bill`` is up to date without reading that; 0 while its key has no name.
    package var stamp: UInt64 = 0
    /// When its usage is of no more interest, in units of 2^31 ns.
    package var keptUntil: UInt32 = 0
    package var limit: LimitNumber
    /// The length of a window that is short, because the last one followed another calendar; 0 for any other.
    package var minutes: UInt32 = 0
    /// How much longer than usual such a window would have been if it were whole.
    package var extraMinutes: Int16 = 0
    /// The number of ``ClockStep``s that it has seen, modulo 256.
    package var era: UInt8 = 0
    /// Whether it only keeps ``previousUsed`` after a reset. No window is open then.
    package var isReset: Bool = false

    package init(start: Int64, end: Int64, limit: LimitNumber) {
        (self.start, self.end, self.limit) = (start, end, limit)
    }

    /// Whether it can no longer change any decision. Then it does not matter whether a replica still has it.
    package func isOver(at clock: ClusterClock) -> Bool {
        // A caller's window is on no bill.
        (limit.isOfCaller ? clock.time : clock.retentionTime) >> 31 > Int64(keptUntil) && clock.steady >= lentUntil
    }

    /// Where its bill is if it has none of its own.
    package var sharedBill: BucketID? {
        stamp > 1 ? BucketID(high: (stamp | 1) ^ limit.bits &* 0x9e37_79b9_7f4a_7c15, low: limit.bits) : nil
    }

    /// What it has in common with the other keys of its plan in the same window.
    package var withoutUsage: Counter {
        var common: Counter = self
        (common.used, common.previousUsed, common.start) = (0, 0, 0)
        return common
    }

    /// Makes its next change write its bill again.
    mutating func outdateBill() { if stamp != 0 { stamp |= 1 } }

    /// Its limit, if an export would miss it.
    package var unnamed: LimitNumber? { stamp == 0 && !limit.isOfCaller ? limit : nil }

    /// The counter after a step of the clock. ``Tally/datedAgain(_:by:_:)`` corrects one of the calendar.
    package func moved(by step: Int64, from now: Moment) -> Counter {
        var new: Counter = self
        if era == now.steps.era, now.clock.part(of: step, forTimesFrom: start) == 0 {
            new.era &+= 1
        } else {
            (new.start, new.end) = (start.moved(by: step), end.moved(by: step))
        }
        new.keptUntil =
            limit.isOfCaller ? UInt32(clamping: Int64(keptUntil) + step >> 31 + 1) : keptUntil.kept(after: step)
        return new
    }
}

/// The limit whose part of the memory a key uses: a rule, or one of 4,096 groups of the numbers that callers bring.
package struct LimitNumber: Hashable, UnchosenKey, Sendable, BitwiseCopyable {
    package var rawValue: UInt32

    package init(rawValue: UInt32) { self.rawValue = rawValue }
    package init(rule: UInt64) { rawValue = UInt32(truncatingIfNeeded: rule) | 1 << 31 }

    package var bits: UInt64 { UInt64(rawValue) }
    package var isOfCaller: Bool { rawValue >> 31 == 0 }
    /// The most that a key takes: its counter, and under a rule its bill and its name.
    package var placesPerKey: Int { isOfCaller ? 1 : 3 }
}

extension LimitNumber {
    package init(_ limits: AccountLimits) {
        switch limits {
        case .rule(let rule, _), .windowInRule(let rule, _), .rateOfPlan(let rule, _): self.init(rule: rule)
        case .ownRate: self.init(rawValue: 1 << 12)
        case .window(let window):
            let length: Int64 = window.end.period?.length ?? 0
            let numbers = UInt64(window.tokens) &* 0x9e37_79b9_7f4a_7c15 &+ UInt64(length)
            self.init(rawValue: UInt32((numbers &* 0xd6e8_feb8_6659_fd93) >> 52))
        }
    }
}
