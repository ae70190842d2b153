/// Compares a cluster's answers with the model's.
///
/// Quotas, plans and blocks must be equal. A rate may differ by the judge's ``Doubts``.
package struct Judge {
    var model = Model()
    var lateReturns: Set<LateReturn> = []
    /// The reservations without an answer and without an id. Their node may cancel them after the race.
    var lateCancels: Set<Int> = []
    /// From which of the next call's answers on it takes the second count that explains them.
    private var otherCountFrom: Int = .max
    /// How long restarts have taken while reservations were open. Their time stands still without a leader.
    private var pause: Double = 0
    /// How long the next call has taken. Its retry time counts from its answer.
    var callDuration: Double = 0
    /// Whether the next call's node decides it alone, as for a busy key. That moves no rule, and changes no rate.
    private var isDecidedAlone: Bool = false
    var doubts: Doubts
    /// The tokens of the turns that were given up in the last ``returnTime`` seconds.
    private var returning: [(name: Model.Name, tokens: Double, time: Double)] = []
    /// How far a call's time may be from the one that the judge is told, in seconds.
    private let precision: Double
    /// Whether nodes borrow tokens of busy keys.
    private let lends: Bool
    /// The ends of the blocks that may have begun up to a second later than the model says.
    private var lateBlocks: Set<Double> = []

    /// How long the tokens of a turn may be on their way back, in seconds.
    private static let returnTime: Double = 0.1

    package init(precision: Double, lends: Bool = true) {
        (self.precision, self.lends, doubts) = (precision, lends, Doubts(precision: precision))
    }

    /// Whether a window, a plan, a block, a wait or a reservation ends too near to say what a call now must get.
    package func isNearAnEnd(_ time: Double) -> Bool {
        let margin: Double = 4 * precision
        var ends: [Double] = model.keys.values.flatMap { key in
            // A look shows a window until the next one would end.
            key.windows.flatMap { period, window in
                window.taken?.keys.map { $0 + period.length } ?? [window.end, window.end + period.length]
            } + [key.blockedUntil] + key.bucket.turns.map { model.now + $0.dueIn }
        }
        ends += model.keys.values.compactMap(\.planEnd?.until)
        ends += model.reservations.values.filter { $0.dueAt > $0.takenAt }.map(\.dueAt)
        ends += model.reservations.flatMap { $0 > 0 ? Array($1.finalAt.values) : [] }
        ends += model.expired.values.flatMap(\.finalAt.values)
        ends += model.keys.values.flatMap { $0.ids.values.flatMap { $0.counted.flatMap(\.finalAt.values) } }
        // Reservations and ids age by steady time, which stands still while no node leads.
        return (ends + [(time / 60).rounded() * 60]).contains { abs($0 - time) < margin }
            || lateBlocks.contains { (0..<1 + margin).contains(time - $0) }
            || model.reservations.contains {
                $0 > 0
                    && ((-margin..<30).contains(time - $1.deadline)
                        || (-margin..<90).contains(time - $1.deadline - Model.undoTime))
            }
            || model.expired.values.contains { (-margin..<90).contains(time - $0.deadline) }
            || model.reservations.values.contains { $0.isErased && mayHaveName($0.permit.name, at: time) }
            || model.keys.values.contains { $0.ids.values.contains { $0.mayJustEnd(at: time, margin: margin) } }
    }

    /// When those reservations may expire that bill their progress, hold credits, or whose key's plan will end: at
    /// their deadlines, or later by the restarts. It matters that the cluster notices these in time.
    var expiries: [Double] {
        model.reservations.filter {
            $0 > 0 && ($1.progress != nil || $1.credits > 0 || model[$1.permit.name].planEnd != nil)
        }
        .flatMap { [$1.deadline, $1.deadline + pause] }
    }

    /// The log keeps a name in steps of about two seconds, so it outlasts its block by up to one step.
    private func mayHaveName(_ name: Model.Name, at time: Double) -> Bool {
        (0..<2.2).contains(time - model[name].blockedUntil)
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
        let turns = model.reservations.filter {
            $0 < 0 && !$1.hasID && $1.permit == permit && abs($1.takenAt - asked) < 1e-3
        }
        guard let (_, turn) = turns.map({ (abs($1.dueAt - asked - dueIn), $0) }).min(by: <) else { return }
        _ = check(.commit(id: turn, actual: 0), [Model.Answer(.ok)], isAlone: false, at: time)
        returning = returning.filter { $0.time > time - Judge.returnTime } + [(permit.name, Double(permit.cost), time)]
    }

    /// Notes that nodes were stopped or killed, and serve again at `time`.
    package mutating func restarted(at time: Double, afterCrash: Bool) {
        doubts.restarted(at: time, afterCrash: afterCrash, since: model)
        pause = model.reservations.isEmpty ? 0 : pause + max(0, time - model.now)
        let before: Model = model
        if time > model.now { model.advance(to: time) }
        doubts.followExpiries(from: before, to: model, lateBy: pause + Doubts.shortLife)
    }

    /// Notes the rules that a call moves to the log. The turns that their owners have given count as spent there.
    mutating func moveRules(for call: Model.Call) {
        for name in doubts.moveRules(for: call, in: model) where model[name].bucket.isAtOwner {
            model[name].bucket.forgetTurns()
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
        guard call.permits.count > 1, call == call.plain, names(of: call).contains(where: doubts.isBusy) else {
            return all
        }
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
        doubts.track(names(of: call), at: model.now)
        if !isDecidedAlone { moveRules(for: call) }
        // A queue stays in the log even if its rule is deleted.
        for name in names(of: call) where model[name].bucket.turns.isEmpty {
            model[name].bucket.isAtOwner = !doubts.homes.isInLog(name)
        }
        let wasBusy: Bool = names(of: call).contains(where: doubts.isBusy)
        let isLent: Bool = names(of: call).contains { doubts.mayBeLent($0, toOtherThan: node) }
        model.mayHaveLoans = wasBusy || answers.count > 1
        if lends, isAlone, answers.count == 1 { doubts.noteCall(for: names(of: call), from: node, at: time) }
        // Calls at once have no order, so the judge takes the one that is easiest to explain.
        let ordered: [Model.Answer] = answers.sorted {
            ($0.rank(hasID: call != call.plain), $0.dueIn ?? 0) < ($1.rank(hasID: call != call.plain), $1.dueIn ?? 0)
        }
        for (number, answer) in ordered.enumerated() {
            var answer: Model.Answer = answer
            for other in answers where other.blocked.count == answer.blocked.count {
                answer.blocked = zip(answer.blocked, other.blocked).map { $0 || $1 }
            }
            answer.spreadBlocks(over: call.permits)
            let before: Model = model
            // Tokens that other nodes have borrowed may be missing until they are back, but block nobody.
            let mayLackLoans: Bool =
                isLent && answer.status == .refused && !answer.blocked.contains(true)
                && (0...Doubts.shortLife).contains(answer.retryAfter)
            let isAlone: Bool = isAlone && answers.count == 1 && !isLent
            guard let expected = follow(call, answer, isAlone: isAlone, takesOtherCount: number >= otherCountFrom)
            else {
                if isDecidedAlone, answer.status == .refused {
                    for name in names(of: call) { model[name].bucket = before[name].bucket }
                }
                // The owners do not hear of a call that needs the log and can never pass.
                if call.needsLog, answer.status != .ok, !call.permits.isEmpty, call.isHopeless(in: before) {
                    for name in names(of: call) where !doubts.homes.isInLog(name) {
                        model[name].bucket = before[name].bucket
                    }
                }
                // Such a refusal does not count either. It names no window's end, but perhaps its rate's wait.
                var exact: Model = before
                let wait: Double = max(answer.retryAfter + 2 * precision, Doubts.shortLife)
                if isLent, answer.status == .refused, !answer.blocked.contains(true),
                    exact.apply(call, at: model.now).retryAfter > wait,
                    mayLackLoans || names(of: call).contains(where: { opensAfter(wait, $0, since: before) })
                {
                    for name in names(of: call) { model[name].windows = before[name].windows }
                }
                doubts.follow(call, from: before, to: model)
                continue
            }
            if mayLackLoans, expected.status != .neverPasses { continue }
            let which: String = answers.count > 1 ? "answer \(number + 1) of \(answers.count)" : "the answer"
            return "at @\(Int(time)), \(which) is: \(answer)\nthe model says: \(expected)"
        }
        for name in names(of: call) where answers.count > 1 || !wasBusy && doubts.isBusy(name) {
            doubts.mayHaveLent(name, at: model[name].bucket.perSecond)
        }
        return nil
    }

    /// Puts a call to the model alone, without any other reading.
    mutating func isExact(_ given: Model.Answer, to call: Model.Call, at time: Double) -> Bool {
        let expected: Model.Answer = model.apply(call, at: time)
        var answer: Model.Answer = given
        answer.spreadBlocks(over: call.permits)
        let due: Double = answer.dueIn ?? expected.dueIn ?? 0
        return answer.agrees(with: expected, within: 2 * precision, blockLateBy: 0, lent: 0)
            && answer.state?.rateRemaining == expected.state?.rateRemaining
            && answer.namesLimit(of: [expected], isAlone: true) && answer.hasRemaining(within: [expected])
            && abs(due - (expected.dueIn ?? due)) <= 2 * precision
            && (answer.status != .refused || abs(answer.retryAfter - expected.retryAfter) <= 2 * precision)
    }

    /// Whether a window that has counted something `since` stays closed for longer than `wait`.
    private func opensAfter(_ wait: Double, _ name: Model.Name, since: Model) -> Bool {
        model[name].windows.contains { $1 != since[name].windows[$0] && $1.end > model.now + wait }
    }

    /// Goes on with a reading of the model that explains the answer. If there is none, it returns the model's own.
    private mutating func follow(_ call: Model.Call, _ answer: Model.Answer, isAlone: Bool, takesOtherCount: Bool)
        -> Model.Answer?
    {
        let readings: [(model: Model, answer: Model.Answer)] = doubts.readings(for: call, in: model).map {
            $0.apply(call, to: model)
        }
        let late: Double = names(of: call).map { model[$0].blockedUntil }.contains(where: isLateBlock) ? 1 : 0
        // A look counts allowances as used. They hold fewer tokens than a busy key has just had calls.
        let lent: Int = names(of: call).map(doubts.mostLent).reduce(0, +)
        let fitting = readings.filter {
            answer.agrees(with: $0.answer, within: 2 * precision, blockLateBy: late, lent: isAlone ? 0 : lent)
        }
        let (waits, left) = (readings.map(\.answer.retryAfter), readings.map { $0.answer.state?.rateRemaining ?? 0 })
        // While a key is busy, borrowed tokens may come back sooner.
        let shortest: Double = isAlone ? waits.min()! - max(2 * precision, callDuration) : -1
        let isReserved: Bool = model.reservations.values.contains { names(of: call).contains($0.permit.name) }
        let longest: Double = waits.max()! + 2 * precision + late + (isReserved ? pause : 0)
        let other = fitting.first { reading in
            takesOtherCount && names(of: call).contains { reading.model[$0].windows != fitting[0].model[$0].windows }
        }
        // Only the time of its turn says whether a call has got a dead one.
        let hasDeadTurns: Bool = names(of: call).contains { model[$0].bucket.turns.contains(where: \.isDead) }
        func error(of reading: Model.Answer) -> Double { abs((reading.dueIn ?? 0) - (answer.dueIn ?? 0)) }
        let nearest = hasDeadTurns ? fitting.min { error(of: $0.answer) < error(of: $1.answer) } : nil
        guard let first = other ?? nearest ?? fitting.first,
            (left.min()! - lent...left.max()!).contains(answer.state?.rateRemaining ?? 0),
            isOnTime(answer, to: call, by: readings), answer.namesLimit(of: readings.map(\.answer), isAlone: isAlone),
            !isAlone || lent > 0 || answer.hasRemaining(within: readings.map(\.answer)),
            answer.status != .refused || answer == .bareRefusal
                || (shortest...longest).contains(answer.retryAfter)
        else { return readings[0].answer }
        let hasTurn: Bool = first.model.lastTurn < model.lastTurn
        model = first.model
        if hasTurn, let told = answer.dueIn { model.moveLastTurn(of: call.permits[0], toDueIn: told) }
        // A shadow rule does not say whether it has taken the tokens.
        for name in names(of: call) {
            let used: [Double] = fitting.map { $0.model[name].bucket.used - first.model[name].bucket.used }
            doubts.add(more: used.max()!, fewer: -used.min()!, to: name)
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
        let charged: [Model.Permit] = if case .charge(let permits) = call.plain { permits } else { [] }
        for permit in charged {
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

    func names(of call: Model.Call) -> [Model.Name] { Set(model.names(of: call)).sorted() }

    mutating func advance(to time: Double) {
        // The end of a plan raises the same doubts as a change of the plan.
        let events: [Double] = model.keys.values.compactMap(\.planEnd?.until) + expiries
        for next in events.filter({ $0 < time }).sorted() + [time] where next > model.now {
            var before: Model = model
            doubts.advance(to: next, since: model)
            model.advance(to: next, nextCall: time)
            doubts.followExpiries(from: before, to: model, lateBy: pause + (lends ? Doubts.shortLife : 0))
            guard before.keys.contains(where: { $1.planEnd != model[$0].planEnd }) else { continue }
            for name in before.keys.keys { before[name].planEnd = nil }
            before.advance(to: next)
            doubts.follow(.key(rule: "", key: "", .plan(nil)), from: before, to: model)
        }
    }
}

extension Model.Remembered {
    /// Whether the cluster may differ on whether it is forgotten, or too old for an undo.
    fileprivate func mayJustEnd(at time: Double, margin: Double) -> Bool {
        let ends: [Double] = [until] + invocations.values + (canBeUndone ? [since + Model.undoTime] : [])
        return ends.contains { (-margin..<90).contains(time - $0) }
    }
}

extension Model.Answer {
    /// Of several permits for one key, the one that is too many tells of the block.
    fileprivate mutating func spreadBlocks(over permits: [Model.Permit]) {
        guard permits.count == blocked.count else { return }
        let names: [Model.Name] = zip(permits, blocked).filter(\.1).map(\.0.name)
        blocked = permits.map { names.contains($0.name) }
    }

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

    /// Whether a refusal names the limit that one of the readings names. Borrowed tokens can be missing in any limit.
    fileprivate func namesLimit(of readings: [Model.Answer], isAlone: Bool) -> Bool {
        guard let refusedBy else { return true }
        return !refusedBy.isEmpty && (!isAlone || readings.contains { refusedBy.isSubset(of: $0.refusedBy ?? []) })
    }

    /// Whether all is equal that does not depend on a rate's fractions.
    fileprivate func agrees(with expected: Model.Answer, within seconds: Double, blockLateBy late: Double, lent: Int)
        -> Bool
    {
        func isNear(_ a: Double?, _ b: Double?) -> Bool { abs((a ?? 0) - (b ?? 0)) <= seconds }
        if self == .bareRefusal, expected.status == .neverPasses { return true }
        if self == .timelessRefusal, expected.retryAfter == Self.untilCredits { return true }
        guard status == expected.status, lines == expected.lines, isReplayed == expected.isReplayed || status != .ok,
            zip(blocked, expected.blocked).allSatisfy({ $0 == $1 }), settled == nil || settled == expected.settled,
            (ended, undo, progress) == (expected.ended, expected.undo, expected.progress), journal == expected.journal,
            past?.agrees(with: expected.past!, within: seconds) ?? true,
            notices.agree(with: expected.notices, within: seconds)
        else { return false }
        guard let state, let other = expected.state else { return state == expected.state }
        return state.plan == other.plan && state.credits == other.credits
            && state.planEnd?.then == other.planEnd?.then && isNear(state.planEnd?.until, other.planEnd?.until)
            && state.planEnd?.newWindow ?? other.planEnd?.newWindow == other.planEnd?.newWindow
            && (-seconds...seconds + late).contains((state.blockedUntil ?? 0) - (other.blockedUntil ?? 0))
            && (state.rateRemaining == nil) == (other.rateRemaining == nil)
            && state.quotas.elementsEqual(other.quotas) {
                ($0.limit, $0.previousUsed) == ($1.limit, $1.previousUsed)
                    && (0...lent).contains($0.used - $1.used + ($0.omitsExempt ? $1.exempt ?? 0 : 0))
                    && isNear($0.end, $1.end) && $0.reserved ?? $1.reserved == $1.reserved
                    && $0.overage ?? ($0.reserved == nil ? $1.overage : 0) == $1.overage
                    && (0...lent).contains(($0.exempt ?? $1.exempt ?? 0) - ($1.exempt ?? 0))
            }
    }
}
