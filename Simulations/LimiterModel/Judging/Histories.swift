/// All that may have happened. Calls at the same time have no known order, and one without an answer may or may not
/// have counted. So each possible history has a judge, and later answers must agree with one of them.
package struct Histories {
    /// One of several calls at the same time.
    package struct Concurrent {
        /// Why a call has got no verdict.
        package enum Silence: Sendable {
            /// Its node has died, so an attempt that has counted stays.
            case death
            /// Its node has answered 503, and withdraws it.
            case unavailable
            /// Its node has stopped, and withdraws it unless the log had decided by then.
            case stop
        }

        var call: Model.Call
        /// Nil if it got no verdict.
        var answer: Model.Answer?
        /// Whether a fault has struck while it was under way.
        var metFault: Bool
        var silence: Silence

        package init(_ call: Model.Call, answer: Model.Answer?, metFault: Bool, silence: Silence = .death) {
            (self.call, self.answer, self.metFault) = (call, answer, metFault)
            self.silence = silence
        }

        var mayBeWithdrawn: Bool { answer == nil && silence != .death && call != call.plain && call.plain.canBeUndone }
    }

    private var judges: [Judge]
    private var witness: Witness

    /// Unless the product `lends`, a busy key must be as exact as a quiet one.
    package init(precision: Double, lends: Bool = true) {
        (judges, witness) = ([Judge(precision: precision, lends: lends)], Witness(precision: precision))
    }

    /// Whether there are few enough for another race, which multiplies them.
    package var areFew: Bool { judges.count <= 32 }

    package var hasBusyKeys: Bool { judges[0].doubts.hasBusyKeys }

    /// When the plans of these rules' keys end by themselves, in ascending order.
    package func planEnds(ofRules rules: Set<String>) -> [Double] {
        judges[0].model.keys.compactMap { rules.contains($0.key.rule) ? $0.value.planEnd?.until : nil }.sorted()
    }

    /// See ``Judge/expiries``. They are in ascending order.
    package var expiries: [Double] { Set(judges.flatMap(\.expiries)).sorted() }

    package func isNearAnEnd(_ time: Double) -> Bool { judges.contains { $0.isNearAnEnd(time) } }

    package mutating func restarted(at time: Double, afterCrash: Bool) {
        for i in judges.indices { judges[i].restarted(at: time, afterCrash: afterCrash) }
    }

    package mutating func willCrash(after call: Model.Call) {
        for i in judges.indices { judges[i].doubts.willCrash(after: call) }
    }

    package func closesWindowOfTurn(during times: ClosedRange<Double>) -> Bool {
        judges.contains { $0.closesWindowOfTurn(during: times) }
    }

    package mutating func gaveUpTurn(of permit: Model.Permit, asked: Double, dueIn: Double, at time: Double) {
        for i in judges.indices { judges[i].gaveUpTurn(of: permit, asked: asked, dueIn: dueIn, at: time) }
        witness.gaveUpTurn(of: permit, asked: asked, dueIn: dueIn)
    }

    package mutating func blockedLate(by call: Model.Call) {
        for i in judges.indices { judges[i].blockedLate(by: call) }
    }

    /// See ``Judge/check(_:_:isAlone:from:at:)``.
    package mutating func check(
        _ call: Model.Call, _ answers: [Model.Answer], from node: Int? = nil, at time: Double,
        lasting duration: Double = 0
    ) -> String? {
        let calls: [Concurrent] = answers.map { Concurrent(call, answer: $0, metFault: false) }
        if let broken = witness.see(calls, at: time, lasting: duration) { return broken }
        var tried: [Judge] = judges.flatMap { $0.variants(for: call, times: answers.count) }
        for i in tried.indices { tried[i].callDuration = duration }
        let reasons: [String?] = tried.indices.map { tried[$0].check(call, answers, from: node, at: time) }
        guard reasons.contains(nil) else { return reasons[0] }
        judges = zip(tried, reasons).filter { $1 == nil }.map(\.0).merged
        return nil
    }

    /// A quick check that allows no doubt. Use it for all calls of a script, or for none.
    package mutating func check(exactly call: Model.Call, _ answer: Model.Answer, at time: Double) -> String? {
        witness.see([Concurrent(call, answer: answer, metFault: false)], at: time)
            ?? (judges[0].isExact(answer, to: call, at: time) ? nil : "the answer is not just the model's")
    }

    /// Notes that the node answers 503 to the call that has just been checked.
    package mutating func fail(_ call: Model.Call, as number: Int) {
        for i in judges.indices { judges[i].model.fail(call, as: number) }
    }

    /// Notes that the node has withdrawn that call.
    package mutating func withdraw(_ number: Int, of call: Model.Call, at time: Double) -> String? {
        for i in judges.indices {
            judges[i].advance(to: time)
            judges[i].withdraw(number, of: call)
        }
        // To the witness, it is like an undo without an answer.
        let undo: Model.Call = .undo(id: call.idempotencyKey!, call.plain, attempt: "")
        return witness.see([Concurrent(undo, answer: nil, metFault: false)], at: time)
    }

    /// Checks the answer to changes that go together. They act one after the other, unless one of them is invalid.
    package mutating func check(
        together calls: [Model.Call], _ status: Model.Answer.Status, isExact: Bool = false, at time: Double
    ) -> String? {
        var trial: Model = judges[0].model
        let answers: [Model.Answer] = calls.map { trial.apply($0, at: time) }
        let expected: Model.Answer.Status = answers.allSatisfy { $0.status == .ok } ? .ok : .invalid
        guard status == expected else { return "the changes together are \(status), and not \(expected)" }
        for (call, answer) in zip(calls, answers) where expected == .ok {
            let reason: String? = isExact ? check(exactly: call, answer, at: time) : check(call, [answer], at: time)
            if let reason { return reason }
        }
        return nil
    }

    /// Looks for orders of the calls in which the model gives their answers. A withdrawal has a place of its own,
    /// after that of its call.
    package mutating func check(_ calls: [Concurrent], at time: Double) -> String? {
        if let broken = witness.see(calls, at: time) { return broken }
        for i in judges.indices {
            judges[i].advance(to: time)
            for call in calls where call.metFault { judges[i].doubts.mayLoseTokens(of: call.call) }
        }
        let withdrawn: [Int] = calls.indices.filter { calls[$0].mayBeWithdrawn }
        let events: Range<Int> = 0..<calls.count + withdrawn.count
        // By the calls and withdrawals that they have seen, one bit each.
        var reached: [[Judge]] = [judges]
        for seen in 1..<1 << events.count {
            let next: [Judge] = events.filter { seen & 1 << $0 != 0 }.flatMap { last -> [Judge] in
                let earlier: [Judge] = reached[seen ^ 1 << last]
                guard last >= calls.count else {
                    return earlier.flatMap { $0.variants(for: calls[last].call) }.flatMap {
                        $0.after(calls[last], as: last, at: time)
                    }
                }
                guard case let i = withdrawn[last - calls.count], seen & 1 << i != 0 else { return [] }
                return earlier.map { before in
                    var judge: Judge = before
                    judge.withdraw(i, of: calls[i].call)
                    return judge
                }
            }
            reached.append(next.merged)
        }
        guard let all = reached.last, !all.isEmpty else {
            let answers: [String] = calls.map { $0.answer?.description ?? "no verdict" }
            return
                "at @\(Int(time)), the answers are: \(answers.joined(separator: "; "))\nthe model gives them in no order"
        }
        judges = all.flatMap { $0.afterLateReturns() }.merged
        return nil
    }
}

extension [Judge] {
    fileprivate var merged: [Judge] {
        reduce(into: []) { kept, judge in
            if !kept.indices.contains(where: { kept[$0].merge(judge) }) { kept.append(judge) }
        }
    }
}
