import LimiterCore
import LimiterModel
import Simulator

extension ModelRun {
    /// Makes a call at each node at once, lets the fault strike and end, and judges the answers.
    func race(_ calls: [Model.Call], _ fault: ScriptStep.Fault?) {
        while judge.isNearAnEnd(now) { wait(1) }
        let time: Double = now
        var requests: [(node: Int, isCharge: Bool)] = []
        for (node, call) in calls.enumerated() {
            if case .commit(let id, _) = call.plain, unconfirmed.contains(id) { continue }
            guard let request = try? request(for: call, in: cluster.nodes[node].process!.directory!) else { continue }
            cluster.begin([request], from: node, at: node)
            requests.append((node, request.request.purpose == .charge))
        }
        if let fault {
            judge.restarted(at: time, afterCrash: true)
            strike(fault)
        }
        cluster.run(for: ModelRun.second / 2)
        let raced: [Histories.Concurrent] = requests.map { node, isCharge in
            var answer: Model.Answer? = cluster.scriptAnswers!.decided.removeValue(forKey: node).map {
                Model.Answer($0.decision, $0.joint, isOfCharge: isCharge)
            }
            if fault == nil {
                answer = answer ?? Model.Answer(.unavailable)
            } else if answer?.status == .unavailable {
                answer = nil
            }
            if answer == nil, case .reserve(let id, _, _) = calls[node].plain { unconfirmed.insert(id) }
            return Histories.Concurrent(calls[node], answer: answer, metFault: fault != nil)
        }
        disagreement = disagreement ?? judge.check(raced, at: time)
        if fault != nil { start((0..<3).filter { !cluster.living.contains($0) }, afterCrash: true) }
        wait(1)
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
