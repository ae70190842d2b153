extension [ScriptStep] {
    /// A shorter and plainer script that still `fails`.
    package func shrunk(whileIt fails: ([ScriptStep]) -> Bool) -> [ScriptStep] {
        var script: [ScriptStep] = self
        func keep(_ smaller: [ScriptStep]) -> Bool {
            guard fails(smaller) else { return false }
            script = smaller
            return true
        }
        func remove(_ size: Int) {
            for start in stride(from: script.count - size - 1, through: 0, by: -size) {
                _ = keep(Array(script[..<start] + script[(start + size)...]))
            }
        }
        for size in [12, 4, 1] { remove(size) }
        for i in script.indices {
            while script[i].plainer.contains(where: { keep(Array(script[..<i] + [$0] + script[(i + 1)...])) }) {}
        }
        remove(1)
        return script
    }
}

extension ScriptStep {
    /// The same step with one thing less.
    fileprivate var plainer: [ScriptStep] {
        switch self {
        case .call(.put(let rule), let node, _): rule.plainer.map { .call(.put($0), node: node) }
        case .call(.acquire(let permits, let isCritical), let node, let times):
            permits.filter { _ in permits.count > 1 }.map {
                .call(.acquire([$0], isCritical: isCritical), node: node, times: times)
            }
                + (times > 1 ? [.call(.acquire(permits, isCritical: isCritical), node: node)] : [])
        case .call(.charge(let permits), let node, 1) where permits.count > 1:
            permits.map { .call(.charge($0), node: node) }
        case .call(.key(let rule, let key, let plan, .all(let changes)), let node, _):
            changes.map { .call(.key(rule: rule, key: key, plan: plan, $0), node: node) }
        // The embedded client gives an id to each reservation that bills its progress.
        case .call(.once(_, .reserve(_, _, _, billsProgress: true), _), ScriptStep.client, _): []
        case .call(.once(let id, let call, let attempt), let node, 1):
            [.call(call, node: node)] + (attempt == nil ? [] : [.call(.once(id: id, call), node: node)])
        case .call(.reserve(let id, let permits, let life, billsProgress: true), let node, 1):
            [.call(.reserve(id: id, permits, life: life), node: node)]
        case .race(let calls, let fault):
            (fault == nil ? [] : [.race(calls, nil)])
                + calls.indices.filter { _ in calls.count > 1 }.map {
                    .race(Array(calls[..<$0] + calls[($0 + 1)...]), fault)
                }
        case .hurriedCall(let call, let node, _), .crashAfter(let call, let node, _): [.call(call, node: node)]
        case .handover(_, _, let call, let node): [.call(call, node: node)]
        case .crash(let nodes): [.restart(nodes)]
        case .shutDown: [.restart([0, 1, 2])]
        case .call, .wait, .restart, .hangUp, .wrongClocks, .release, .together: []
        }
    }
}

extension Model.Rule {
    fileprivate var plainer: [Model.Rule] {
        var edits: [(inout Model.Rule) -> Void] = [
            { $0.otherFields = [] }, { $0.overrides = [:] }, { $0.delay = nil }, { $0.isShadow = false },
            { $0.criticalPercent = 0 }, { $0.blockFor = nil }, { $0.rate = nil }, { $0.rememberIdsFor = 86_400 },
            { $0.keepWindows = nil }, { $0.countsDays = false }, { $0.notifyAt = [] }, { $0.notifyAtCredits = [] },
            { $0.journal = nil }, { $0.overage = nil },
        ]
        edits += quotas.indices.map { i in { $0.quotas.remove(at: i) } }
        for plan in plans.keys.sorted() {
            edits += [
                { $0.plans[plan] = nil }, { $0.plans[plan]!.rate = nil }, { $0.plans[plan]!.quotas = nil },
                { $0.plans[plan]!.overage = nil },
            ]
        }
        return edits.compactMap { edit in
            var rule: Model.Rule = self
            edit(&rule)
            return rule != self && rule.isValid ? rule : nil
        }
    }
}
