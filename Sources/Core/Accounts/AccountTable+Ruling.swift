package import LimiterCore

// The decision about requests to an account. It changes nothing, so a node can also ask its own replica whether a
// request needs the log at all.

extension AccountTable {
    /// A decision, and what it would store.
    package struct Ruling {
        package var answer: AccountAnswer
        /// Nil removes a counter.
        var counters: [(id: BucketID, counter: Counter?)] = []
        var block: Block?
        /// Whether the key needs a place that it does not have yet.
        package var isNew: Bool = false

        /// Whether nothing is stored.
        package var isReadOnly: Bool { counters.isEmpty && block == nil }
        /// Whether it could be another one a moment later.
        package var dependsOnTime: Bool { !answer.windows.isEmpty || answer.blockedUntil > 0 }
    }

    /// One counter while a request is decided.
    struct Window {
        let terms: CounterTerms
        let stored: Counter?
        var counter: Counter
        var isOpen: Bool

        var limit: Int64? { terms.limit(of: counter) }
    }

    func window(_ terms: CounterTerms, at clock: ClusterClock) -> Window {
        let stored: Counter? = counter(terms.id, at: clock).map { $0.era == era ? $0 : datedAgain($0, by: terms) }
        var (counter, isOpen) = terms.current(stored, at: clock.time, keepsEnds: knowsCalls)
        counter.era = era
        return Window(terms: terms, stored: stored, counter: counter, isOpen: isOpen)
    }

    /// An allowance ends this long before its window. The wall clocks that two leaders have heard may differ by that
    /// much, without making the next window wait.
    private static let endingMargin: Int64 = 20_000_000
    /// An allowance with a shorter life would end on its way.
    private static let minimumLife: Int64 = 50_000_000
    /// An allowance is at most the remaining tokens divided by this, so that other holders do not go short.
    private static let lendingDivisor: Int64 = 8

    package func ruling(on request: AccountRequest, at clock: ClusterClock, drift: DriftBound) -> Ruling {
        var answer = AccountAnswer()
        answer.time = clock.time
        var (terms, blockFor): ([CounterTerms], Int64?) = ([], nil)
        switch request.limits {
        case .window(let window): terms = [CounterTerms(window, of: request.account, clock: clock)]
        case .windowInRule:
            terms = allCounters(of: request.account, by: request.limits)
            answer.blockedUntil = blockedUntil(request.account, at: clock) ?? 0
        case .rule(let rule, let plan):
            guard let policy = policies[rule] else { return Ruling(answer: AccountAnswer(.noRule)) }
            let (tier, isStored) = tier(of: request.account, in: policy, requested: plan)
            (answer.plan, answer.isPlanStored) = (tier.id, isStored)
            answer.blockedUntil = blockedUntil(request.account, at: clock) ?? 0
            terms = policy.counters(of: request.account, in: tier, limit: LimitNumber(request.limits))
            blockFor = policy.blockFor
        }
        var windows: [Window] = terms.map { window($0, at: clock) }
        let options: CallerWindow.Options = terms.reduce([]) { $0.union($1.options) }
        let room: Int64 = windows.reduce(.max) { room, window in
            window.limit.map { min(room, max(0, $0 - window.counter.used)) } ?? room
        }
        answer.mayFall = windows.contains {
            $0.isOpen && $0.counter.lentUntil > 0 && clock.steady < $0.counter.lentUntil + AccountAnswer.returningTime
        }
        answer.life = AccountTable.life(of: windows, blockedUntil: answer.blockedUntil, at: clock.time)
        count(request, room: room, first: windows.first, options: options, in: &answer)
        let isRefused: Bool = answer.admitted < request.count
        // Borrowed tokens would leave it open whether a refusal must block the key.
        let mayLend: Bool = blockFor == nil || !knowsCalls
        if mayLend, !isRefused, answer.blockedUntil == 0, !windows.isEmpty, !options.contains(.extends),
            answer.life >= AccountTable.minimumLife
        {
            answer.lent = min(request.want, max(0, room - max(0, answer.counted)) / AccountTable.lendingDivisor)
        }
        let opens: Bool = AccountTable.opens(request, with: answer, options: options)
        let isNew: Bool = opens && windows.contains { $0.stored == nil }
        // In a pipeline of INCREX, a look or a refusal must not overtake a request that waits for the next window.
        let keepsOrder: Bool = options.contains(.isBounded) && request.purpose != .reset
        if opens || keepsOrder, windows.contains(where: { !$0.isOpen && clock.steady < $0.stored?.lentUntil ?? 0 }) {
            return Ruling(answer: AccountAnswer(.notYet))
        }
        var ruling = Ruling(answer: answer, isNew: isNew)
        if isNew, !request.mayOpen {
            (ruling.answer.refusal, ruling.answer.admitted, ruling.answer.counted) = (.noRoom, 0, 0)
            (ruling.answer.lent, ruling.answer.life) = (0, 0)
        } else {
            let extends: Bool = options.contains(.extends) && answer.admitted > 0 && request.purpose != .reset
            for i in windows.indices where opens || windows[i].isOpen {
                windows[i].isOpen = true
                if extends { windows[i].counter.end = windows[i].terms.end(ofWindowAt: clock.time) }
            }
        }
        ruling.answer.windows = windows.compactMap(AccountTable.figures)
        record(request, in: windows, at: clock, drift: drift, ruling: &ruling)
        // While allowances are out, a refusal may be wrong. It blocks nobody, nor does a cost that can never pass.
        if let blockFor, isRefused, ruling.answer.refusal == .quota, !answer.mayFall,
            !knowsCalls || windows.allSatisfy({ request.cost <= max($0.terms.tokens ?? .max, $0.limit ?? 0) }),
            request.mayOpen || windows.contains(where: { $0.stored != nil })
        {
            ruling.block = Block(until: clock.time + blockFor, limit: LimitNumber(request.limits))
            ruling.answer.blockedUntil = clock.time + blockFor
            ruling.answer.life = min(answer.life, blockFor)
        }
        let countsFurther: Bool = options.contains(.countsRefused) && room > answer.counted
        ruling.answer.allowsRefusals = blockFor == nil && !countsFurther && !options.contains(.saturates)
        return ruling
    }

    /// The plan that decides for a key. A stored plan that the rule no longer has is ignored.
    func tier(
        of account: BucketID, in policy: AccountPolicy, requested: PlanID
    ) -> (tier: AccountPolicy.Tier, isStored: Bool) {
        let stored: Int? = storedPlan(of: account).flatMap(policy.index)
        return (policy.tiers[stored ?? policy.index(of: requested) ?? 0], stored != nil)
    }

    /// Decides how many of the requests pass, and how many tokens count.
    private func count(
        _ request: AccountRequest, room: Int64, first: Window?, options: CallerWindow.Options,
        in answer: inout AccountAnswer
    ) {
        let all: Int64 = min(Quota.maximumTokens, (Amount(request.cost) * Int64(request.count)).value)
        answer.admitted = request.count
        if options.contains(.isBounded), request.count == 1, request.purpose != .reset, let limit = first?.limit {
            let used: Int64 = min(first!.counter.used, 2 * Quota.maximumTokens)
            let wanted: Int64 = used + (request.purpose == .giveBack ? -all : all)
            guard (0...limit).contains(wanted) || options.contains(.saturates) else {
                answer.admitted = 0
                return
            }
            answer.counted = min(max(0, wanted), limit) - used
            return
        }
        switch request.purpose {
        case .reset: break
        case .charge: answer.counted = all
        case .giveBack: answer.counted = -min(all, first?.counter.used ?? all)
        case .take where request.cost == 0: break
        case .take where answer.blockedUntil > 0: (answer.refusal, answer.admitted) = (.blocked, 0)
        case .take where options.contains(.saturates): answer.counted = min(all, room)
        case .take:
            answer.admitted = UInt32(min(Int64(request.count), room / request.cost))
            let admitted = Int64(answer.admitted) * request.cost
            // Once a window is used up, counting refusals would cost a log entry each, and change no decision.
            let countsAll: Bool = options.contains(.countsRefused) && request.mayDrain && room > 0
            // Entries of log format 11 counted a whole group.
            let refused: Int64 = knowsCalls ? (room > admitted ? request.cost : 0) : all
            answer.counted = countsAll ? max(min(all, admitted + refused), admitted) : admitted
        }
    }

    /// Whether the requests open their windows, if those are not open.
    private static func opens(
        _ request: AccountRequest, with answer: AccountAnswer, options: CallerWindow.Options
    ) -> Bool {
        guard answer.counted <= 0, answer.lent == 0 else { return true }
        guard request.count > 0, request.purpose != .reset else { return false }
        let (takes, opensAnyway): (Bool, Bool) = (request.purpose == .take, options.contains(.opensOnLook))
        guard options.contains(.isBounded) else { return takes && opensAnyway }
        return answer.admitted > 0 && (takes && request.cost > 0 || opensAnyway)
    }

    /// How long an answer holds: not beyond any window or block.
    private static func life(of windows: [Window], blockedUntil: Int64, at time: Int64) -> Int64 {
        let end: Int64 = windows.reduce(blockedUntil > 0 ? blockedUntil : .max) { min($0, $1.counter.end) }
        return max(0, min(AccountAnswer.maximumLife, end - time - endingMargin))
    }

    private static func figures(of window: Window) -> AccountAnswer.Window? {
        guard let limit = window.limit else { return nil }
        let counter: Counter = window.counter
        return AccountAnswer.Window(
            limit: limit, used: counter.used, previousUsed: counter.previousUsed,
            end: window.isOpen || window.terms.isFixed ? counter.end : 0,
            length: window.terms.period?.length ?? max(0, counter.end - counter.start), unit: window.terms.period?.unit)
    }

    /// Notes the counters that the answer changes.
    private func record(
        _ request: AccountRequest, in windows: [Window], at clock: ClusterClock, drift: DriftBound, ruling: inout Ruling
    ) {
        let answer: AccountAnswer = ruling.answer
        for window in windows where window.isOpen {
            guard request.purpose != .reset else {
                ruling.counters.append((window.terms.id, nil))
                continue
            }
            var counter: Counter = window.counter
            counter.used = max(0, (Amount(counter.used) + answer.counted + answer.lent).value)
            if answer.lent > 0 { counter.lentUntil = max(counter.lentUntil, clock.steady + drift.longest(answer.life)) }
            guard counter != window.stored else { continue }
            let isKept: Bool = counter.end == window.stored?.end && window.stored?.isReset == false
            ruling.counters.append(
                (window.terms.id, isKept ? counter : window.terms.stored(counter, keepsEnds: knowsCalls)))
        }
    }
}
