import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
package import MillraceLimiterModel
import MillraceNodeRuntime
import MillraceSimulator

// Makes the model's calls at a node, as a front end would.

extension ModelRun: ScriptRun {
    /// The cluster's answers, without a judge.
    package func answers(to call: Model.Call, at node: Int, times: Int = 1) -> [Model.Answer] {
        let isAtClient: Bool = node == ScriptStep.client
        let directory: RuleDirectory = isAtClient ? connectClient() : cluster.nodes[node].process!.directory!
        if let answer = answer(toOperator: call, at: node) { return [answer] }
        do throws(Rejection) {
            var request: Call = try request(for: call, in: directory)
            if node == 1 { request = asOverRESP(request, in: directory) ?? request }
            let asked: Double = now
            let all: [Call] = Array(repeating: request, count: times)
            return (isAtClient ? cluster.answers(to: all, atClient: 0) : cluster.answers(to: all, at: node)).map {
                noteTurn(of: call, asked: asked, at: node, $0.decision)
                return answer($0, to: call, in: directory)
            }
        } catch {
            return Array(repeating: Model.Answer(error.status), count: times)
        }
    }

    func answer(to request: KeyRequest, at node: Int) -> KeyAnswer { cluster.answer(to: request, at: node) }

    func notices(after cursor: Notice.Cursor?, top: Int, of rule: String, at node: Int) -> NoticePage? {
        cluster.nodes[node].process!.runtime.notices(after: cursor, top: top, ofRules: { $0 == rule })
    }

    func journalAtAllNodes(after cursor: JournalPage.Cursor?, top: Int) -> [JournalAnswer] {
        // Followers hear a little later that an entry is committed.
        _ = cluster.run(atMost: ModelRun.second) { cluster in
            Set(cluster.living.map { cluster.nodes[$0].process!.runtime.appliedIndex }).count == 1
        }
        return cluster.living.map { cluster.nodes[$0].process!.runtime.journal(after: cursor, top: top) }
    }

    func acknowledgeJournal(through cursor: JournalPage.Cursor, at node: Int) -> JournalAnswer {
        cluster.acknowledgeJournal(through: cursor, at: node)
    }

    /// The same call without details in its answer; nil unless only its rate can refuse it, which the judge must know.
    private func asOverRESP(_ call: Call, in directory: RuleDirectory) -> Call? {
        let request: PendingRequest = call.request
        guard request.joint == nil, request.idempotencyKey == nil, request.purpose == .take, request.cost > 0,
            let policy = directory.policy(of: request.bucket), policy.periods.isEmpty, policy.blockFor == nil,
            cluster.living.allSatisfy({ cluster.nodes[$0].process!.runtime.accountFigures.blocks == 0 })
        else { return nil }
        var bucket: RequestedBucket = request.bucket
        bucket.isBrief = true
        return Call(taking: request.cost, from: bucket, key: request.key)
    }

    /// Waits until the embedded client has a node and its rules, and returns them.
    func connectClient() -> RuleDirectory {
        if cluster.clients.isEmpty { cluster.addClient() }
        cluster.checkConnection(ofClient: 0)
        let client: SimulatedClient = cluster.clients[0]
        _ = cluster.run(atMost: 5 * ModelRun.second) { cluster in
            guard let node = client.node.flatMap({ cluster.nodes[$0].process }) else { return false }
            return client.process!.runtime.currentNode?.incarnation == node.incarnation
                && client.process!.directory?.rules.map(\.version) == node.directory?.rules.map(\.version)
        }
        return client.process!.directory!
    }

    func change(_ changes: [RuleChange], at node: Int) -> Model.Answer {
        switch cluster.completion(at: node, of: { runtime, _ in runtime.change(rules: changes) }) {
        case .applied: Model.Answer(.ok)
        case .refused: Model.Answer(.invalid)
        case .notProposed, .unknown: Model.Answer(.unavailable)
        }
    }
}
