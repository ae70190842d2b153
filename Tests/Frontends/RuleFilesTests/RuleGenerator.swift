import MillraceBasics
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport

extension SplitMix64 {
    mutating func bool() -> Bool { next() & 1 == 1 }

    /// Valid rules, some with unusual names and keys.
    mutating func rules() -> [Rule] {
        let names = ["api", "null", "true", "no", "0", "1.5", "-", "a.b_c-d", "on", "y", "x1e3", "_", "1d"]
        let count = below(5)
        var rules: [Rule] = []
        for i in 0..<count {
            // The index makes the name unique.
            let name = i == 0 ? pick(names) : "\(pick(names))\(i)"
            rules.append(chance(oneIn: 3) ? ruleWithAccounts(name: name) : rule(name: name))
        }
        return rules
    }

    mutating func rule(name: String) -> Rule {
        var overrides: [Rule.Override] = []
        for i in 0..<below(4) { overrides.append(.init(key: key() + "\(i)", limit: limit())) }
        let (limit, isDelayed) = (limit(), bool())
        let canBeDivided = !isDelayed && ([limit] + overrides.map(\.limit)).allSatisfy { $0.burst / $0.unit > 1 }
        return try! Rule(
            name: name, limit: limit, onLimit: isDelayed ? .delay(1 + Int64(below(3_600_000)) * 1_000_000) : .reject,
            onIsolation: pick(OnIsolation.allCases), exact: bool(), shadow: bool()
        ).reserving(percentForCritical: canBeDivided ? below(100) : 0).overriding(overrides).trying(
            beside: bool() ? "null" + name.prefix(60) : nil
        ).keyed(
            by: bool() ? .address : .header(pick(["X-Api-Key", "null", "#", "*"])),
            visitors: VisitorOptions(
                addressField: pick([nil, "X-Real-IP", "null"]), ipv6Prefix: pick([64, 1, 128]),
                methods: pick([[], ["POST"], ["put", "NULL"]]))
        ).counted(by: pick(CountedBy.allCases))
    }

    mutating func ruleWithAccounts(name: String) -> Rule {
        let plans: [Plan] = ["pro", "null", "1.5", "-"].filter { _ in bool() }.enumerated().map { place, name in
            let addresses: [AddressRange] = ["10.\(place).0.0/16", "::\(place)"].filter { _ in bool() }.map {
                AddressRange($0.utf8)!
            }
            guard !chance(oneIn: 4) else { return try! Plan(name: name, isUnlimited: true, addresses: addresses) }
            return try! Plan(
                name: name, limit: bool() ? limit() : nil, quotas: bool() ? quotas() : nil, addresses: addresses)
        }
        let rule: Rule = try! Rule(name: name, limit: bool() ? limit() : .unlimited).with(
            quotas: quotas(), plans: plans, blockFor: bool() ? within(Rule.blockTimes) : nil,
            planHeader: plans.isEmpty || bool() ? nil : pick(["X-Plan", "null", "#"]))
        guard !rule.quotas.isEmpty else { return rule }
        return try! rule.keeping(
            Bookkeeping(
                keepWindows: pick([nil, 1, 400]), usageBy: pick([nil, .day]), notifyAt: pick([[], [80], [1, 1_000]])
            )
            .notifying(atCredits: pick([[], [0], [Quota.maximumTokens, 5]]))
            .journaling(bool() ? rule.quotas.map(\.period).first(where: \.suitsJournal) : nil))
    }

    mutating func quotas() -> [Quota] {
        let zone: TimeZoneRules = .named(pick(["UTC", "Europe/Berlin", "Etc/GMT+2", "UTC-03:30"]))!
        let periods: [Period] = [
            .calendar(.month, zone: zone, startDay: 1 + below(31)),
            .calendar(.week, zone: zone, startDay: 1 + below(7)),
            .calendar(pick([.minute, .hour, .day, .year]), zone: zone),
            .aligned(pick([1_000_000_000, 3_600_000_000_000])),
            .duration(pick([Period.lengths.lowerBound, 60_000_000_000, Period.lengths.upperBound])),
        ]
        return periods.filter { _ in chance(oneIn: 4) }.map {
            try! Quota(tokens: 1 << below(61), per: $0, countsRefused: chance(oneIn: 4))
        }
    }

    mutating func limit() -> Limit {
        let periods: [Int64] = [
            1_000_000, 1_000_001, 500_000_000, 1_000_000_000, 60_000_000_000, 86_400_000_000_000,
            366 * 86_400_000_000_000,
        ]
        while true {
            let tokens = Int64(1) << below(40)
            let burst = Int64(1) + Int64(below(1 << below(40)))
            let period = pick(periods)
            if tokens <= period, let limit = try? Limit(tokens: tokens, per: period, burst: burst) { return limit }
        }
    }

    mutating func key() -> String {
        let pieces = [
            "user", ":", "*", "&a", "\"", "\\", "\n", "\t", "\u{0}", "\u{85}", "\u{FEFF}", "é", "😀", "#", " ", "'", "{",
            "]", "- ",
            "? ", "\u{2028}", "\u{FFFF}", "\u{7F}", "~", "null", ": ", String(repeating: "x", count: 1000),
        ]
        var key = ""
        for _ in 0..<below(6) { key += pick(pieces) }
        let scalars = key.unicodeScalars.prefix(1000)
        return scalars.first == "\u{FEFF}" ? "x" : String(scalars)
    }
}
