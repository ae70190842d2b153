/// How far each key's usage of its rate may be from the model's.
///
/// Any key may differ by what drains during a call, and a busy key by what its holders have borrowed. A key at the
/// owners may also differ by the costs of a fault that docs/operating/failures.md lists.
struct Doubts {
    /// A key's doubt ends when the bucket has been full.
    private struct Doubt {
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
        /// Whether that was so when the key's rule moved to the log.
        var movedWithTurns: Bool = false
    }

    var homes = Homes()
    private var doubts: [Model.Name: Doubt] = [:]
    /// The fastest rate that each reservation's key has had since. A judge that allows no doubt notes none.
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
    private let precision: Double

    /// What an owner's crash may cost a quiet key, and how long it can hold back returned tokens, in seconds of refill.
    private static let crashCost: Double = 6
    private static let crashDoubt: Double = 15
    /// The most that a key uses without a word to the log, in seconds of refill.
    private static let slack: Double = 5
    /// Allowances that end this soon expire unused. The others are back by then.
    static let shortLife: Double = 2
    /// Nodes may have borrowed tokens of a key with so many ``lastCalls``.
    private static let busyCalls: Int = 5

    init(precision: Double) { self.precision = precision }

    mutating func track(_ names: [Model.Name], at time: Double) {
        for name in names { doubts[name] = doubt(of: name, at: time) }
    }

    mutating func add(more: Double = 0, fewer: Double = 0, to name: Model.Name) {
        doubts[name, default: Doubt()].more += more
        doubts[name]!.fewer += fewer
    }

    mutating func merge(_ other: Doubts) {
        doubts.merge(other.doubts) {
            Doubt(
                fewer: max($0.fewer, $1.fewer), more: max($0.more, $1.more),
                seconds: max($0.seconds, $1.seconds),
                unlogged: max($0.unlogged, $1.unlogged), hadTurns: $0.hadTurns || $1.hadTurns,
                movedWithTurns: $0.movedWithTurns || $1.movedWithTurns)
        }
    }

    // MARK: Busy keys

    var hasBusyKeys: Bool { lastCalls.contains { isBusy($0.name) } }

    func isBusy(_ name: Model.Name) -> Bool { mostLent(of: name) > 0 }

    /// A key's allowances hold fewer tokens than it has just had calls.
    func mostLent(of name: Model.Name) -> Int {
        let calls: Int = lastCalls.count { $0.name == name }
        return calls >= Doubts.busyCalls ? calls : 0
    }

    /// A node knows what has become of its own allowances.
    func mayBeLent(_ name: Model.Name, toOtherThan node: Int?) -> Bool {
        isBusy(name) && lastCalls.contains { $0.name == name && (node == nil || $0.node != node) }
    }

    mutating func noteCall(for names: [Model.Name], from node: Int?, at time: Double) {
        lastCalls += names.map { ($0, node, time) }
    }

    /// An owner's allowances may expire unused. The log counts what its own have spent only when they end.
    mutating func mayHaveLent(_ name: Model.Name, at perSecond: Double) {
        doubts[name]!.more += Doubts.shortLife * perSecond
        if doubts[name]!.returnsAt == .infinity, !homes.isInLog(name) {
            doubts[name]!.lent += Doubts.shortLife * perSecond
        }
    }

    // MARK: Faults and moves

    /// Notes that a fault has met a call. An owner may lose its tokens, even if it has answered.
    mutating func mayLoseTokens(of call: Model.Call) {
        for permit in call.takings where !homes.isInLog(permit.name) {
            doubts[permit.name, default: Doubt()].more += Double(abs(permit.cost))
        }
    }

    /// Notes that nodes will be killed as soon as this call has been answered.
    mutating func willCrash(after call: Model.Call) {
        homes.interruptMoves()
        // The log has a new rule before it has the new bounds of its keys.
        guard case .put = call else { return }
        for (name, tokens) in outdatedCovers { doubts[name]?.more += tokens }
    }

    /// Notes that nodes were stopped or killed, and serve again at `time`. That costs a quiet key in the log nothing.
    mutating func restarted(at time: Double, afterCrash: Bool, since model: Model) {
        lastTurnsAtRestarts.insert(model.lastTurn)
        // They went down soon after the last call.
        let recent = recent.filter {
            $0.time > model.now - 5 && (!homes.isInLog($0.name) || mayHaveLoans($0.name, in: model))
        }
        let atOwners: [Model.Name] = doubts.keys.filter { !homes.isInLog($0) }
        if afterCrash {
            usedAtCrash = usedAtCrash.filter(homes.isInLog).union(
                atOwners.filter { model[$0].bucket.used > 0 || usedUntil[$0] ?? 0 > model.now - Doubts.slack })
        }
        for name in atOwners where afterCrash {
            let bucket: Model.Bucket = model[name].bucket
            let used: Double = min(bucket.used, Doubts.slack * bucket.perSecond)
            if bucket.used - doubts[name]!.fewer <= (Doubts.slack + precision) * bucket.perSecond {
                doubts[name]!.unlogged = used
            }
        }
        if time > model.now { advance(to: time, since: model) }
        for name in atOwners {
            doubts[name]?.seconds += afterCrash ? Doubts.crashCost : precision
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
    private func mayHaveLoans(_ name: Model.Name, in model: Model) -> Bool {
        isBusy(name) && model.rules[name.rule]?.blockFor == nil
    }

    /// Returns the keys that a call moves to the log. What their owners have lent counts as spent there.
    mutating func moveRules(for call: Model.Call, in model: Model) -> [Model.Name] {
        let rules: Set<String> = homes.follow(call, in: model)
        let names: [Model.Name] = doubts.keys.filter { rules.contains($0.rule) }
        for name in names {
            add(more: Double(mostLent(of: name)) + precision * model[name].bucket.perSecond, to: name)
            doubts[name]!.movedWithTurns = doubts[name]!.hadTurns
            (doubts[name]!.lent, doubts[name]!.hadTurns) = (0, false)
        }
        return names
    }

    // MARK: Readings

    /// The model itself, and then with the least and the most that each key of a call may have used.
    func readings(for call: Model.Call, in model: Model) -> [Reading] {
        // A change of a key may put a faster rate in force, and shows the key a moment later.
        var changed: Model = model
        if case .key = call.plain { _ = changed.apply(call, at: model.now) }
        return Set(model.names(of: call)).sorted().reduce([Reading()]) { readings, name in
            let (doubt, bucket): (Doubt, Model.Bucket) = (doubt(of: name, at: model.now), model[name].bucket)
            let asked: Double = changed.fastestRate(of: name, in: call)
            let fastest: Double = max(bucket.perSecond, changed[name].bucket.perSecond)
            let time: Double = bucket.used > 0 ? precision : 0
            let least: Double =
                doubt.fewer + fastest * time + precision * asked + (asked < fastest ? doubt.unlogged : 0)
            let most: Double = doubt.more + bucket.perSecond * time
            var extras: [Double] = [0, -least, most + precision * asked]
            if doubt.seconds > 0 {
                extras.append(most + max((precision + doubt.seconds) * asked, Doubts.loggedCost(of: doubt, to: bucket)))
            }
            if case let cost = Doubts.queueCost(of: doubt, to: bucket, at: asked), cost > 0 {
                extras.append(extras.max()! + cost)
            }
            // An owner does not put the call's own tokens into the gap before a turn.
            if bucket.isAtOwner, bucket.turns.contains(where: \.followsChange) {
                extras.append(extras.max()! + Double(call.takings.reduce(0) { $0 + max(0, $1.cost) }))
            }
            let choices: [(tokens: Double, lost: [Int])] = lostTurns(of: name, in: model).flatMap { lost in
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
    private func lostTurns(of name: Model.Name, in model: Model) -> [[Int]] {
        let dead: [Int] = model[name].bucket.turns.filter(\.isDead).compactMap(\.id)
        let choices: [[Int]] =
            homes.isInLog(name)
            ? lastTurnsAtRestarts.map { last in dead.filter { $0 >= last } }
            : doubt(of: name, at: model.now).seconds > 0 ? [dead] : []
        return Set(choices + [[]]).sorted { $0.count < $1.count }
    }

    /// The tokens that the log may have covered ahead at a key's crashes. They stay used under a slower rate.
    private static func loggedCost(of doubt: Doubt, to bucket: Model.Bucket) -> Double {
        let each: Double = max(Double(bucket.burst) / 10, bucket.perSecond / 4)
        return min(doubt.seconds * bucket.perSecond, (doubt.seconds / crashCost).rounded(.up) * each)
    }

    /// What a key loses under another rate if a crash or a move has left only the end of its queue. A faster rate waits
    /// for that end, and the gaps before turns count as tokens.
    private static func queueCost(of doubt: Doubt, to bucket: Model.Bucket, at perSecond: Double) -> Double {
        let knowsOnlyEnd: Bool = doubt.movedWithTurns || doubt.hadTurns && doubt.seconds >= crashCost
        guard knowsOnlyEnd, perSecond != bucket.perSecond else { return 0 }
        return (bucket.ahead + doubt.more) * max(1, perSecond / bucket.perSecond) - bucket.used - doubt.more
    }

    private func doubt(of name: Model.Name, at time: Double) -> Doubt {
        var doubt: Doubt = doubts[name] ?? Doubt()
        doubt.seconds = max(doubt.seconds, homes.lastCrash(of: name) + Doubts.crashCost - time)
        return doubt
    }

    // MARK: Time and calls

    mutating func advance(to time: Double, since model: Model) {
        lastCalls.removeAll { $0.time < time - Doubts.shortLife }
        for (name, doubt) in doubts {
            let bucket: Model.Bucket = model[name].bucket
            guard bucket.perSecond > 0 else {
                doubts[name] = nil
                continue
            }
            if bucket.used > 0 { usedUntil[name] = min(time, model.now + bucket.used / bucket.perSecond) }
            // The refill that a full bucket has had no room for.
            let spilled: Double = max(0, (time - model.now) * bucket.perSecond - bucket.ahead)
            let isBack: Bool = time >= doubt.returnsAt
            doubts[name] = Doubt(
                fewer: spilled > 0 ? 0 : doubt.fewer, more: max(0, doubt.more - max(spilled, isBack ? doubt.lent : 0)),
                seconds: max(0, doubt.seconds - max(0, spilled - doubt.more) / bucket.perSecond),
                unlogged: max(0, doubt.unlogged - (time - model.now) * bucket.perSecond),
                lent: isBack ? 0 : max(0, doubt.lent - spilled),
                returnsAt: isBack ? .infinity : doubt.returnsAt,
                hadTurns: doubt.hadTurns && spilled == 0, movedWithTurns: doubt.movedWithTurns && spilled == 0)
        }
    }

    /// Adds the doubts that a call raises by what it has changed.
    mutating func follow(_ call: Model.Call, from before: Model, to model: Model) {
        outdatedCovers = [:]
        for name in doubts.keys {
            let (old, new) = (before[name].bucket, model[name].bucket)
            if !new.turns.isEmpty, !homes.isInLog(name) { doubts[name]!.hadTurns = true }
            // An owner puts tokens that are spent at once behind the turns, and not into the gaps before them.
            if new.isAtOwner, new.turns.contains(where: \.followsChange) {
                doubts[name]!.more += max(0, new.used - new.waiting - (old.used - old.waiting))
            }
            if case let cost = Doubts.queueCost(of: doubts[name]!, to: old, at: new.perSecond), cost > 0 {
                // The turns' tokens drain meanwhile, so a slower rate may no longer find them.
                add(more: cost, fewer: new.perSecond < old.perSecond ? 0 : old.waiting, to: name)
            }
            if new.used > old.used, old.used > 0 { recent.append((name, new.used - old.used, model.now)) }
            let isCovered: Bool = doubts[name]!.seconds > 0 && usedAtCrash.contains(name)
            guard old.perSecond != new.perSecond, old.used + doubts[name]!.more > 0 || isCovered else { continue }
            if !homes.isInLog(name) {
                outdatedCovers[name] = Doubts.loggedCost(of: Doubt(seconds: Doubts.crashCost), to: old)
            }
            // Nobody knows which part of a crash's cost was real usage.
            let tokens: Double = precision * (old.perSecond + new.perSecond)
            doubts[name]!.fewer += tokens + doubts[name]!.unlogged
            doubts[name]!.more += tokens + Doubts.loggedCost(of: doubts[name]!, to: old)
            doubts[name]!.unlogged = 0
            // Of short allowances, only what the new rate refills in their lifetime may stay used.
            let mayLackCost: Bool = isSoonAfterCrash(name, at: model.now) && doubt(of: name, at: model.now).seconds > 0
            let lent: Double = mayLackCost ? 0 : doubts[name]!.lent
            if doubts[name]!.returnsAt == .infinity {
                doubts[name]!.lent = max(0, lent - Doubts.shortLife * new.perSecond)
                doubts[name]!.returnsAt = model.now + Doubts.shortLife
            }
        }
        for (id, reservation) in model.reservations {
            fastest[id] = max(fastest[id] ?? 0, model[reservation.permit.name].bucket.perSecond)
        }
        if case .key(let rule, let key, _, let change) = call, [.reset, .erase].contains(change),
            case let name = Model.Name(rule: rule, key: key),
            homes.isInLog(name), model[name].bucket.used == 0, before[name].bucket.used > 0
        {
            doubts[name] = Doubt()
        }
        for permit in call.takings where permit.cost < 0 {
            // An owner takes tokens back ahead of a turn, for calls that cannot pass it.
            let hadTurns: Bool = doubts[permit.name]?.hadTurns == true
            if hadTurns { add(fewer: Double(-permit.cost), to: permit.name) }
            // After a crash, nobody knows which part of a key's usage is spent, and which is with holders or in turns.
            if hadTurns || isSoonAfterCrash(permit.name, at: model.now) { mayLoseTokens(of: call) }
        }
        for id in before.reservations.keys.sorted() where model.reservations[id] == nil {
            followEnd(of: id, from: before, to: model)
        }
    }

    /// A reservation that bills its progress gives the rest back at its expiry. The cluster may do so later.
    mutating func followExpiries(from before: Model, to model: Model, lateBy seconds: Double) {
        for (id, held) in before.reservations.sorted(by: { $0.key < $1.key })
        where held.progress != nil && model.reservations[id] == nil {
            followEnd(of: id, from: before, to: model)
            add(more: seconds * fastest[id, default: 0], to: held.permit.name)
        }
    }

    /// Adds the doubts about what a reservation has given back.
    private mutating func followEnd(of id: Int, from before: Model, to model: Model) {
        let reservation: Model.Reservation = before.reservations[id]!
        let name: Model.Name = reservation.permit.name
        guard var doubt = doubts[name] else { return }
        let crashedAt: Double = homes.lastCrash(of: name)
        if doubt.hadTurns, reservation.takenAt < crashedAt || doubt.seconds >= Doubts.crashCost {
            doubt.more += before[name].bucket.used - model[name].bucket.used
        }
        // What has drained of it depends on what was ahead of it.
        doubt.fewer += precision * fastest[id, default: 0] + doubt.more
        doubt.more += precision * fastest[id, default: 0]
        if !homes.isInLog(name), isSoonAfterCrash(name, at: reservation.takenAt) {
            // After its owner's crash, a turn counts as the first to drain.
            let kept: Double = max(0, crashedAt + Doubts.crashDoubt - model.now)
            doubt.more += min(
                Double(reservation.permit.cost), (model.now - reservation.takenAt + kept) * fastest[id, default: 0])
        }
        doubts[name] = doubt
    }

    private func isSoonAfterCrash(_ name: Model.Name, at time: Double) -> Bool {
        time < homes.lastCrash(of: name) + Doubts.crashDoubt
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
