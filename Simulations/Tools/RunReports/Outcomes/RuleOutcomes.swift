package import MillraceLimiterCore
package import MillraceSimulator

/// What became of the requests of a run, for each rule of its workload.
package struct RuleOutcomes: Sendable {
    package struct Row: Equatable, Sendable {
        package var name: String
        package var admitted: Int = 0
        package var refused: Int = 0
        package var unanswered: Int = 0
        /// Those of the admitted requests that were over the limit.
        package var overLimit: Int = 0
        /// Those of the refused requests that a limiter without faults would have admitted.
        package var wronglyRefused: Int = 0
        /// The longest time in which a key's callers got no right answer, in nanoseconds.
        package var longestPause: Int64 = 0
        /// The part of the requests that have a plan, for each of the rule's plans.
        package var plans: [Row] = []

        fileprivate init(name: String) { self.name = name }

        /// Counts requests of one key.
        fileprivate init(_ requests: [SeenRequest], _ found: [Trouble?]) {
            let shadowed: Int = requests.count { $0.outcome == .shadowed }
            (name, admitted) = ("", shadowed + requests.count { $0.outcome == .admitted })
            (refused, unanswered) = (requests.count { $0.outcome == .refused }, found.count { $0 == .unanswered })
            overLimit = shadowed + found.count { $0 == .overLimit }
            wronglyRefused = found.count { $0 == .wronglyRefused }
            longestPause = RuleOutcomes.longestPause(of: requests, found)
        }

        fileprivate var isEmpty: Bool { admitted + refused + unanswered == 0 }

        fileprivate mutating func add(_ other: Row) {
            (admitted, refused) = (admitted + other.admitted, refused + other.refused)
            (unanswered, overLimit) = (unanswered + other.unanswered, overLimit + other.overLimit)
            wronglyRefused += other.wronglyRefused
            longestPause = max(longestPause, other.longestPause)
            for i in other.plans.indices { plans[i].add(other.plans[i]) }
        }
    }

    enum Trouble {
        case unanswered, overLimit, wronglyRefused
        /// Its answer took over a second. It may have one of the others too.
        case late
    }

    /// What has gone wrong, with the time of the request, and its rule and plan in words.
    typealias Event = (time: Int64, kind: Trouble, callers: String)

    package private(set) var rows: [Row] = []
    private(set) var troubles: [Event] = []
    /// What has gone wrong with each request.
    private(set) var findings: [Trouble?]

    /// `requests` are in the order in which they were made.
    package init(of requests: [SeenRequest], in schedule: Schedule) throws {
        self.init(of: requests, under: try schedule.workload.rules.map { try $0.rule() }, schedule.conditions)
    }

    package init(
        of requests: [SeenRequest], under rules: [Rule], _ conditions: Schedule.Conditions,
        beside others: [OtherUsage.Name: OtherUsage] = [:]
    ) {
        findings = requests.map { _ in nil }
        let byRule = Dictionary(grouping: requests.indices) { requests[$0].rule }
        // For each row, the requests of each key.
        var keysOfRows: [[[Int]]] = []
        for rule in rules {
            let policy = AccountPolicy(rule)
            for isSlots in [false, true] where isSlots ? rule.concurrency != nil : rule.limitsTokens {
                var row = Row(name: rule.name + (isSlots ? " (slots)" : ""))
                if !isSlots { row.plans = rule.plans.map { Row(name: $0.name) } }
                let own: [Int] = (byRule[rule.name] ?? []).filter { (requests[$0].workEnd != nil) == isSlots }
                let byKey: [String: [Int]] = Dictionary(grouping: own) { requests[$0].key }
                for (name, places) in byKey {
                    let other: OtherUsage = others[OtherUsage.Name(rule: rule.name, key: name)] ?? OtherUsage()
                    let found: [Trouble?] = RuleOutcomes.judge(
                        places.map { requests[$0] }, of: (rule, policy), conditions, beside: other)
                    for (place, trouble) in zip(places, found) { findings[place] = trouble }
                }
                rows.append(row)
                keysOfRows.append(Array(byKey.values))
            }
        }
        // The refusal of several permits is right if one of them does not fit.
        for i in requests.indices where findings[i] == .wronglyRefused {
            if requests[i].together?.contains(where: { findings[$0] != .wronglyRefused }) == true { findings[i] = nil }
        }
        for (row, keys) in keysOfRows.enumerated() {
            for places in keys { count(places.map { requests[$0] }, places.map { findings[$0] }, in: row) }
        }
    }

    /// Adds the requests of one key to a row, and their troubles to the story.
    private mutating func count(_ requests: [SeenRequest], _ found: [Trouble?], in row: Int) {
        rows[row].add(Row(requests, found))
        let plans: [String?] = rows[row].plans.isEmpty ? [] : RuleOutcomes.plans(of: requests)
        for i in rows[row].plans.indices {
            let part: [Int] = requests.indices.filter { plans[$0] == rows[row].plans[i].name }
            rows[row].plans[i].add(Row(part.map { requests[$0] }, part.map { found[$0] }))
        }
        for (request, kind) in zip(requests, found) {
            if let kind { troubles.append((request.asked, kind, request.callers)) }
            if kind != .unanswered, request.heard - request.asked > 1_000_000_000 {
                troubles.append((request.asked, .late, request.callers))
            }
        }
    }

    package mutating func removeRowsWithoutRequests() { rows.removeAll(where: \.isEmpty) }

    /// The plan of each of a key's requests. One without an answer does not know of a plan that is stored.
    private static func plans(of requests: [SeenRequest]) -> [String?] {
        let decided: [String?] = requests.filter { $0.outcome != .unanswered }.map(\.plan)
        let known: Set<String?> = Set(decided)
        return requests.map { known.isEmpty || known.contains($0.plan) ? $0.plan : decided[0] }
    }

    /// Says what has gone wrong with each request of one key.
    private static func judge(
        _ requests: [SeenRequest], of limits: (rule: Rule, policy: AccountPolicy), _ conditions: Schedule.Conditions,
        beside other: OtherUsage
    ) -> [Trouble?] {
        let ofPlans: [(plan: String?, quotas: [Quota])] = limits.policy.tiers.map { ($0.name, $0.quotasWithOverage) }
        func quotas(_ i: Int) -> [Quota] { ofPlans.first { $0.plan == requests[i].plan }?.quotas ?? [] }
        var found: [Trouble?] = requests.map { $0.outcome == .unanswered ? .unanswered : nil }

        for i in KeyExcess.find(
            in: requests.map(\.asCommitted), rule: limits.rule, quotas: quotas, conditions, beside: other)
        {
            found[i] = .overLimit
        }
        // A refusal comes after all admissions that may have caused it.
        var ideal = IdealKey(conditions, beside: other)
        let timely: [SeenRequest] = requests.map(\.withoutDelayOfFaults)
        let order: [Int64] = timely.map { $0.outcome == .refused ? $0.heard + 1 : $0.asked }
        for i in requests.indices.sorted(by: { order[$0] < order[$1] })
        where found[i] == nil && requests[i].outcome != .shadowed {
            if ideal.isWronglyRefused(timely[i], rule: limits.rule, quotas: quotas(i)) { found[i] = .wronglyRefused }
        }
        return found
    }

    /// A pause begins with a request. It ends with the next right answer, or with the last failure if nobody is waiting
    /// then. It also ends if nobody asks for a second, or two failures of a rare key would make one long pause.
    private static func longestPause(of requests: [SeenRequest], _ found: [Trouble?]) -> Int64 {
        let answers: [Int64] = requests.indices.filter { found[$0] == nil || found[$0] == .overLimit }
            .map { requests[$0].heard }.sorted()
        var (next, start, longest): (Int, Int64?, Int64) = (0, nil, 0)
        var waitsUntil: Int64 = 0
        for (request, trouble) in zip(requests, found) {
            while next < answers.count, answers[next] < request.asked { (next, start) = (next + 1, nil) }
            let isRight: Bool = trouble == nil || trouble == .overLimit
            let isOver: Bool = request.asked - waitsUntil > (isRight ? 0 : 1_000_000_000)
            let since: Int64 = isOver ? request.asked : start ?? request.asked
            (start, waitsUntil) = (since, max(waitsUntil, request.heard))
            longest = max(longest, min(request.heard, next < answers.count ? answers[next] : .max) - since)
        }
        return longest
    }

    /// The rows as a table for a terminal.
    package var text: String {
        var cells: [[String]] = [
            ["rule", "admitted", "refused", "no answer", "over the limit", "wrongly refused", "longest pause"]
        ]
        func add(_ row: Row, as name: String) {
            let counts: [Int] = [row.admitted, row.refused, row.unanswered, row.overLimit, row.wronglyRefused]
            cells.append([name] + counts.map { Figures.grouped(Int64($0)) } + [Figures.roughSpan(row.longestPause)])
        }
        for row in rows {
            add(row, as: row.name)
            for plan in row.plans where !plan.isEmpty { add(plan, as: "  plan \(plan.name)") }
        }
        let unasked: [String] = rows.filter(\.isEmpty).map {
            "\($0.name) had no requests: give it a load, more seconds, or a sweep."
        }
        return (TextTable.lines(of: cells) + unasked).joined(separator: "\n")
    }
}

extension AccountPolicy.Tier {
    /// What it admits. Overage extends the longest quota that has windows.
    fileprivate var quotasWithOverage: [Quota] {
        let withWindows: [Quota] = quotas.filter { !$0.period.isSliding }
        guard let overage, let longest = withWindows.max(by: { $0.period.length < $1.period.length }) else {
            return quotas
        }
        let tokens: Int64 = min(Quota.maximumTokens, (Amount(longest.tokens) + overage).value)
        let extended: Quota? = try? Quota(tokens: tokens, per: longest.period, countsRefused: longest.countsRefused)
        return quotas.map { $0 == longest ? extended ?? $0 : $0 }
    }
}

extension SeenRequest {
    /// A reservation has certainly taken only the tokens that it commits.
    fileprivate var asCommitted: SeenRequest {
        var request: SeenRequest = self
        request.cost = used ?? cost
        return request
    }

    /// A fault holds requests up, and then they meet their limit all at once. Without it, they would have come in time.
    fileprivate var withoutDelayOfFaults: SeenRequest {
        var request: SeenRequest = self
        request.heard = min(heard, asked + 100_000_000)
        return request
    }

    fileprivate var callers: String {
        guard rule != SeenRequest.callersLimit else { return "callers with their own limits" }
        return "callers of \(rule)" + (plan.map { " on plan \($0)" } ?? "")
    }
}
