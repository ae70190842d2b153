import ClusterState
import Holders
package import LimiterCore
package import NodeRuntime

/// What nodes have answered to a script, whose calls no ledger knows.
package struct ScriptAnswers {
    package var decided: [Int: (decision: Decision, joint: JointAnswer?)] = [:]
    fileprivate var keyAnswers: [KeyAnswer] = []
    fileprivate var completions: [Completion] = []

    package init() {}

    mutating func take(from outputs: inout Outputs) {
        for answer in outputs.decided.takeAll() { decided[Int(answer.number)] = (answer.decision, answer.joint) }
        keyAnswers += outputs.keyAnswers.takeAll().map(\.answer)
        completions += outputs.completions.takeAll()
    }
}

/// Calls that run the cluster until they are answered. They need ``scriptAnswers``.
extension SimulatedCluster {
    /// Makes calls at once. The answers have their order.
    package func answers(to requests: [PendingRequest], at i: Int) -> [(decision: Decision, joint: JointAnswer?)] {
        for (number, request) in requests.enumerated() { scriptAnswers!.decided[number] = decide(request, at: i) }
        var missing: [PendingRequest] = []
        for number in requests.indices where scriptAnswers!.decided[number] == nil {
            missing.append(requests[number])
            missing[missing.count - 1].number = UInt64(number)
        }
        act(i) { runtime, now in runtime.submit(missing, sink: i, now: now) }
        wait { $0.decided.count == requests.count }
        return requests.indices.map { scriptAnswers!.decided.removeValue(forKey: $0)! }
    }

    /// Makes a call without waiting. Its answer will have the number of its node.
    package func begin(_ request: PendingRequest, at i: Int) {
        var request: PendingRequest = request
        request.number = UInt64(i)
        scriptAnswers!.decided[i] = decide(request, at: i)
        if scriptAnswers!.decided[i] == nil { act(i) { runtime, now in runtime.submit([request], sink: i, now: now) } }
    }

    private func decide(_ request: PendingRequest, at i: Int) -> (decision: Decision, joint: JointAnswer?)? {
        let (store, now) = (nodes[i].process!.store, nodes[i].clock(at: time))
        if let joint = request.joint { return store.decide(joint, drift: parameters.drift, now: now).map { ($0, $1) } }
        guard request.purpose == .take else { return nil }
        return store.decide(request.bucket, cost: request.cost, drift: parameters.drift, now: now).map { ($0, nil) }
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
