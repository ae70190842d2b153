import MillraceBasics

/// Draws scripts. Each field of a rule and each call is drawn by itself, so features meet that nobody has thought of
/// combining. There are few keys, so that they do meet.
package struct ScriptGenerator {
    private var random: SplitMix64
    /// Whether time cannot be skipped, and wall clocks cannot be moved.
    private let isInRealTime: Bool
    var rules: [String: Model.Rule] = [:]
    private var reservations: [(id: Int, costs: [Int])] = []
    var lastReservation: Int = 0
    /// The calls that had an idempotency key.
    var repeatable: [(id: String, call: Model.Call)] = []
    /// The invocations that have made those calls.
    private var invocations: [(id: String, call: Model.Call, attempt: String)] = []
    /// Most of a script's quotas have this unit, so that their calendars meet.
    private(set) var unit: Model.Unit = .month
    /// Whether the steps that it draws now leave all rules at their owners.
    private var staysAtOwners: Bool = false

    package init(seed: UInt64, isInRealTime: Bool = false) {
        (random, self.isInRealTime) = (SplitMix64(seed: seed), isInRealTime)
        unit = pick([.month, .month, .day, .week, .hour])
    }

    /// With `hasRaces`, some calls race each other and a fault.
    package mutating func script(steps: Int, hasRaces: Bool = false) -> [ScriptStep] {
        // A script leaves some kinds of steps out, so that the others come close together.
        let kinds: [Kind] = Kind.allCases.flatMap {
            Array(repeating: $0, count: $0 == .acquire || chance(65) ? $0.weight : 0)
        }
        // A rule moves to the log for good, so owners would get few calls by chance.
        let stepsAtOwners: Int = chance(30) ? pick([steps / 4, steps / 2, steps]) : 0
        staysAtOwners = stepsAtOwners > 0
        let first: [ScriptStep] = ["r", "s"].map { .call(.put(rule($0))) }
        let middle: [ScriptStep] = (0..<steps).flatMap { number in
            staysAtOwners = number < stepsAtOwners
            return (hasRaces ? stepsWithRaces(of: kinds) : calmSteps(of: kinds)).filter { step in
                !staysAtOwners || !step.calls.contains(where: \.needsLog)
            }
        }
        let books: [ScriptStep] = ["r", "s"].flatMap {
            [.call(pastUsage(of: $0, key: "k")), .call(.notices(rule: $0)), .call(.journal(rule: $0))]
        }
        guard !isInRealTime else { return perhapsLending(first + middle + looks + books) }
        let start: [ScriptStep] = first + middle + looks + books + (chance(30) ? customer() : [])
        let end: [ScriptStep] =
            chance(50)
            ? (chance(75) ? lastWord() : lastTokens()) + looks
            : chance(40) ? returnBelowQueue() : chance(60) ? deadTurns() : lateCommit()
        let all: [ScriptStep] = start + end + returns() + (chance(40) ? jobs() : []) + (chance(40) ? month() : [])
        return perhapsLending(all) + (chance(40) ? automaticCalls() : []) + (chance(30) ? contract() : [])
            + (chance(40) ? changingLimits() : []) + (chance(40) ? trials() : []) + (chance(30) ? renewals() : [])
            + (hasRaces && chance(60) ? failedAttempts() : [])
    }

    /// In half of the scripts, the rules lend their tokens although they bill them.
    private mutating func perhapsLending(_ steps: [ScriptStep]) -> [ScriptStep] {
        guard chance(50) else { return steps }
        return steps.map { step in
            guard case .call(.put(let rule), let node, let times) = step else { return step }
            return .call(.put(rule.lending), node: node, times: times)
        }
    }

    private var looks: [ScriptStep] { ["r", "s"].map { .call(.key(rule: $0, key: "k", .look)) } }

    private mutating func stepsWithRaces(of kinds: [Kind]) -> [ScriptStep] {
        guard chance(12) else { return [step(pick(kinds))] }
        if chance(25) { return undoUnderFault() + looks }
        return (chance(20) ? contest() : chance(10) ? lastOfQuota() : chance(12) ? lastTurns() : [race()]) + looks
    }

    private mutating func calmSteps(of kinds: [Kind]) -> [ScriptStep] {
        guard chance(18), !isInRealTime else {
            let next: ScriptStep = step(pick(kinds))
            if !isInRealTime, case .call(let call, _, let times) = next, call.isOfClients, chance(20) {
                return [.call(call.asOfClient, node: ScriptStep.client, times: times)]
            }
            guard !isInRealTime, case .call(let call, let node, 1) = next, chance(4) else { return [next] }
            return [perhapsInHandover(call, at: node)]
        }
        if chance(8) { return queue() }
        return chance(18) ? rush() : chance(6) ? slowDown() : echo(around: pick(kinds))
    }

    private mutating func race() -> ScriptStep {
        // Nobody can end a reservation before it was confirmed.
        let confirmed: Int = lastReservation
        var calls: [Model.Call] = []
        while calls.count < 3 {
            guard
                case .call(let call, _, _) = step(
                    pick([.acquire, .acquire, .permits, .reservation, .charge, .callersLimit, .once, .again, .undo]))
            else { continue }
            if case .key = call.plain { continue }
            if let id = call.reservation, id > confirmed { continue }
            if !staysAtOwners || !call.needsLog { calls.append(call) }
        }
        if chance(25), let copied = calls.first(where: \.mayRaceItself) {
            repeatable.append(("id\(repeatable.count)", copied))
            calls = Array(repeating: .once(id: repeatable.last!.id, copied), count: 3)
            if chance(70) { calls[pick([0, 1, 2])] = copied }
        }
        return .race(calls, chance(65) ? fault() : nil)
    }

    mutating func fault() -> ScriptStep.Fault {
        ScriptStep.Fault(
            kind: pick(ScriptStep.Fault.Kind.allCases), node: pick([0, 1, 2]),
            microseconds: Int(random.next(below: 8_000)))
    }

    enum Kind: CaseIterable {
        case acquire, permits, burst, reservation, charge, look, plan, change, rule, callersLimit
        case once, again, undo, progress, credits, terms, export
        case planEnd, newWindow, refund, erase, pastUsage, notices, journal
        case shortWait, longWait, restart, crash, clocks

        var weight: Int {
            switch self {
            case .acquire, .reservation, .look, .once, .again, .undo: 10
            case .permits, .plan, .change, .rule, .callersLimit, .shortWait, .longWait, .credits, .terms, .progress: 5
            case .burst, .charge, .export, .planEnd, .newWindow, .refund, .pastUsage: 3
            case .restart, .notices, .journal: 2
            case .crash, .clocks, .erase: 1
            }
        }
    }

    mutating func step(_ kind: Kind) -> ScriptStep {
        let (node, asked) = (pick([0, 1, 2]), permit(pick(["r", "r", "r", "s"])))
        func call(_ call: Model.Call) -> ScriptStep { .call(call, node: node) }
        func make(_ change: Model.Change) -> ScriptStep {
            call(.key(rule: asked.rule, key: asked.key, plan: asked.plan, change))
        }
        switch kind {
        case .acquire: return call(.acquire([asked], isCritical: chance(20)))
        case .permits where rules[asked.rule]?.isShadow == false && chance(35):
            var again: Model.Permit = permit(asked.rule)
            again.key = asked.key
            return call(.acquire([asked, again], isCritical: chance(20)))
        case .permits: return call(.acquire([permit("r"), permit("s")], isCritical: chance(20)))
        case .burst:
            return .call(
                .acquire(chance(60) ? [asked] : [permit("r"), permit("s")]), node: node, times: pick([3, 12, 30]))
        case .reservation: return call(reservation(of: asked))
        case .charge: return call(.charge(perhapsMore(than: asked)))
        case .look:
            return chance(85)
                ? make(.look) : call(.acquire([Model.Permit(asked.rule, asked.key, cost: 0, plan: asked.plan)]))
        case .plan: return make(.plan(pick(["a", "b", nil])))
        case .change:
            return make(pick([.reset, .grant(asked.cost), .grant(50), .block(seconds: 20), .block(seconds: nil)]))
        case .credits: return make(chance(70) ? .credit(pick([2, 7, 30, -5])) : .setCredits(pick([0, 4])))
        case .planEnd: return make(planEnd())
        case .newWindow: return make(upgrade())
        case .refund: return make(.refund(asked.cost))
        case .erase: return call(.key(rule: asked.rule, key: asked.key, .erase))
        case .pastUsage: return call(pastUsage(of: asked.rule, key: asked.key))
        case .notices: return call(.notices(rule: asked.rule))
        case .journal: return call(.journal(rule: asked.rule))
        case .progress: return call(progress() ?? reservation(of: asked))
        case .terms: return make(terms())
        case .export: return call(.usage(rule: asked.rule, key: asked.key))
        case .again where !repeatable.isEmpty:
            let (id, first) = pick(repeatable.suffix(4))
            let earlier: String? = chance(35) ? invocations.last { $0.id == id }?.attempt : nil
            return call(
                earlier.map { .once(id: id, renumbered(first), attempt: $0) } ?? invoke(renumbered(first), as: id))
        case .undo where !invocations.isEmpty:
            let (id, first, attempt) = pick(invocations.suffix(3))
            let other: [Model.Permit] = first.permits.map { Model.Permit($0.rule, $0.key, cost: $0.cost + 1) }
            // Some have another cost than their call, or come from an invocation that has never arrived.
            return call(.undo(id: id, chance(5) ? .acquire(other) : first, attempt: chance(8) ? "lost" : attempt))
        case .once, .again, .undo:
            let calls: [Model.Call] = [
                .acquire([asked]), .acquire([asked]), .acquire([permit("r"), permit("s")]),
                .charge(perhapsMore(than: asked)),
            ]
            let changes: [Model.Change] = [.reset, .grant(5), .credit(5), .credit(-3), .refund(2), .newWindow, .erase]
            let change = Model.Call.key(rule: asked.rule, key: asked.key, pick(changes))
            let first: Model.Call = chance(25) ? reservation(of: asked) : pick(calls + [change])
            // Some use the id of another call.
            let id: String = "id\(repeatable.count - (chance(15) ? 1 : 0))"
            repeatable.append((id, first))
            return .call(invoke(first, as: id), node: node, times: calls.contains(first) && chance(25) ? 5 : 1)
        case .rule: return call(chance(7) ? .delete(rule: asked.rule) : .put(rule(asked.rule)))
        case .callersLimit where chance(60):
            return call(.throttle(key: "bucket", rate(), cost: chance(20) ? -asked.cost : asked.cost))
        case .callersLimit:
            return call(.count(key: "counter", tokens: tokens(), seconds: pick([20, 3_600]), cost: asked.cost))
        case .restart where !isInRealTime && chance(60):
            let last: Model.Call = chance(60) ? reservation(of: asked) : pick([.acquire([asked]), .charge(asked)])
            return .handover(from: pick([[node], [0, 1, 2]]), milliseconds: pick([2, 10, 20, 60]), last, node: node)
        case .restart: return .restart(pick([[node], [0, 1, 2]]))
        case .crash: return .crash(pick([[node], [0, 1, 2]]))
        case _ where isInRealTime: return make(.look)
        case .shortWait: return .wait(seconds: pick([2, 6, 40, 400]))
        case .longWait:
            return .wait(seconds: Model.Period.calendar(unit).length * pick([1, 3, 6, 11]) / 10)
        case .clocks: return .wrongClocks(days: pick([365, 3, -1]))
        }
    }

    /// A call by a new invocation. Most give their name.
    private mutating func invoke(_ call: Model.Call, as id: String) -> Model.Call {
        guard !call.permits.isEmpty, chance(75) else { return .once(id: id, call) }
        guard call.canBeUndone else { return .once(id: id, call, attempt: "charge") }
        invocations.append((id, call, "try\(invocations.count)"))
        return .once(id: id, call, attempt: invocations.last!.attempt)
    }

    /// The same call. If it reserves anew, its reservation has a number of its own.
    mutating func renumbered(_ call: Model.Call) -> Model.Call {
        if case .once(let id, let plain, let attempt) = call {
            return .once(id: id, renumbered(plain), attempt: attempt)
        }
        guard case .reserve(_, let permits, let life, let billsProgress) = call else { return call }
        lastReservation += 1
        if chance(50) { reservations.append((lastReservation, permits.map(\.cost))) }
        return .reserve(id: lastReservation, permits, life: life, billsProgress: billsProgress)
    }

    private mutating func progress() -> Model.Call? {
        guard !reservations.isEmpty else { return nil }
        let (id, costs) = pick(reservations.suffix(2))
        let used: [Int] = costs.map { pick([0, 1, 1, $0 / 2, $0 / 2, $0, $0 + 1]) }
        return .progress(id: id, used: chance(5) ? used + [1] : chance(70) ? used : [used[0]])
    }

    private mutating func terms() -> Model.Change {
        let period: Model.Period = chance(80) ? .calendar(unit) : .duration(30)
        return pick([
            .startDay(pick([2, 17, 31, nil])), .timeZone(pick(["Asia/Tokyo", "America/Los_Angeles", nil])),
            .quota(chance(80) ? Model.Quota(pick([0, 5, 60]), per: period) : nil),
            .used(pick([0, 4, 200]), per: pick([period, nil])), .cap(pick([0, 4, 30, nil, -1])),
        ])
    }

    mutating func planEnd() -> Model.Change {
        let later: Double = Model.Period.calendar(unit).length * pick([1, 5]) / 10
        let ends: [Model.End?] = [.windowEnd, .windowEnd, .after(seconds: pick([5, 30])), .after(seconds: later)]
        let end: Model.Change = .until(
            pick(chance(85) ? ends : [nil, .longAgo]), then: pick(["a", "b", nil]),
            newWindow: pick([nil, nil, true, false]))
        return chance(50) ? end : .all([.plan(pick(["a", "b"])), end])
    }

    mutating func upgrade() -> Model.Change {
        let terms: [Model.Change] = [.plan(pick(["a", "b"])), .startDay(pick([2, 17, 31]))]
        return .all(terms.filter { _ in chance(35) } + [.newWindow])
    }

    mutating func pastUsage(of rule: String, key: String) -> Model.Call {
        let periods: [Model.Period] = rules[rule]!.limits(of: key, plan: nil).periods.map(\.period.counter)
        let per: Model.Period = pick(
            chance(95) && periods.contains { !$0.slides } ? periods.filter { !$0.slides } : [.calendar(.day)])
        return .pastUsage(rule: rule, key: key, per: per, seconds: per.length * pick([0.5, 1, 3, 40]))
    }

    /// A permit, and sometimes others for the same call.
    private mutating func perhapsMore(than first: Model.Permit) -> [Model.Permit] {
        [first] + (0..<pick([0, 0, 0, 0, 1, 1, 2])).map { _ in permit(pick(["r", "s", "s"])) }
    }

    mutating func reservation(of permit: Model.Permit) -> Model.Call {
        guard !reservations.isEmpty, chance(55) else {
            lastReservation += 1
            let permits: [Model.Permit] = perhapsMore(than: permit)
            reservations.append((lastReservation, permits.map(\.cost)))
            return .reserve(id: lastReservation, permits, life: pick([300, 3_600]), billsProgress: chance(40))
        }
        let (id, costs) = pick(reservations)
        if chance(90) { reservations.removeAll { $0.id == id } }
        let actual: [Int] = costs.map { pick([0, 0, 1, $0 / 2, $0, $0 + 1]) }
        return .commit(id: id, actual: chance(5) ? actual + [1] : chance(70) ? actual : [actual[0]])
    }

    mutating func permit(_ rule: String) -> Model.Permit {
        let plans: [String] = chance(3) ? ["b"] : rules[rule]?.plans.keys.sorted() ?? []
        return Model.Permit(
            rule, chance(85) ? "k" : "10.0.0.1", cost: pick([1, 1, 2, 3, 5, 8, 10, 25]),
            plan: !plans.isEmpty && chance(40) ? pick(plans) : nil)
    }

    // MARK: Rules

    /// A valid rule. A later version keeps many fields of the one before.
    package mutating func rule(_ name: String) -> Model.Rule {
        var rule: Model.Rule
        repeat {
            rule = rules[name] ?? Model.Rule(name)
            let anew: Int = rules[name] == nil ? 100 : 35
            if chance(anew + 25) { rule.rate = chance(70) ? rate() : nil }
            if chance(anew) { rule.quotas = quotas() }
            for plan in ["a", "b"] where chance(anew) { rule.plans[plan] = chance(55) ? self.plan() : nil }
            if chance(anew) { rule.overage = overage() }
            if chance(anew) { rule.blockFor = chance(30) ? pick([3, 30, 3_600]) : nil }
            if chance(anew) { rule.overrides = chance(10) ? ["k": rate()] : [:] }
            if chance(anew) { rule.delay = chance(10) ? 2 : nil }
            if chance(anew) { rule.isShadow = chance(7) }
            if chance(anew) { rule.criticalPercent = chance(15) ? 20 : 0 }
            if chance(anew) { rule.rememberIdsFor = pick([300, 3_600, 86_400, 30 * 86_400]) }
            if chance(anew) { rule.otherFields = ScriptGenerator.otherFields.filter { _ in chance(15) } }
            if chance(anew) { rule.keepWindows = pick([nil, nil, 0, 2, 12, 400]) }
            if chance(anew) { rule.countsDays = chance(25) }
            if chance(anew) { rule.notifyAt = pick([[], [80, 100], [10, 50, 120]]) }
            if chance(anew) { rule.notifyAtCredits = pick([[], [0], [20, 5, 0]]) }
            if chance(anew) {
                rule.journal = pick([nil, .calendar(unit), .calendar(unit), .calendar(.day), .duration(30)])
            }
            if staysAtOwners { rule.dropWhatNeedsLog() }
            rule.dropWhatNeedsWindows()
        } while !rule.isValid
        rules[name] = rule
        return rule
    }

    private static let otherFields: [String] = [
        "exact: true", "onIsolation: allow", "key: {header: X-Tenant}", "planFrom: {header: X-Plan}", "concurrency: 2",
        "methods: [POST]", "countedBy: log",
    ]

    private mutating func plan() -> Model.Plan {
        var plan = Model.Plan()
        plan.isUnlimited = chance(10)
        if !plan.isUnlimited { (plan.rate, plan.quotas) = (chance(50) ? rate() : nil, chance(60) ? quotas() : nil) }
        if !plan.isUnlimited { plan.overage = overage() }
        if chance(20) { plan.network = 10 }
        return plan
    }

    mutating func rate() -> Model.Rate {
        Model.Rate(
            tokens(), per: pick([1, 10, 60, 900, 86_400, 86_400, 30 * 86_400]), burst: chance(30) ? tokens() : nil)
    }

    private mutating func quotas() -> [Model.Quota] {
        (0..<pick([0, 0, 1, 1, 1, 2])).map { _ in
            let tokens: Int = chance(5) ? 0 : tokens()
            guard chance(85) else { return Model.Quota(tokens, per: .sliding(pick([20, 7_200]))) }
            return Model.Quota(tokens, per: period(), countsRefused: chance(8))
        }
    }

    private mutating func period() -> Model.Period {
        guard chance(75) else { return pick([.duration(30), .duration(30 * 86_400), .aligned(900)]) }
        let unit: Model.Unit = chance(75) ? unit : pick(Model.Unit.allCases)
        return .calendar(
            unit, zone: pick(["UTC", "UTC", "Pacific/Auckland", "America/New_York", "Asia/Kolkata"]),
            startDay: unit == .month ? pick([1, 1, 15, 20, 31]) : unit == .week ? pick([1, 4, 7]) : 1)
    }

    private mutating func overage() -> Int? { chance(25) ? pick([0, 5, 20, Model.unlimited]) : nil }

    private mutating func tokens() -> Int { pick([3, 10, 10, 20, 40, 100]) }
    mutating func chance(_ percent: Int) -> Bool { random.next(below: 100) < percent }
    mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int(random.next(below: UInt64(values.count)))]
    }
}

extension Model.Call {
    /// Whether an embedded client can make it.
    fileprivate var isOfClients: Bool {
        switch plain {
        case .acquire, .charge, .reserve, .commit, .progress, .undo: true
        case .put, .delete, .renew, .key, .throttle, .count, .usage, .pastUsage, .notices, .journal, .once: false
        }
    }

    /// An embedded client's reservation may last longer than an hour. One that bills its progress always has an id.
    fileprivate var asOfClient: Model.Call {
        guard case .reserve(let id, let permits, let usual, let billsProgress) = self else { return self }
        let life: Double = usual == 3_600 ? (id.isMultiple(of: 2) ? 2 : 400) * 86_400 : usual
        let call: Model.Call = .reserve(id: id, permits, life: life, billsProgress: billsProgress)
        return billsProgress ? .once(id: "stream\(id)", call, attempt: "client") : call
    }

    fileprivate var mayRaceItself: Bool {
        switch self {
        case .acquire, .charge: true
        default: false
        }
    }
}

extension Model.Rule {
    fileprivate mutating func dropWhatNeedsLog() {
        (quotas, blockFor) = ([], nil)
        for plan in plans.keys { plans[plan]!.quotas = nil }
        otherFields.removeAll { $0.hasPrefix("countedBy") }
    }

    private var hasWindows: Bool { allQuotas.contains { !$0.period.slides } }

    mutating func dropWhatNeedsWindows() {
        if !hasWindows { (keepWindows, countsDays, notifyAt, notifyAtCredits, journal) = (nil, false, [], [], nil) }
        if !quotas.allowOverage { overage = nil }
        for (name, plan) in plans where !(plan.quotas ?? quotas).allowOverage { plans[name]!.overage = nil }
        if keepWindows == 0, bills { keepWindows = 1 }
    }

    private var bills: Bool { journal != nil || overage != nil || plans.values.contains { $0.overage != nil } }

    /// Whether a rules file may have it.
    var isValid: Bool {
        func has(_ field: String) -> Bool { otherFields.contains { $0.hasPrefix(field) } }
        let lists: [[Model.Quota]] = [quotas] + plans.values.compactMap(\.quotas)
        guard lists.allSatisfy({ Set($0.map(\.period.counter)).count == $0.count }),
            !lists.joined().contains(where: \.countsRefused) || !lists.joined().contains(where: \.period.slides),
            overage == nil || quotas.allowOverage,
            plans.values.allSatisfy({ $0.overage == nil || ($0.quotas ?? quotas).allowOverage }),
            plans.values.count(where: { $0.network != nil }) < 2, delay == nil || criticalPercent == 0,
            !has("planFrom") || !plans.isEmpty, !has("concurrency") || !isShadow, keepWindows != 0 || !bills,
            hasWindows || keepWindows == nil && !countsDays && notifyAt.isEmpty && notifyAtCredits.isEmpty
        else { return false }
        return rate != nil || !quotas.isEmpty && delay == nil && criticalPercent == 0
    }
}

extension [Model.Quota] {
    fileprivate var allowOverage: Bool { contains { !$0.period.slides } && !contains(where: \.countsRefused) }
}
