// Scenes in which callers take their calls back, or report their progress.

extension ScriptGenerator {
    /// Jobs of one customer that are repeated, undone, cancelled or left to expire, while operators change its key.
    mutating func jobs() -> [ScriptStep] {
        let period: Model.Period = pick([.calendar(unit), .calendar(unit), .aligned(900), .duration(30)])
        var rule = Model.Rule("jobs", rate: chance(40) ? Model.Rate(1, per: 60, burst: 40) : nil)
        rule.quotas = [Model.Quota(20, per: period)] + (chance(20) ? [Model.Quota(40, per: .sliding(7_200))] : [])
        rule.plans = ["a": Model.Plan(quotas: [Model.Quota(30, per: period)])]
        (rule.notifyAt, rule.notifyAtCredits, rule.journal) = ([50, 100], [10, 0], period)
        (rule.countsDays, rule.rememberIdsFor) = (chance(30), pick([3_600, 86_400]))
        var steps: [ScriptStep] = some([(100, .put(rule)), (60, changeOfJobs(.credit(pick([5, 15]))))])
        for number in 0..<pick([2, 3]) { steps += job(as: "job\(number)", under: period) }
        let reads: [Model.Call] = [
            changeOfJobs(.look), .pastUsage(rule: "jobs", key: "k", per: period, seconds: 86_400),
            .notices(rule: "jobs"),
            .journal(rule: "jobs"),
        ]
        return steps + some(reads.map { (100, $0) })
    }

    private func changeOfJobs(_ change: Model.Change) -> Model.Call { .key(rule: "jobs", key: "k", change) }

    private mutating func job(as id: String, under period: Model.Period) -> [ScriptStep] {
        let costs: [Int] = [pick([4, 9, 14])] + (chance(25) ? [3] : [])
        let permits: [Model.Permit] = zip(["k", pick(["k", "team"])], costs).map { Model.Permit("jobs", $0, cost: $1) }
        lastReservation += 1
        let (number, reserves): (Int, Bool) = (lastReservation, chance(55))
        let call: Model.Call =
            reserves ? .reserve(id: number, permits, life: 300, billsProgress: chance(60)) : .acquire(permits)
        let (first, second): (Model.Call, Model.Call) = (
            .once(id: id, call, attempt: "first"),
            .once(id: id, renumbered(call), attempt: pick(["second", "second", nil]))
        )
        let changes: [Model.Change] = [
            .refund(pick([5, 20])), .refund(20), .reset, .erase, .newWindow, .used(3, per: period), .plan("a"),
            .grant(5),
            .credit(12), .until(.after(seconds: 30), then: "a", newWindow: true),
        ]
        let commit: Model.Call = .commit(id: number, actual: [pick([0, 0, 2])])
        let progress: Model.Call = .progress(id: number, used: chance(50) ? [2] : costs.map { $0 / 2 })
        let others: [Model.Call] = [
            .acquire([permits[0]]), .charge(permits[0]), renumbered(.reserve(id: 0, permits[0])),
        ]
        let (undo, late): (Model.Call, Model.Call) = (
            .undo(id: id, call, attempt: "first"), .once(id: id, renumbered(call), attempt: "first")
        )
        let pauses: [ScriptStep] = [
            .wait(seconds: 40), .wait(seconds: 400), .wait(seconds: 400), .wait(seconds: 4_000), .crash([0, 1, 2]),
        ]
        let start: [ScriptStep] = some([
            (8, undo), (100, first), (reserves ? 50 : 0, progress), (reserves ? 35 : 0, commit),
            (45, changeOfJobs(pick(changes))), (40, pick(others)),
        ])
        let end: [ScriptStep] = some([
            (35, second), (15, late), (80, undo), (20, undo), (25, .undo(id: id, call, attempt: "second")),
            (reserves ? 30 : 0, pick([commit, progress])), (25, renumbered(late)), (25, renumbered(second)),
            (60, changeOfJobs(.look)),
        ])
        return start + (chance(55) ? [pick(pauses)] : []) + end
    }

    /// Calls under a meter whose attempts may get 503 at any node. Their callers repeat or undo only some of them.
    mutating func failedAttempts() -> [ScriptStep] {
        var rule = Model.Rule("outages", rate: chance(30) ? Model.Rate(1, per: 60, burst: 40) : nil)
        (rule.quotas, rule.journal) = ([Model.Quota(pick([12, 30]), per: .calendar(.month))], .calendar(.month))
        rule.plans = ["a": Model.Plan(quotas: [Model.Quota(30, per: .calendar(.month))])]
        let look: Model.Call = .key(rule: "outages", key: "k", .look)
        var steps: [ScriptStep] = some([(100, .put(rule)), (40, .key(rule: "outages", key: "k", .credit(10)))])
        for number in 0..<pick([2, 3]) {
            let own = Model.Permit("outages", "k", cost: pick([2, 5, 9]))
            let other = Model.Permit("outages", pick(["k", "team"]), cost: 3, plan: pick([nil, "a"]))
            let permits: [Model.Permit] = [own] + (chance(35) ? [other] : [])
            let call: Model.Call = chance(30) ? .reserve(id: 0, permits, life: 3_600) : .acquire(permits)
            let isAutomatic: Bool = chance(50)
            let id: String = (isAutomatic ? ScriptStep.automaticPrefix : "") + "lost\(number)"
            let invocations: [String?] = isAutomatic ? ["only"] : pick([[nil], ["first"], ["first", "second", nil]])
            let attempts: [Model.Call] = (0..<5).map { _ in .once(id: id, renumbered(call), attempt: pick(invocations))
            }
            let undo: Model.Call = .undo(id: id, call, attempt: invocations[0] ?? "first")
            let raced: [Model.Call] = attempts[..<3].map { chance(70) ? $0 : pick([.acquire([own]), undo]) }
            steps += [.race(raced, fault())] + some([(100, look), (60, attempts[3]), (30, undo), (30, attempts[4])])
        }
        return steps + some([(100, look), (100, .journal(rule: "outages"))])
    }

    /// Attempts of one invocation that meet a fault, and its undo: beside them, or afterwards.
    mutating func undoUnderFault() -> [ScriptStep] {
        let asked: Model.Permit = permit(pick(["r", "s"]))
        let call: Model.Call = chance(60) ? .acquire([asked]) : renumbered(.reserve(id: 0, asked))
        let id: String = "id\(repeatable.count)"
        repeatable.append((id, call))
        let (first, undo): (Model.Call, Model.Call) = (
            .once(id: id, call, attempt: "first"), .undo(id: id, call, attempt: "first")
        )
        let beside: [Model.Call] = [
            renumbered(first), undo, undo, .once(id: id, renumbered(call), attempt: "second"), .acquire([asked]),
        ]
        let at: Int = pick([0, 1, 2, 3, 4])
        var calls: [Model.Call] = [beside[at], beside[(at + pick([1, 2, 3, 4])) % 5]]
        calls.insert(first, at: pick([0, 1, 2]))
        return [.race(calls, fault())]
            + some([(90, undo), (40, .undo(id: id, call, attempt: "second")), (40, renumbered(first))])
    }
}
