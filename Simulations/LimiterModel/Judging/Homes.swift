/// Which rules the log counts. A crash costs only the keys of the others, whose rates are at their owners.
struct Homes {
    /// For each rule in the log, the last crash that has met it at the owners.
    private var crashes: [String: Double] = [:]
    private var lastCrash: Double = -.infinity
    /// The rules that owners may know.
    private var known: Set<String> = []
    /// The rules that the last call has moved, and those whose move a fault is about to meet.
    private var justMoved: Set<String> = []
    private var interrupted: Set<String> = []

    func isInLog(_ name: Model.Name) -> Bool { crashes[name.rule] != nil && !interrupted.contains(name.rule) }

    func hasSameRules(as other: Homes) -> Bool { crashes == other.crashes && interrupted == other.interrupted }

    /// When the key's owner last served again after a crash.
    func lastCrash(of name: Model.Name) -> Double { crashes[name.rule] ?? lastCrash }

    /// Notes a call before the model has it. Returns the rules that it takes away from their owners.
    mutating func follow(_ call: Model.Call, in model: Model) -> Set<String> {
        justMoved = Set(call.rulesNeedingLog(in: model).filter { crashes[$0] == nil })
        if case .put(let rule) = call, known.insert(rule.name).inserted, justMoved.remove(rule.name) != nil {
            crashes[rule.name] = -.infinity
        }
        // The log forgets a deleted rule once its buckets are full.
        if case .delete(let rule) = call { crashes[rule] = nil }
        for rule in justMoved { crashes[rule] = lastCrash }
        return justMoved
    }

    /// A move takes some milliseconds, and its call waits only for its own keys.
    mutating func interruptMoves() { interrupted.formUnion(justMoved) }

    mutating func crashed(at time: Double) {
        for rule in interrupted where crashes[rule] != nil { crashes[rule] = time }
        (lastCrash, interrupted) = (time, [])
    }
}

extension Model.Rule {
    /// Whether it lives in the log, whatever calls it gets.
    var needsLog: Bool { !allQuotas.isEmpty || blockFor != nil || otherFields.contains("countedBy: log") }
}

extension Model.Call {
    /// The rules that live in the log after this call.
    fileprivate func rulesNeedingLog(in model: Model) -> [String] {
        if case .put(let rule) = self { return rule.needsLog ? [rule.name] : [] }
        guard model.isValid(plain), !permits.isEmpty, !isHopeless(in: model) else { return [] }
        let rules: [String] = permits.map(\.rule)
        if case .reserve = self { return rules }
        guard self == plain else { return rules }
        // A shadow rule moves no other rule.
        let shadows: [String] = rules.filter { model.rules[$0]!.isShadow }
        return rules.count - shadows.count > 1 ? rules : rules.count > 1 ? shadows : []
    }

    /// Whether it can never pass. A charge cannot if a key would owe too much even with a full bucket.
    func isHopeless(in model: Model) -> Bool {
        var trial: Model = model
        guard case .charge = plain else { return trial.apply(self, at: model.now).status == .neverPasses }
        for permit in permits { trial[permit.name].bucket = Model.Bucket() }
        return [.refused, .neverPasses].contains(trial.apply(self, at: model.now).status)
    }

    /// Whether it may move a rule to the log.
    var needsLog: Bool {
        switch self {
        case .put(let rule): rule.needsLog
        case .acquire(let permits, _), .charge(let permits): permits.count > 1
        case .reserve, .once: !permits.isEmpty
        case .delete, .commit, .progress, .renew, .undo, .key, .throttle, .count, .usage, .pastUsage, .notices,
            .journal:
            false
        }
    }
}
