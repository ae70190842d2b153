/// Compares a cluster's answers with the model's.
///
/// Quotas, plans and blocks must be equal. A rate may differ by what drains while a call is under way, and by what a busy
/// key's holders have borrowed. At the owners, it may also differ by the costs that docs/operating/failures.md lists.
package struct Judge {
    /// How far a key's usage of its rate may be from the model's. It ends when the bucket has been full.
    struct Doubt {
        /// In tokens.
        var fewer: Double = 0
        var more: Double = 0
        /// What crashes have cost, in seconds of whichever rate is in force.
        var seconds: Double = 0
        /// The tokens that it had used at a crash, if they were too few for the log to have them.
        var unlogged: Double = 0
        /// The part of `more` that short allowances may have, and when a slower rate has got it back.
        var lent: Double = 0
        var returnsAt: Double = .infinity
        /// Whether calls have waited. A crash of their owner then keeps their turns.
        var hadTurns: Bool = false
    }

    var model = Model()
    var lateReturns: Set<LateReturn> = []
    var homes = Homes()
    /// From which of the next call's answers on it takes the second count that explains them.
    private var otherCountFrom: Int = .max
    /// How long the next call has taken. Its retry time counts from its answer.
    var callDuration: Double = 0
    /// Whether the next call's node decides it from what it knows of busy keys. That moves no rule, and changes no rate.
    private var isDecidedAlone: Bool = false
    var doubts: [Model.Name: Doubt] = [:]
    /// The fastest rate that each reservation's key has had since.
    private var fastest: [Int: Double] = [:]
    /// What the log may have covered ahead for the keys that the last call has given another rate.
    private var outdatedCovers: [Model.Name: Double] = [:]
    /// The model's last turn at each restart, which may have changed the leader.
    private var lastTurnsAtRestarts: Set<Int> = []
    /// When each key's bucket was last not full.
    private var usedUntil: [Model.Name: Double] = [:]
    /// The keys that were in use at the last crash, so that the log may have covered tokens ahead for them.
    private var usedAtCrash: Set<Model.Name> = []
    /// The tokens that keys have taken of their rates.
    private var recent: [(name: Model.Name, tokens: Double, time: Double)] = []
    /// The calls of the last ``shortLife`` seconds that came one by one.
    private var lastCalls: [(name: Model.Name, node: Int?, time: Double)] = []
    /// The tokens of the turns that were given up in the last ``returnTime`` seconds.
    private var returning: [(name: Model.Name, tokens: Double, time: Double)] = []
    /// How far a call's time may be from the one that the judge is told, in seconds.
    private let precision: Double
    /// The ends of the blocks that may have begun up to a second later than the model says.
    private var lateBlocks: Set<Double> = []

    /// What a crash may cost a quiet key at its owner, and how long it can hold back returned tokens, in seconds of refill.
    private static let crashCost: Double = 6
    private static let crashDoubt: Double = 15
    /// The most that a key uses without a word to the log, in seconds of refill.
    private static let slack: Double = 5
    /// Allowances that end this soon expire unused. The others are back by then.
    private static let shortLife: Double = 2
    /// How long the tokens of a turn may be on their way back, in seconds.
    private static let returnTime: Double = 0.1
    /// Nodes may have borrowed tokens of a key with so many ``lastCalls``.
    private static let busyCalls: Int = 5

    package init(precision: Double) { self.precision = precision }

    package var hasBusyKeys: Bool { lastCalls.contains { isBusy($0.name) } }

    private func isBusy(_ name: Model.Name) -> Bool { lastCalls.count { $0.name == name } >= Judge.busyCalls }

    /// Whether a window, a block, a wait or a reservation ends too near to say what a call at this time must get.
    package func isNearAnEnd(_ time: Double) -> Bool {
        let margin: Double = 4 * precision
        var ends: [Double] = model.keys.values.flatMap { key in
            // A look shows a window until the next one would end.
            key.windows.flatMap { period, window in
                window.taken?.keys.map { $0 + period.length } ?? [window.end, window.end + period.length]
            } + [key.blockedUntil] + key.bucket.turns.map { model.now + $0.dueIn }
        }
        for turn in model.reservations.values where turn.dueAt > turn.takenAt {
            ends.append(turn.dueAt)
        }
        ends += model.reservations.flatMap { $0 > 0 ? Array($1.finalAt.values) : [] }
        // Reservations and ids age by steady time, which stands still while no node leads.
        return (ends + [(time / 60).rounded() * 60]).contains { abs($0 - time) < margin }
            || lateBlocks.contains { (0..<1 + margin).contains(time - $0) }
            || model.reservations.contains { $0 > 0 && (-margin..<30).contains(time - $1.deadline) }
            || model.keys.values.contains { $0.ids.values.contains { (-margin..<90).contains(time - $0.until) } }
    }

    /// Notes that a block has begun in a slow call, or during a change of leader. The log has it within a second.
    mutating func blockedLate(by call: Model.Call) {
        lateBlocks.formUnion(names(of: call).map { model[$0].blockedUntil }.filter { $0 > model.now })
    }

    /// Whether a window that has counted a turn becomes final in this time.
    func closesWindowOfTurn(during times: ClosedRange<Double>) -> Bool {
        model.reservations.contains { $0 < 0 && $1.finalAt.values.contains(where: times.contains) }
    }

    /// Notes that a node has given up the turn of a request that was made at `asked`.
    mutating func gaveUpTurn(of permit: Model.Permit, asked: Double, dueIn: Double, at time: Double) {
        // Equal calls at once differ only in their turns.
        let turns = model.reservations.filter { $0 < 0 && $1.permit == permit && abs($1.takenAt - asked) < 1e-3 }
        guard let (_, turn) = turns.map({ (abs($1.dueAt - asked - dueIn), $0) }).min(by: <) else { return }
        _ = check(.commit(id: turn, actual: 0), [Model.Answer(.ok)], isAlone: false, at: time)
        returning = returning.filter { $0.time > time - Judge.returnTime } + [(permit.name, Double(permit.cost), time)]
    }

    /// Notes that nodes will be killed as soon as this call has been answered.
    mutating func willCrash(after call: Model.Call) {
        homes.interruptMoves()
        // The log has a new rule before it has the new bounds of its keys.
        guard case .put = call else { return }
        for (name, tokens) in outdatedCovers { doubts[name]?.more += tokens }
    }

    /// Notes that nodes were stopped or killed, and serve again at `time`. That costs a quiet key in the log nothing.
    package mutating func restarted(at time: Double, afterCrash: Bool) {
        lastTurnsAtRestarts.insert(model.lastTurn)
        // They went down soon after the last call.
        let recent = recent.filter { $0.time > model.now - 5 && (!homes.isInLog($0.name) || mayHaveLoans($0.name)) }
        let atOwners: [Model.Name] = doubts.keys.filter { !homes.isInLog($0) }
        if afterCrash {
            usedAtCrash = usedAtCrash.filter(homes.isInLog).union(
                atOwners.filter { model[$0].bucket.used > 0 || usedUntil[$0] ?? 0 > model.now - Judge.slack })
        }
        for name in atOwners where afterCrash {
            let bucket: Model.Bucket = model[name].bucket
            let used: Double = min(bucket.used, Judge.slack * bucket.perSecond)
            if bucket.used - doubts[name]!.fewer <= (Judge.slack + precision) * bucket.perSecond {
                doubts[name]!.unlogged = used
            }
        }
        advance(to: time)
        for name in atOwners {
            doubts[name]?.seconds += afterCrash ? Judge.crashCost : precision
            // The reports on them were in the owner's memory.
            if afterCrash { doubts[name]?.lent = 0 }
        }
        guard afterCrash else { return }
        // A busy key may also lose what it has spent in its busiest two seconds.
        for name in Set(recent.map(\.name)) {
            let own = recent.filter { $0.name == name }
            let sums: [Double] = own.map { first in
                own.filter { (0...2).contains($0.time - first.time) }.map(\.tokens).reduce(0, +)
            }
            doubts[name]?.more += sums.max()!
        }
        homes.crashed(at: time)
    }

    /// The log lends nothing under a rule that blocks.
    private func mayHaveLoans(_ name: Model.Name) -> Bool { isBusy(name) && model.rules[name.rule]?.blockFor == nil }

    /// Notes the rules that a call moves to the log. Their turns count as spent there, and so do their allowances.
    mutating func moveRules(for call: Model.Call) {
        let moved: Set<String> = homes.follow(call, in: model)
        for name in doubts.keys where moved.contains(name.rule) {
            model[name].bucket.spendTurns()
            let lent: Int = isBusy(name) ? lastCalls.count { $0.name == name } : 0
            doubts[name]!.more += Double(lent) + precision * model[name].bucket.perSecond
            (doubts[name]!.lent, doubts[name]!.hadTurns) = (0, false)
        }
    }

    /// The judges for equal calls. A shadow rule does not say how often its rate has let the quotas count. Nor does a
    /// call for several permits say whether its node has decided alone, which it may for a busy key.
    func variants(for call: Model.Call, times: Int = 1) -> [Judge] {
        let isShadow: Bool = names(of: call).contains { model.rules[$0.rule]?.isShadow == true }
        var all: [Judge] = (isShadow ? [.max] + Array(0..<times) : [.max]).map { first in
            var judge: Judge = self
            judge.otherCountFrom = first
            return judge
        }
        guard call.permits.count > 1, call == call.plain, names(of: call).contains(where: isBusy) else { return all }
        all.append(self)
        all[all.count - 1].isDecidedAlone = true
        return all
    }

    /// Judges the answers to equal calls that were made at once. Returns what is wrong, or nil.
    package mutating func check(
        _ call: Model.Call, _ answers: [Model.Answer], isAlone: Bool = true, from node: Int? = nil, at time: Double
    ) -> String? {
        defer { (otherCountFrom, isDecidedAlone, callDuration) = (.max, false, 0) }
        advance(to: time)
        for name in names(of: call) { doubts[name] = doubt(of: name) }
        if !isDecidedAlone { moveRules(for: call) }
        let isBusy: Bool = names(of: call).contains(where: isBusy)
        // A node knows what has become of its own allowances.
        let isLent: Bool = names(of: call).contains { name in
            self.isBusy(name) && lastCalls.contains { $0.name == name && (node == nil || $0.node != node) }
        }
        if isAlone, answers.count == 1 { lastCalls += names(of: call).map { ($0, node, time) } }
        // Calls at once have no order, so the judge takes the one that is easiest to explain.
        let ordered: [Model.Answer] = answers.sorted {
            ($0.rank(hasID: call != call.plain), $0.dueIn ?? 0) < ($1.rank(hasID: call != call.plain), $1.dueIn ?? 0)
        }
        for (number, answer) in ordered.enumerated() {
            var answer: Model.Answer = answer
            for other in answers where other.blocked.count == answer.blocked.count {
                answer.blocked = zip(answer.blocked, other.blocked).map { $0 || $1 }
            }
            if case .acquire(let permits, _) = call.plain, permits.count == answer.blocked.count {
                // Of several permits for one key, the one that is too many tells of the block.
                let blocked: [Model.Name] = zip(permits, answer.blocked).filter(\.1).map(\.0.name)
                answer.blocked = permits.map { blocked.contains($0.name) }
            }
            let before: Model = model
            // Tokens that other nodes have borrowed may be missing until they are back, but block nobody.
            let mayLackLoans: Bool =
                isLent && answer.status == .refused && !answer.blocked.contains(true)
                && (0...Judge.shortLife).contains(answer.retryAfter)
            let isAlone: Bool = isAlone && answers.count == 1 && !isLent
            guard let expected = follow(call, answer, isAlone: isAlone, takesOtherCount: number >= otherCountFrom)
            else {
                if isDecidedAlone, answer.status == .refused {
                    for name in names(of: call) { model[name].bucket = before[name].bucket }
                }
                // Such a refusal does not count either. It names no window's end, but perhaps its rate's wait.
                var exact: Model = before
                let wait: Double = max(answer.retryAfter + 2 * precision, Judge.shortLife)
                if isLent, answer.status == .refused, !answer.blocked.contains(true),
                    exact.apply(call, at: model.now).retryAfter > wait,
                    mayLackLoans || names(of: call).contains(where: { opensAfter(wait, $0, since: before) })
                {
                    for name in names(of: call) { model[name].windows = before[name].windows }
                }
                addDoubts(after: call, before: before)
                continue
            }
            if mayLackLoans, expected.status != .neverPasses { continue }
            let which: String = answers.count > 1 ? "answer \(number + 1) of \(answers.count)" : "the answer"
            return "at @\(Int(time)), \(which) is: \(answer)\nthe model says: \(expected)"
        }
        for name in names(of: call) where answers.count > 1 || !isBusy && self.isBusy(name) {
            doubts[name]!.more += Judge.shortLife * model[name].bucket.perSecond
            if doubts[name]!.returnsAt == .infinity, !homes.isInLog(name) {
                doubts[name]!.lent += Judge.shortLife * model[name].bucket.perSecond
            }
        }
        return nil
    }

    /// Whether a window that has counted something `since` stays closed for longer than `wait`.
    private func opensAfter(_ wait: Double, _ name: Model.Name, since: Model) -> Bool {
        model[name].windows.contains { $1 != since[name].windows[$0] && $1.end > model.now + wait }
    }

    /// Goes on with a reading of the model that explains the answer. If there is none, it returns the model's own.
    private mutating func follow(_ call: Model.Call, _ answer: Model.Answer, isAlone: Bool, takesOtherCount: Bool)
        -> Model.Answer?
    {
        let readings: [(model: Model, answer: Model.Answer)] = readings(for: call).map { $0.apply(call, to: model) }
        let late: Double = names(of: call).map { model[$0].blockedUntil }.contains(where: isLateBlock) ? 1 : 0
        // A look counts allowances as used. They hold fewer tokens than a busy key has just had calls.
        let lent: Int = lastCalls.count { names(of: call).contains($0.name) && isBusy($0.name) }
        let fitting = readings.filter {
            answer.agrees(with: $0.answer, within: 2 * precision, blockLateBy: late, lent: isAlone ? 0 : lent)
        }
        let (waits, left) = (readings.map(\.answer.retryAfter), readings.map { $0.answer.state?.rateRemaining ?? 0 })
        // While a key is busy, borrowed tokens may come back sooner.
        let shortest: Double = isAlone ? waits.min()! - max(2 * precision, callDuration) : -1
        let other = fitting.first { reading in
            takesOtherCount && names(of: call).contains { reading.model[$0].windows != fitting[0].model[$0].windows }
        }
        // Only the time of its turn says whether a call has got a dead one.
        let hasDeadTurns: Bool = names(of: call).contains { model[$0].bucket.turns.contains(where: \.isDead) }
        func error(of reading: Model.Answer) -> Double { abs((reading.dueIn ?? 0) - (answer.dueIn ?? 0)) }
        let nearest = hasDeadTurns ? fitting.min { error(of: $0.answer) < error(of: $1.answer) } : nil
        guard let first = other ?? nearest ?? fitting.first,
            (left.min()! - lent...left.max()!).contains(answer.state?.rateRemaining ?? 0),
            isOnTime(answer, to: call, by: readings),
            !isAlone || lent > 0 || answer.hasRemaining(within: readings.map(\.answer)),
            answer.status != .refused || answer == .bareRefusal
                || (shortest...waits.max()! + 2 * precision + late).contains(answer.retryAfter)
        else { return readings[0].answer }
        let hasTurn: Bool = first.model.lastTurn < model.lastTurn
        model = first.model
        if hasTurn, let told = answer.dueIn { model.moveLastTurn(of: call.permits[0], toDueIn: told) }
        // A shadow rule does not say whether it has taken the tokens.
        for name in names(of: call) {
            let used: [Double] = fitting.map { $0.model[name].bucket.used - first.model[name].bucket.used }
            doubts[name]!.more += used.max()!
            doubts[name]!.fewer -= used.min()!
        }
        return nil
    }

    /// Whether a call's turn, or the end of its debt, is within those of the readings.
    private func isOnTime(
        _ answer: Model.Answer, to call: Model.Call, by readings: [(model: Model, answer: Model.Answer)]
    ) -> Bool {
        let times: [Double] = readings.compactMap(\.answer.dueIn)
        guard let due = answer.dueIn, let first = times.min() else { return true }
        // A reading that refuses the call sets no latest time. A shadow rule refuses a charge by taking no tokens.
        var mayBeRefused: Bool = times.count < readings.count
        var last: Double = times.max()!
        if case .charge(let permit) = call.plain {
            if Set(readings.map { $0.model[permit.name].bucket.used }).count > 1 { mayBeRefused = true }
            // It may overtake a return.
            for turn in returning where turn.name == permit.name && turn.time > model.now - Judge.returnTime {
                last += turn.tokens / readings[0].model[permit.name].bucket.perSecond
            }
        }
        if mayBeRefused { last = .infinity }
        return (first - 2 * precision...last + 2 * precision).contains(due)
    }

    private func isLateBlock(until end: Double) -> Bool { end > model.now && lateBlocks.contains(end) }

    /// The model itself, and then with the least and the most that each key of a call may have used.
    func readings(for call: Model.Call) -> [Reading] {
        // A change of a key may put a faster rate in force, and shows the key a moment later.
        var changed: Model = model
        if case .key = call.plain { _ = changed.apply(call, at: model.now) }
        return names(of: call).reduce([Reading()]) { readings, name in
            let (doubt, bucket): (Doubt, Model.Bucket) = (doubt(of: name), model[name].bucket)
            let asked: Double = changed.fastestRate(of: name, in: call)
            let fastest: Double = max(bucket.perSecond, changed[name].bucket.perSecond)
            let time: Double = bucket.used > 0 ? precision : 0
            let least: Double =
                doubt.fewer + fastest * time + precision * asked + (asked < fastest ? doubt.unlogged : 0)
            let most: Double = doubt.more + bucket.perSecond * time
            var extras: [Double] = [0, -least, most + precision * asked]
            if doubt.seconds > 0 {
                extras.append(most + max((precision + doubt.seconds) * asked, Judge.loggedCost(of: doubt, to: bucket)))
            }
            let choices: [(tokens: Double, lost: [Int])] = lostTurns(of: name).flatMap { lost in
                extras.map { ($0, lost) }
            }
            return choices.flatMap { choice in
                readings.map { reading in
                    var new: Reading = reading
                    (new.extraUsage[name], new.lostTurns[name]) = (choice.tokens, choice.lost)
                    return new
                }
            }
        }
    }

    /// Which of a key's dead turns may go to nobody: none, or those from before a restart. After a crash, an owner may
    /// offer none at all.
    private func lostTurns(of name: Model.Name) -> [[Int]] {
        let dead: [Int] = model[name].bucket.turns.filter(\.isDead).compactMap(\.id)
        let choices: [[Int]] =
            homes.isInLog(name)
            ? lastTurnsAtRestarts.map { last in dead.filter { $0 >= last } } : doubt(of: name).seconds > 0 ? [dead] : []
        return Set(choices + [[]]).sorted { $0.count < $1.count }
    }

    /// The tokens that the log may have covered ahead at a key's crashes. They stay used under a slower rate.
    private static func loggedCost(of doubt: Doubt, to bucket: Model.Bucket) -> Double {
        let each: Double = max(Double(bucket.burst) / 10, bucket.perSecond / 4)
        return min(doubt.seconds * bucket.perSecond, (doubt.seconds / crashCost).rounded(.up) * each)
    }

    private func doubt(of name: Model.Name) -> Doubt {
        var doubt: Doubt = doubts[name] ?? Doubt()
        doubt.seconds = max(doubt.seconds, homes.lastCrash(of: name) + Judge.crashCost - model.now)
        return doubt
    }

    func names(of call: Model.Call) -> [Model.Name] { Set(model.names(of: call)).sorted() }

    mutating func advance(to time: Double) {
        guard time > model.now else { return }
        lastCalls.removeAll { $0.time < time - Judge.shortLife }
        for (name, doubt) in doubts {
            let bucket: Model.Bucket = model[name].bucket
            guard bucket.perSecond > 0 else {
                doubts[name] = nil
                continue
            }
            if bucket.used > 0 { usedUntil[name] = min(time, model.now + bucket.used / bucket.perSecond) }
            // The refill that a full bucket has had no room for.
            let spilled: Double = max(0, (time - model.now) * bucket.perSecond - bucket.used)
            let isBack: Bool = time >= doubt.returnsAt
            doubts[name] = Doubt(
                fewer: spilled > 0 ? 0 : doubt.fewer, more: max(0, doubt.more - max(spilled, isBack ? doubt.lent : 0)),
                seconds: max(0, doubt.seconds - max(0, spilled - doubt.more) / bucket.perSecond),
                unlogged: max(0, doubt.unlogged - (time - model.now) * bucket.perSecond),
                lent: isBack ? 0 : max(0, doubt.lent - spilled),
                returnsAt: isBack ? .infinity : doubt.returnsAt,
                hadTurns: doubt.hadTurns && spilled == 0)
        }
        model.advance(to: time)
    }

    mutating func addDoubts(after call: Model.Call, before: Model) {
        outdatedCovers = [:]
        for name in doubts.keys {
            let (old, new) = (before[name].bucket, model[name].bucket)
            if !new.turns.isEmpty, !homes.isInLog(name) { doubts[name]!.hadTurns = true }
            if new.used > old.used, old.used > 0 { recent.append((name, new.used - old.used, model.now)) }
            let isCovered: Bool = doubts[name]!.seconds > 0 && usedAtCrash.contains(name)
            guard old.perSecond != new.perSecond, old.used + doubts[name]!.more > 0 || isCovered else { continue }
            if !homes.isInLog(name) {
                outdatedCovers[name] = Judge.loggedCost(of: Doubt(seconds: Judge.crashCost), to: old)
            }
            // Nobody knows which part of a crash's cost was real usage.
            let tokens: Double = precision * (old.perSecond + new.perSecond)
            doubts[name]!.fewer += tokens + doubts[name]!.unlogged
            doubts[name]!.more += tokens + Judge.loggedCost(of: doubts[name]!, to: old)
            doubts[name]!.unlogged = 0
            // Of short allowances, only what the new rate refills in their lifetime may stay used.
            let mayLackCost: Bool = isSoonAfterCrash(name, at: model.now) && doubt(of: name).seconds > 0
            let lent: Double = mayLackCost ? 0 : doubts[name]!.lent
            if doubts[name]!.returnsAt == .infinity {
                doubts[name]!.lent = max(0, lent - Judge.shortLife * new.perSecond)
                doubts[name]!.returnsAt = model.now + Judge.shortLife
            }
        }
        for (id, reservation) in model.reservations {
            fastest[id] = max(fastest[id] ?? 0, model[reservation.permit.name].bucket.perSecond)
        }
        if case .key(let rule, let key, _, .reset) = call, case let name = Model.Name(rule: rule, key: key),
            homes.isInLog(name), model[name].bucket.used == 0, before[name].bucket.used > 0
        {
            doubts[name] = Doubt()
        }
        // Nobody knows yet which part of a key's usage is spent, and which is with holders.
        if case .throttle(_, _, let cost) = call, cost < 0, isSoonAfterCrash(names(of: call)[0], at: model.now) {
            mayLoseTokens(of: call)
        }
        guard case .commit(let id, _) = call.plain, let reservation = before.reservations[id] else { return }
        let name: Model.Name = reservation.permit.name
        guard var doubt = doubts[name] else { return }
        let crashedAt: Double = homes.lastCrash(of: name)
        if doubt.hadTurns, reservation.takenAt < crashedAt || doubt.seconds >= Judge.crashCost {
            doubt.more += before[name].bucket.used - model[name].bucket.used
        }
        // What has drained of it depends on what was ahead of it.
        doubt.fewer += precision * fastest[id]! + doubt.more
        doubt.more += precision * fastest[id]!
        if !homes.isInLog(name), isSoonAfterCrash(name, at: reservation.takenAt) {
            // After its owner's crash, a turn counts as the first to drain.
            let kept: Double = max(0, crashedAt + Judge.crashDoubt - model.now)
            doubt.more += min(Double(reservation.permit.cost), (model.now - reservation.takenAt + kept) * fastest[id]!)
        }
        doubts[name] = doubt
    }

    private func isSoonAfterCrash(_ name: Model.Name, at time: Double) -> Bool {
        time < homes.lastCrash(of: name) + Judge.crashDoubt
    }
}

extension Model {
    /// The tokens a second of the fastest rate under which a call sees a key; 0 if it has none.
    fileprivate func fastestRate(of name: Name, in call: Call) -> Double {
        if case .throttle(_, let rate, _) = call { return rate.perSecond }
        var plans: [String?] = call.permits.filter { $0.name == name }.map(\.plan)
        if case .key(_, _, let plan, _) = call.plain { plans = [plan] }
        return plans.compactMap { limits(of: name, plan: $0)?.rate?.perSecond }.max() ?? 0
    }
}

extension Model.Answer {
    /// After a success, no call with its id is refused.
    fileprivate func rank(hasID: Bool) -> Int { status != .ok ? (hasID ? -1 : 2) : isReplayed ? 1 : 0 }

    /// Whether what it says is left lies between what the readings say. One that refuses has nothing left.
    fileprivate func hasRemaining(within readings: [Model.Answer]) -> Bool {
        remaining.indices.allSatisfy { i in
            let all: [Int] = readings.compactMap { $0.remaining.dropFirst(i).first ?? nil }
            guard let most = all.max() else { return true }
            return ((all.count < readings.count ? 0 : all.min()!)...most).contains(remaining[i]!)
        }
    }

    /// Whether all is equal that does not depend on a rate's fractions.
    fileprivate func agrees(with expected: Model.Answer, within seconds: Double, blockLateBy late: Double, lent: Int)
        -> Bool
    {
        func isNear(_ a: Double?, _ b: Double?) -> Bool { abs((a ?? 0) - (b ?? 0)) <= seconds }
        if self == .bareRefusal, expected.status == .neverPasses { return true }
        guard status == expected.status, lines == expected.lines, isReplayed == expected.isReplayed || status != .ok,
            zip(blocked, expected.blocked).allSatisfy({ $0 == $1 }), settled == nil || settled == expected.settled
        else { return false }
        guard let state, let other = expected.state else { return state == expected.state }
        return state.plan == other.plan && state.credits == other.credits
            && (-seconds...seconds + late).contains((state.blockedUntil ?? 0) - (other.blockedUntil ?? 0))
            && (state.rateRemaining == nil) == (other.rateRemaining == nil)
            && state.quotas.elementsEqual(other.quotas) {
                ($0.limit, $0.previousUsed) == ($1.limit, $1.previousUsed) && (0...lent).contains($0.used - $1.used)
                    && isNear($0.end, $1.end)
            }
    }
}
