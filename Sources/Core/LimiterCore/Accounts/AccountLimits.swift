/// The limits by which an account decides a request.
package enum AccountLimits: Hashable, Sendable, BitwiseCopyable {
    /// Those of the rule with this ``RequestedBucket/ruleHash``. A plan that is stored for the key wins over `plan`.
    case rule(UInt64, plan: PlanID)
    case window(CallerWindow)
    /// A caller's window in place of the limits of this rule. It counts where a quota of the same period does.
    case windowInRule(UInt64, CallerWindow)
    /// Only the rate of a rule's plan.
    case rateOfPlan(UInt64, plan: PlanID)
    /// A caller's rate in place of the limits of this rule, or of none if that is 0.
    case ownRate(UInt64, BucketTerms)

    /// The hash of the rule whose key it is.
    package var rule: UInt64? {
        switch self {
        case .rule(let rule, _), .windowInRule(let rule, _), .rateOfPlan(let rule, _): rule
        case .ownRate(let rule, _): rule == 0 ? nil : rule
        case .window: nil
        }
    }

    package var plan: PlanID {
        switch self {
        case .rule(_, let plan), .rateOfPlan(_, let plan): plan
        case .window, .windowInRule, .ownRate: .none
        }
    }
}

extension RequestedBucket {
    /// What a bucket stands for. With ``accountValue`` and ``windowOptions``, this is ``AccountLimits`` in a form that
    /// keeps a bucket small.
    @usableFromInline enum Kind: UInt8, Sendable {
        case tokenBucket
        /// The token bucket behind an account. The value is the plan.
        case rateOfPlan
        /// An account. The value is the plan that the request names.
        case account
        /// Windows that callers bring. The value is that of the ``CallerWindow/End``.
        case windowAfter, windowAligned, windowOfCalendar, windowAt
    }

    /// An account. Its terms say only that a request can cost up to `maximumCost`.
    init(account id: BucketID, range: RangeID, limit: Int64, maximumCost: Int64) {
        let terms = BucketTerms(emissionInterval: 1, tolerance: maximumCost, unit: 1, isExact: false)
        self.init(id: id, range: range, terms: terms, burst: limit)
        kind = .account
    }

    /// Whether it is a key's account and no token bucket. Then its ``terms`` say nothing of the key's limits, and
    /// ``Decision/account`` does.
    @inlinable public var isAccount: Bool { kind.rawValue >= Kind.account.rawValue }

    /// The plan that a request to an account names, or the plan whose rate this is.
    package var plan: PlanID {
        get { kind == .account || kind == .rateOfPlan ? PlanID(rawValue: UInt64(bitPattern: accountValue)) : .none }
        set { accountValue = Int64(bitPattern: newValue.rawValue) }
    }

    package var accountLimits: AccountLimits {
        let end: CallerWindow.End
        switch kind {
        case .tokenBucket where isOfCaller: return .ownRate(ruleHash, terms)
        case .rateOfPlan: return .rateOfPlan(ruleHash, plan: plan)
        case .tokenBucket, .account: return .rule(ruleHash, plan: plan)
        case .windowAfter: end = .after(accountValue)
        case .windowAligned: end = .aligned(accountValue)
        case .windowOfCalendar: end = .calendar(CalendarUnit(rawValue: UInt8(accountValue))!)
        case .windowAt: end = .at(accountValue)
        }
        let window = CallerWindow(checked: wholeBurst, end: end, options: windowOptions)
        return replacesRule ? .windowInRule(ruleHash, window) : .window(window)
    }

    /// Whether both are the same account under the same limits.
    @inline(__always)
    package func hasSameAccountLimits(as other: RequestedBucket) -> Bool {
        kind == other.kind && accountValue == other.accountValue && wholeBurst == other.wholeBurst
            && windowOptions == other.windowOptions && ruleVersion == other.ruleVersion
            && isInLog == other.isInLog && terms.emissionInterval == other.terms.emissionInterval
    }

    mutating func become(_ window: CallerWindow) {
        windowOptions = window.options
        switch window.end {
        case .after(let length): (kind, accountValue) = (.windowAfter, length)
        case .aligned(let length): (kind, accountValue) = (.windowAligned, length)
        case .calendar(let unit): (kind, accountValue) = (.windowOfCalendar, Int64(unit.rawValue))
        case .at(let time): (kind, accountValue) = (.windowAt, time)
        }
    }
}
