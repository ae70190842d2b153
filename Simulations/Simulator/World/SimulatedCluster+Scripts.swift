import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
package import MillraceNodeRuntime

/// What nodes have answered to a script, whose calls no ledger knows.
package struct ScriptAnswers {
    package var decided: [Int: Call.Answer] = [:]
    fileprivate var keyAnswers: [KeyAnswer] = []
    fileprivate var journalAnswers: [JournalAnswer] = []
    fileprivate var completions: [Completion] = []

    package init() {}

    mutating func take(_ answer: Holder.Decided) {
        decided[Int(answer.number)] = Call.Answer(answer.decision, joint: answer.joint)
    }

    mutating func take(from outputs: inout Outputs) {
        for answer in outputs.decided.takeAll() { take(answer) }
        keyAnswers += outputs.keyAnswers.takeAll().map(\.answer)
        journalAnswers += outputs.journalAnswers.takeAll().map(\.1)
        completions += outputs.completions.takeAll()
    }
}

/// Calls that run the cluster until they are answered. They need ``scriptAnswers``.
extension SimulatedCluster {
    /// Makes calls at once. The answers have their order.
    package func answers(to calls: [Call], at i: Int) -> [Call.Answer] {
        begin(calls, from: 0, at: i)
        return takeAnswers(calls.count)
    }

    /// The same at an embedded client.
    package func answers(to calls: [Call], atClient i: Int) -> [Call.Answer] {
        let now: ClockTime = clients[i].clock.reading(at: time)
        submit(undecided(calls, from: 0, by: clients[i].process!.store, now: now), client: i)
        return takeAnswers(calls.count)
    }

    /// Cancels the calls of an embedded client that wait for these turns.
    package func abandon(turns: [UInt64], atClient i: Int) {
        clients[i].process!.runtime.abandon(turns: turns)
        finishClient(i, clients[i].process!)
    }

    private func takeAnswers(_ count: Int) -> [Call.Answer] {
        wait { $0.decided.count == count }
        return (0..<count).map { scriptAnswers!.decided.removeValue(forKey: $0)! }
    }

    /// Makes calls without waiting. Their answers are numbered from `first`.
    package func begin(_ calls: [Call], from first: Int, at i: Int) {
        let pending: [PendingRequest] = undecided(
            calls, from: first, by: nodes[i].process!.store, now: nodes[i].clock(at: time))
        act(i) { runtime, now in runtime.submit(pending, sink: i, now: now) }
    }

    /// Answers the calls that a table can decide, and returns the others.
    private func undecided(_ calls: [Call], from first: Int, by store: TableStore, now: ClockTime) -> [PendingRequest] {
        var pending: [PendingRequest] = []
        for (number, call) in zip(first..., calls) {
            switch store.submit(call.numbered(UInt64(number)), drift: parameters.drift, now: now) {
            case .answered(let answer): scriptAnswers!.decided[number] = answer
            case .pending(let request): pending.append(request)
            }
        }
        return pending
    }

    package func answer(to request: KeyRequest, at i: Int) -> KeyAnswer {
        act(i) { runtime, now in runtime.submit(request, number: 0, by: .unknown, now: now) }
        wait { !$0.keyAnswers.isEmpty }
        return scriptAnswers!.keyAnswers.removeLast()
    }

    package func acknowledgeJournal(through cursor: JournalPage.Cursor, at i: Int) -> JournalAnswer {
        act(i) { runtime, now in runtime.acknowledgeJournal(through: cursor, number: 0, now: now) }
        wait { !$0.journalAnswers.isEmpty }
        return scriptAnswers!.journalAnswers.removeLast()
    }

    package func completion(at i: Int, of change: (inout NodeRuntime<TableStore>, ClockTime) -> UInt64)
        -> Completion.Result
    {
        act(i, change)
        wait { !$0.completions.isEmpty }
        return scriptAnswers!.completions.removeLast().result
    }

    private func wait(until isAnswered: (ScriptAnswers) -> Bool) {
        let hasAnswer: Bool = run(atMost: 10_000_000_000) { isAnswered($0.scriptAnswers!) }
        precondition(hasAnswer, "seed \(seed): a call has had no answer for ten seconds")
    }

    /// Runs until no message is on its way, so that none is delayed by a ``skip(_:)``.
    package func deliverMessages() { _ = run(atMost: 10_000_000) { $0.lastArrival < $0.time } }

    /// Lets time pass on all clocks of the nodes, without events.
    package func skip(_ duration: Int64) {
        for node in nodes {
            node.step(by: duration)
            node.wallOffset += duration
        }
        for client in clients { client.clock.step(by: duration) }
    }
}
