import MillraceAccounts
import MillraceClusterState
import MillraceLimiterCore
import MillraceLimiterModel

/// A script on the log's judge alone, compared with the model.
///
/// Every rule says `countedBy: log`. Calls come one after the other, and a fault is a restart from a snapshot.
/// In a race, a fault lets calls get 503 although the log has admitted them.
final class BareRun {
    private struct Turn {
        var permit: Model.Permit
        var asked: Double
        var dueIn: Double
        var node: Int
        var number: UInt64
    }

    private let log: BareLog
    let reader = JournalReader()
    private var judge = Histories(precision: BareRun.precision, lends: false)
    /// Whether the judge allows no doubt, not even for the rounding of a rate.
    private let isExact: Bool
    private var turns: [Turn] = []
    /// The first answer that the model does not allow.
    private var disagreement: String?

    /// In seconds.
    private static let precision: Double = 0.001
    /// The seconds after a hurried call and after another. They are odd, so that few calls come just as a token does.
    private static let pauses: (hurried: Double, usual: Double) = (0.0137, 1.0731)
    /// More equal calls would only make a node borrow tokens.
    private static let maximumTimes: Int = 5

    private init(seed: UInt64, isExact: Bool) {
        (log, self.isExact) = (BareLog(seed: seed, start: ModelRun.start(of: seed) * ModelRun.second), isExact)
    }

    /// Runs a script up to the first disagreement. Returns it, with the steps that lead to it.
    static func failure(of script: [ScriptStep], seed: UInt64) -> (steps: [ScriptStep], reason: String)? {
        // Most scripts get just the model's answers, and weighing doubts takes most of the time.
        guard BareRun(seed: seed, isExact: true).failure(of: script) != nil else { return nil }
        return BareRun(seed: seed, isExact: false).failure(of: script)
    }

    private func failure(of script: [ScriptStep]) -> (steps: [ScriptStep], reason: String)? {
        for (i, step) in script.enumerated() {
            perform(step)
            if let reason = disagreement { return (Array(script[...i]), reason) }
        }
        return nil
    }

    private func perform(_ step: ScriptStep) {
        switch step {
        case .call(let call, let node, let times):
            perform(.hurriedCall(call, node: node, times: times))
            wait(BareRun.pauses.usual)
        case .hurriedCall(let call, let node, let times):
            for _ in 0..<min(times, BareRun.maximumTimes) { check(call, from: node) }
        case .race(let calls, let fault): race(calls, fault)
        case .wait(let seconds): wait(seconds)
        case .hangUp(let node): hangUp(at: [node])
        case .crash: log.restart()
        case .restart(let nodes):
            hangUp(at: nodes)
            log.restart()
        case .shutDown: perform(.restart([0, 1, 2]))
        case .handover(let nodes, _, let call, let node), .crashAfter(let call, let node, let nodes):
            check(call, from: node)
            perform(.crash(nodes))
        case .together(let calls, let node):
            while judge.isNearAnEnd(now) { wait(BareRun.pauses.usual) }
            let status: Model.Answer.Status = status(ofChanges: calls, at: node)
            disagreement = disagreement ?? judge.check(together: calls, status, isExact: isExact, at: now)
            wait(BareRun.pauses.usual)
        case .release(let ids, _): log.release(ids.map(IdempotencyKey.init(ofScript:)))
        case .wrongClocks: break
        }
    }

    /// A pause fails the call at its node. A cut fails all, as if no node had a majority.
    private func race(_ calls: [Model.Call], _ fault: ScriptStep.Fault?) {
        var failed: [(node: Int, withdrawal: Withdrawal)] = []
        for (node, call) in calls.enumerated() {
            _ = log.takeWithdrawal()
            let answer: Model.Answer? = check(call, from: node)
            guard let withdrawal = log.takeWithdrawal(), answer?.status == .ok,
                fault?.kind == .cutOff || fault?.kind == .pause && fault?.node == node
            else { continue }
            judge.fail(call, as: node)
            failed.insert((node, withdrawal), at: fault!.microseconds % (failed.count + 1))
        }
        // A node repeats a withdrawal if a snapshot has hidden its outcome.
        for (node, withdrawal) in failed + failed.prefix(1) {
            if node == fault?.node { log.restart() }
            while judge.isNearAnEnd(now) { wait(BareRun.pauses.usual) }
            log.withdraw(withdrawal)
            disagreement = disagreement ?? judge.withdraw(node, of: calls[node], at: now)
            wait(BareRun.pauses.hurried)
        }
    }

    /// A leader's batches go on without calls, so a reservation expires on time.
    private func wait(_ seconds: Double) {
        let end: Int64 = log.time + Int64(seconds * 1e9)
        for time in judge.expiries.map({ Int64(($0 + BareRun.precision / 10) * 1e9) })
        where time > log.time && time < end {
            log.skip(time - log.time)
            log.tick()
        }
        log.skip(end - log.time)
    }

    /// Returns the answer; nil if the call is left out.
    @discardableResult
    private func check(_ asked: Model.Call, from node: Int) -> Model.Answer? {
        var call: Model.Call = asked
        // Only owners have the rates that callers bring.
        if case .throttle = call { return nil }
        if case .put(var rule) = call, !rule.otherFields.contains("countedBy: log") {
            rule.otherFields.append("countedBy: log")
            call = .put(rule)
        }
        while judge.isNearAnEnd(now) { wait(BareRun.pauses.usual) }
        let answer: Model.Answer = answer(toOperator: call, at: node) ?? answer(toCaller: call, at: node)
        disagreement = disagreement ?? reader.fault
        if disagreement == nil {
            disagreement = isExact ? judge.check(exactly: call, answer, at: now) : judge.check(call, [answer], at: now)
        }
        wait(BareRun.pauses.hurried)
        return answer
    }

    private func answer(toCaller call: Model.Call, at node: Int) -> Model.Answer {
        do throws(Rejection) {
            let decided: Call.Answer = log.answer(to: try request(for: call, in: log.directory))
            if case .acquire(let permits, _) = call, case let decision = decided.decision, decision.turnNumber != 0 {
                let dueIn: Double = Double(decision.dueIn) / 1e9
                turns.append(
                    Turn(permit: permits[0], asked: now, dueIn: dueIn, node: node, number: decision.turnNumber))
            }
            return answer(decided, to: call, in: log.directory)
        } catch {
            return Model.Answer(error.status)
        }
    }

    /// Lets the callers leave that still wait at these nodes.
    private func hangUp(at nodes: [Int]) {
        while judge.isNearAnEnd(now) || judge.closesWindowOfTurn(during: now - 1...now + 1) {
            wait(BareRun.pauses.usual)
        }
        let gone: [Turn] = turns.filter { nodes.contains($0.node) && $0.asked + $0.dueIn > now }
        turns.removeAll { nodes.contains($0.node) }
        log.abandon(turns: gone.map(\.number))
        for turn in gone.reversed() { judge.gaveUpTurn(of: turn.permit, asked: turn.asked, dueIn: turn.dueIn, at: now) }
        wait(BareRun.pauses.usual)
    }
}

extension BareRun: ScriptRun {
    var now: Double { Double(log.time) / 1e9 }

    func change(_ changes: [RuleChange], at node: Int) -> Model.Answer {
        Model.Answer(log.change(changes) ? .ok : .invalid)
    }

    func answer(to request: KeyRequest, at node: Int) -> KeyAnswer { log.answer(to: request) }

    func notices(after cursor: Notice.Cursor?, top: Int, of rule: String, at node: Int) -> NoticePage? {
        log.notices(after: cursor, top: top, of: rule)
    }

    func journalAtAllNodes(after cursor: JournalPage.Cursor?, top: Int) -> [JournalAnswer] {
        [log.journal(after: cursor, top: top)]
    }

    func acknowledgeJournal(through cursor: JournalPage.Cursor, at node: Int) -> JournalAnswer {
        log.acknowledgeJournal(through: cursor)
    }
}
