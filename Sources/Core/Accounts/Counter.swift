import MillraceLimiterCore

/// What one key has used in its latest window of one period. Times are those of the ``ClusterClock``.
struct Counter: Hashable, Sendable, BitwiseCopyable {
    /// It includes the allowances that have not come back.
    var used: Int64 = 0
    var granted: Int64 = 0
    var previousUsed: Int64 = 0
    /// When the window was opened or reset. Tokens that were counted before do not come back to it.
    var start: Int64
    var end: Int64
    /// The steady time at which its last allowance has certainly ended. The next window does not open before.
    var lentUntil: Int64 = 0
    /// Tells whether its ``Bill`` is up to date without reading that; 0 while its key has no name.
    var stamp: UInt64 = 0
    /// When its usage is of no more interest, in units of 2^31 ns.
    var keptUntil: UInt32 = 0
    var limit: LimitNumber
    /// The length of a window that is short, because the last one followed another calendar; 0 for any other.
    var minutes: UInt32 = 0
    /// How much longer than usual such a window would have been if it were whole.
    var extraMinutes: Int16 = 0
    /// The number of ``ClockStep``s that it has seen, modulo 256.
    var era: UInt8 = 0
    /// Whether it only keeps ``previousUsed`` after a reset. No window is open then.
    var isReset: Bool = false

    /// Whether it can no longer change any decision. Then it does not matter whether a replica still has it.
    func isOver(at clock: ClusterClock) -> Bool {
        // A caller's window is on no bill.
        (limit.isOfCaller ? clock.time : clock.retentionTime) >> 31 > Int64(keptUntil) && clock.steady >= lentUntil
    }

    /// Where its bill is if it has none of its own.
    var sharedBill: BucketID? {
        stamp > 1 ? BucketID(high: (stamp | 1) ^ limit.bits &* 0x9e37_79b9_7f4a_7c15, low: limit.bits) : nil
    }

    /// Makes its next change write its bill again.
    mutating func outdateBill() { if stamp != 0 { stamp |= 1 } }

    /// Its limit, if an export would miss it.
    var unnamed: LimitNumber? { stamp == 0 && !limit.isOfCaller ? limit : nil }
}

/// The time until which a key is blocked.
struct Block: Hashable, Sendable, BitwiseCopyable {
    var until: Int64
    var limit: LimitNumber
    /// Whether its rule's `blockFor` has caused it, and no operator.
    var isLockOut: Bool = false
}

/// The plan that is stored for a key.
struct StoredPlan: Hashable, UnchosenKey, Sendable, BitwiseCopyable {
    var plan: PlanID
    /// The hash of its rule; 0 if it was stored before log format 12.
    var rule: UInt64

    var bits: UInt64 { plan.rawValue ^ rule }
}

/// The limit whose part of the memory a key uses: a rule, or one of 4,096 groups of the numbers that callers bring.
struct LimitNumber: Hashable, UnchosenKey, Sendable, BitwiseCopyable {
    var rawValue: UInt32

    var bits: UInt64 { UInt64(rawValue) }
    var isOfCaller: Bool { rawValue >> 31 == 0 }
    /// The most that a key takes: its counter, and under a rule its bill and its name.
    var placesPerKey: Int { isOfCaller ? 1 : 3 }
}

extension LimitNumber {
    init(_ limits: AccountLimits) {
        switch limits {
        case .rule(let rule, _), .windowInRule(let rule, _), .rateOfPlan(let rule, _):
            self.init(rawValue: UInt32(truncatingIfNeeded: rule) | 1 << 31)
        case .ownRate: self.init(rawValue: 1 << 12)
        case .window(let window):
            let length: Int64 = window.end.period?.length ?? 0
            let numbers = UInt64(window.tokens) &* 0x9e37_79b9_7f4a_7c15 &+ UInt64(length)
            self.init(rawValue: UInt32((numbers &* 0xd6e8_feb8_6659_fd93) >> 52))
        }
    }
}
