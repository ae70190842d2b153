import ClusterState
import Holders
package import LimiterCore
package import NodeRuntime

/// What nodes have answered to a script, whose calls no ledger knows.
package struct ScriptAnswers {
    fileprivate var decided: [Holder.Decided] = []
    fileprivate var keyAnswers: [KeyAnswer] = []
    fileprivate var completions: [Completion] = []

    package init() {}

    mutating func take(from outputs: inout Outputs) {
        decided += outputs.decided.takeAll()
        keyAnswers += outputs.keyAnswers.takeAll().map(\.answer)
        completions += outputs.completions.takeAll()
    }
}

/// Calls that run the cluster until they are answered. They need ``scriptAnswers``.
extension SimulatedCluster {
    /// Makes calls at once. The answers have their order.
    package func answers(to requests: [PendingRequest], at i: Int) -> [(decision: Decision, joint: JointAnswer?)] {
        let (store, now) = (nodes[i].process!.store, nodes[i].clock(at: time))
        var answers: [(decision: Decision, joint: JointAnswer?)?] = requests.map { request in
            if let joint = request.joint {
                return store.decide(joint, drift: parameters.drift, now: now).map { ($0, $1) }
            }
            guard request.purpose == .take else { return nil }
            return store.decide(request.bucket, cost: request.cost, drift: parameters.drift, now: now).map { ($0, nil) }
        }
        var missing: [PendingRequest] = []
        for k in requests.indices where answers[k] == nil {
            missing.append(requests[k])
            missing[missing.count - 1].number = UInt64(k)
        }
        act(i) { runtime, now in runtime.submit(missing, sink: i, now: now) }
        wait { $0.decided.count == missing.count }
        for decided in scriptAnswers!.decided.takeAll() {
            answers[Int(decided.number)] = (decided.decision, decided.joint)
        }
        return answers.map { $0! }
    }

    package func answer(to request: KeyRequest, at i: Int) -> KeyAnswer {
        act(i) { runtime, now in runtime.submit(request, number: 0, by: .unknown, now: now) }
        wait { !$0.keyAnswers.isEmpty }
        return scriptAnswers!.keyAnswers.removeLast()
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

    /// Lets time pass on all clocks of the nodes, without events.
    package func skip(_ duration: Int64) {
        for node in nodes {
            node.step(by: duration)
            node.wallOffset += duration
        }
    }
}
