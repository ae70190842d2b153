import MillraceLimiterCore
import MillraceLimiterModel
import MillraceSimulator

extension ModelRun {
    private typealias Begun = (
        call: Model.Call, node: Int, directory: RuleDirectory, time: Double, process: SimulatedNode.Process?
    )

    /// Makes a call at each node at once, lets the fault strike and end, and judges the answers.
    func race(_ calls: [Model.Call], _ fault: ScriptStep.Fault?) {
        if fault != nil { catchUp() }
        while judge.isNearAnEnd(now) { wait(1) }
        let time: Double = now
        let begun: [Begun] = calls.enumerated().compactMap { begin($1, at: $0) }
        if let fault {
            judge.restarted(at: time, afterCrash: true)
            strike(fault)
        }
        cluster.run(for: ModelRun.second / 2)
        let raced: [Histories.Concurrent] = begun.map {
            let isAlive: Bool = $0.process === cluster.nodes[$0.node].process
            let answer: Model.Answer? = answer(to: $0, mayFail: fault != nil)
            return Histories.Concurrent(
                $0.call, answer: answer, metFault: fault != nil, silence: isAlive ? .unavailable : .death)
        }
        disagreement = disagreement ?? judge.check(raced, at: time)
        if fault != nil { start((0..<3).filter { !cluster.living.contains($0) }, afterCrash: true) }
        wait(1)
    }

    /// Makes a call at a node that is stopping. That is no fault, so it excuses nothing but the lack of an answer.
    func race(_ call: Model.Call, withStopOf node: Int) {
        let time: Double = now
        guard judge.areFew, !judge.isNearAnEnd(time), let begun = begin(call, at: node) else { return }
        _ = cluster.run(atMost: 5 * ModelRun.second) { !$0.living.contains(node) }
        let answer: Model.Answer? = answer(to: begun, mayFail: true)
        let raced = Histories.Concurrent(call, answer: answer, metFault: false, silence: .stop)
        disagreement = disagreement ?? judge.check([raced], at: time)
        if answer?.blocked.contains(true) != false { judge.blockedLate(by: call) }
    }

    private func begin(_ call: Model.Call, at node: Int) -> Begun? {
        guard !endsUnconfirmed(call), let directory = cluster.nodes[node].process?.directory,
            let request = try? request(for: call, in: directory)
        else { return nil }
        cluster.begin([request], from: node, at: node)
        return (call, node, directory, now, cluster.nodes[node].process)
    }

    /// Nil if the call has got no verdict, and `mayFail`.
    private func answer(to begun: Begun, mayFail: Bool) -> Model.Answer? {
        var decided: Call.Answer? = cluster.scriptAnswers!.decided.removeValue(forKey: begun.node)
        if let decision = decided?.decision, begun.process?.hasGivenUp(decision) == true { decided = nil }
        if let decided, begun.process === cluster.nodes[begun.node].process {
            noteTurn(of: begun.call, asked: begun.time, at: begun.node, decided.decision)
        }
        let answer: Model.Answer =
            decided.map { self.answer($0, to: begun.call, in: begun.directory) }
            ?? Model.Answer(.unavailable)
        guard mayFail, answer.status == .unavailable else { return answer }
        if case .reserve(let id, _, _, _) = begun.call.plain { unconfirmed.insert(id) }
        return nil
    }

    private func strike(_ fault: ScriptStep.Fault) {
        let duration: Int64 = 3 * ModelRun.second / 2
        cluster.run(for: Int64(fault.microseconds) * 1_000)
        switch fault.kind {
        case .kill: cluster.crash(fault.node, parts: 3)
        case .pause: cluster.pause(fault.node, for: duration)
        case .cutOff: cluster.network.partition([[fault.node], (0..<3).filter { $0 != fault.node }])
        }
        cluster.run(for: duration)
        cluster.heal()
    }
}
