/// Why a rule is refused. The text names the field and what is allowed.
public struct RuleError: Error, Equatable, CustomStringConvertible {
    public var description: String

    public init(_ description: String) { self.description = description }
}

/// What happens to a request that is over the limit.
public enum OnLimit: Hashable, Sendable {
    case reject
    /// It waits for its turn, up to this many nanoseconds; beyond that it is rejected.
    case delay(Int64)
}

/// What a node does with requests under this rule while it is cut off from the key's owner.
public enum OnIsolation: UInt8, Hashable, Sendable, CaseIterable {
    /// Refuses them: the promise is kept.
    case deny = 0
    /// Each node admits its part of the burst and the rate, rounded down: the promise is given up.
    case share = 1
    /// Admits all of them: the promise is given up.
    case allow = 2

    /// The name, as used in a rules file.
    public var name: String {
        switch self {
        case .deny: "deny"
        case .share: "share"
        case .allow: "allow"
        }
    }
}

/// A rule as users write it: a name, a limit, and what happens to requests over the limit (design, section 7).
public struct Rule: Hashable, Sendable {
    public var name: String
    public var limit: Limit
    public var onLimit: OnLimit
    public var onIsolation: OnIsolation
    /// Whether a crash costs a busy key no more tokens than a quiet one. More requests then wait for the log.
    public var exact: Bool
    /// Whether requests are counted, but never refused.
    public var shadow: Bool
    /// Percent of the burst that only critical requests may use: 0 to ``maximumReserve``.
    public private(set) var reserveForCritical = 0
    /// How many requests for a key may be in progress; nil for any number.
    public package(set) var concurrency: Concurrency?
    /// The active rule that this trial rule runs alongside; nil if this is not a trial. A trial counts the same
    /// requests and refuses none.
    public private(set) var tries: String?
    /// Where the key comes from when a reverse proxy asks. All other callers name the key.
    public private(set) var keySource: KeySource = .address
    /// Whether its keys are credentials, so that only their fingerprints are stored and shown.
    public private(set) var hasSecretKeys: Bool = false
    /// How the visitors of a reverse proxy are counted.
    public private(set) var visitors: VisitorOptions = .standard
    /// Limits for individual keys, sorted by key.
    public private(set) var overrides: [Override] = []
    /// Limits for each window. A request passes only if the rate and all quotas have its tokens.
    public internal(set) var quotas: [Quota] = []
    /// The tokens that a key may use in each window of its longest quota, after that quota and its credits. It may be
    /// ``Overage/unlimited``.
    public internal(set) var overage: Int64?
    /// Sorted by name.
    public internal(set) var plans: [Plan] = []
    /// How long a refusal blocks the key, in nanoseconds; nil if it does not.
    public internal(set) var blockFor: Int64?
    /// The header field that names the plan when a reverse proxy asks.
    public internal(set) var planHeader: String?
    /// How long it remembers the idempotency keys of calls, in nanoseconds; nil for ``IdempotencyKey/defaultLife``.
    public internal(set) var rememberIdsFor: Int64?
    /// Whether its tokens are lent although it bills them, or its rate is slow. Busy keys are then faster, and a crash
    /// costs them tokens.
    public internal(set) var lends: Bool = false
    /// Where its rates are counted.
    public internal(set) var countedBy: CountedBy = .either
    /// What it keeps of its keys' usage, and when it tells of it.
    public internal(set) var bookkeeping: Bookkeeping = .standard

    public struct Override: Hashable, Sendable {
        public var key: String
        public var limit: Limit

        public init(key: String, limit: Limit) {
            self.key = key
            self.limit = limit
        }
    }

    /// The longest name.
    public static let maximumNameLength = 64
    /// The longest key of any bucket, in bytes.
    public static let maximumKeyBytes = 4096
    /// The maximum number of overrides in a rule.
    public static let maximumOverrides = 1024
    /// The highest percentage of a burst that can be kept for critical requests: normal ones must get something.
    public static let maximumReserve = 99
    /// The longest `delay`: an hour.
    public static let maximumDelay: Int64 = 3_600_000_000_000

    /// A rule with one limit for all keys. The methods below add the other parts, and check them:
    ///
    ///     try Rule(name: "api", limit: limit).reserving(percentForCritical: 20).overriding([vip])
    public init(
        name: String, limit: Limit, onLimit: OnLimit = .reject, onIsolation: OnIsolation = .deny, exact: Bool = false,
        shadow: Bool = false
    ) throws(RuleError) {
        guard Rule.isName(name) else {
            throw RuleError(
                "'\(name.prefix(80))' is not a valid rule name: use 1 to 64 characters of a-z, 0-9, '.', '_' and '-'")
        }
        if case .delay(let ns) = onLimit, !(1...Rule.maximumDelay).contains(ns) {
            throw RuleError("rule '\(name)': a delay must be longer than 0 and at most an hour")
        }
        self.name = name
        self.limit = limit
        self.onLimit = onLimit
        self.onIsolation = onIsolation
        self.exact = exact
        self.shadow = shadow
    }

    /// The same rule, with a part of each burst kept for critical requests.
    public func reserving(percentForCritical percent: Int) throws(RuleError) -> Rule {
        guard (0...Rule.maximumReserve).contains(percent) else {
            throw RuleError(
                "rule '\(name)': only 0 to \(Rule.maximumReserve) % can be kept for critical requests, not \(percent) %"
            )
        }
        return try changed { $0.reserveForCritical = percent }
    }

    /// The same rule, with these limits for individual keys.
    public func overriding(_ overrides: [Override]) throws(RuleError) -> Rule {
        guard overrides.count <= Rule.maximumOverrides else {
            throw RuleError(
                "rule '\(name)': \(overrides.count) overrides, and the maximum is \(Rule.maximumOverrides)")
        }
        // Sorted and compared by their bytes, as keys are: two strings may be equal and yet be different keys.
        let sorted = overrides.sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
        for (i, override) in sorted.enumerated() {
            guard !override.key.isEmpty, override.key.utf8.count <= Rule.maximumKeyBytes else {
                throw RuleError("rule '\(name)': an override's key must have 1 to \(Rule.maximumKeyBytes) bytes")
            }
            if i > 0, sorted[i - 1].key.utf8.elementsEqual(override.key.utf8) {
                throw RuleError("rule '\(name)': the key '\(override.key)' has two overrides: keep one")
            }
        }
        return try changed { $0.overrides = sorted }
    }

    /// The same rule, with a limit on the requests in progress; nil for none.
    public func limiting(to concurrency: Concurrency?) throws(RuleError) -> Rule {
        try changed { $0.concurrency = concurrency }
    }

    /// The same rule as a trial alongside the rule called `other`; nil leaves it as it is. A trial is a shadow rule.
    public func trying(beside other: String?) throws(RuleError) -> Rule {
        guard let other else { return self }
        guard Rule.isName(other), other != name else {
            throw RuleError("rule '\(name)': it must be tried beside another rule, not '\(other.prefix(80))'")
        }
        return try changed { ($0.tries, $0.shadow) = (other, true) }
    }

    /// The same rule, with another source for the keys of a reverse proxy's visitors.
    public func keyed(by source: KeySource, visitors: VisitorOptions = .standard) throws(RuleError) -> Rule {
        if case .header(let header) = source, !KeySource.isHeaderName(header) {
            throw RuleError(
                "rule '\(name)': '\(header.prefix(80))' is not the name of a header: write only the name, such as "
                    + "X-Api-Key")
        }
        return try changed { ($0.keySource, $0.visitors) = (source, visitors) }
    }

    /// The same rule with ``hasSecretKeys``. Give it its overrides first, which then name fingerprints.
    public var withSecretKeys: Rule {
        var rule: Rule = self
        (rule.hasSecretKeys, rule.overrides) = (true, overrides.withFingerprints)
        return rule
    }

    /// Returns a changed copy. Throws if its parts contradict each other.
    func changed(_ change: (inout Rule) -> Void) throws(RuleError) -> Rule {
        var rule = self
        change(&rule)
        guard rule.tries == nil || rule.concurrency == nil else {
            throw RuleError("rule '\(name)': a trial rule can limit only the rate: omit 'concurrency'")
        }
        if rule.lends, rule.exact { throw RuleError("rule '\(name)': 'exact' forbids what 'lend' allows: omit one") }
        if let fault = rule.faultOfAccounts { throw RuleError("rule '\(name)': \(fault)") }
        if rule.reserveForCritical > 0 { try rule.validateReserve() }
        return rule
    }

    private func validateReserve() throws(RuleError) {
        if case .delay = onLimit {
            // A waiting request uses future tokens, so none would be left for critical requests.
            throw RuleError(
                "rule '\(name)': waiting requests would use what is kept for critical ones: use onLimit: reject, or keep "
                    + "nothing")
        }
        let limits: [Limit] = [limit] + overrides.map(\.limit) + plans.compactMap(\.limit)
        for limit in limits where limit.part(percent: reserveForCritical) == nil {
            throw RuleError(
                "rule '\(name)': a burst of \(limit.burst) is too small to keep a part for critical requests: raise it to "
                    + "at least \(2 * limit.unit)")
        }
    }

    /// Whether `name` is 1 to 64 characters of a-z, 0-9, '.', '_' and '-'.
    public static func isName(_ name: String) -> Bool {
        (1...maximumNameLength).contains(name.utf8.count)
            && name.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."),
                    UInt8(ascii: "_"), UInt8(ascii: "-"):
                    true
                default: false
                }
            }
    }

    /// The same rule without the overrides of these keys.
    package func withoutOverrides(of keys: Set<[UInt8]>) -> Rule {
        var rule: Rule = self
        rule.overrides.removeAll { keys.contains(Array($0.key.utf8)) }
        // A rule cannot have `blockFor` without a limit to refuse by.
        if rule.overrides.isEmpty, !limitsRate, quotas.isEmpty, plans.isEmpty { rule.blockFor = nil }
        return rule
    }

    /// The same rule without its overrides.
    public var withoutOverrides: Rule {
        var rule = self
        rule.overrides = []
        return rule
    }

    /// The rule as embedded clients get it. They serve no proxies, and each answer tells them of its overage and its
    /// windows.
    ///
    /// A header field stands for ``hasSecretKeys``, and ``exact`` for ``isMeter``, since all versions of the client can
    /// read those.
    var forClients: Rule {
        var rule = self
        (rule.exact, rule.lends, rule.rememberIdsFor) = (exact || isMeter, false, nil)
        (rule.keySource, rule.visitors) = (hasSecretKeys ? .header("Authorization") : .address, .standard)
        rule.hasSecretKeys = false
        if hasOverage || hasShiftedYears {
            (rule.overage, rule.quotas, rule.plans) = (nil, quotas.forClients, plans.map(\.forClients))
        }
        return rule
    }

    /// How long a request over the limit may wait, in nanoseconds.
    public var maximumWait: Int64 { if case .delay(let ns) = onLimit { ns } else { 0 } }
}
