import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
package import MillraceLimiterModel
import MillraceNodeRuntime
import MillraceRuleFiles
import MillraceSimulator

// Makes the model's calls at a node, as a front end would.

extension ModelRun {
    /// The cluster's answers, without a judge.
    package func answers(to call: Model.Call, at node: Int, times: Int = 1) -> [Model.Answer] {
        let isAtClient: Bool = node == ScriptStep.client
        let directory: RuleDirectory = isAtClient ? connectClient() : cluster.nodes[node].process!.directory!
        switch call.plain {
        case .put(let rule):
            do { return [change(try RuleFile.parse(rule.file, file: "script.yaml").map { .put($0) }, at: node)] } catch
            {
                return [Model.Answer(.invalid)]
            }
        case .delete(let rule): return [change([.delete(rule)], at: node)]
        case .key(let rule, let key, let plan, let change):
            let items: [KeyRequest.Item] = change.actions.map { KeyRequest.Item(key: Array(key.utf8), action: $0) }
            var request = KeyRequest(rule: rule, items: items, plan: plan)
            if case .once(let id, _) = call { request.idempotencyKey = IdempotencyKey(id) }
            return [Model.Answer(cluster.answer(to: request, at: node), hasState: change != .erase)]
        case .usage(let rule, let key):
            var query = KeyQuery()
            (query.prefix, query.usage) = (Array(key.utf8), .current)
            return [Model.Answer(cluster.answer(to: KeyRequest(rule: rule, listing: query), at: node))]
        case .pastUsage(let rule, let key, let per, let seconds):
            return [pastUsage(of: key, rule: rule, per: per, since: now - seconds, at: node)]
        case .notices(let rule): return [notices(of: rule, at: node)]
        default:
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
        if cluster.clients.isEmpty { cluster.addClient(passesCalls: true) }
        cluster.checkConnection(ofClient: 0)
        let client: SimulatedClient = cluster.clients[0]
        _ = cluster.run(atMost: 5 * ModelRun.second) { cluster in
            guard let node = client.node.flatMap({ cluster.nodes[$0].process }) else { return false }
            return client.process!.runtime.currentNode?.incarnation == node.incarnation
                && client.process!.directory?.rules.map(\.version) == node.directory?.rules.map(\.version)
        }
        return client.process!.directory!
    }

    private func change(_ changes: [RuleChange], at node: Int) -> Model.Answer {
        switch cluster.completion(at: node, of: { runtime, _ in runtime.change(rules: changes) }) {
        case .applied: Model.Answer(.ok)
        case .refused: Model.Answer(.invalid)
        case .notProposed, .unknown: Model.Answer(.unavailable)
        }
    }

    /// A call that its front end answers with an error.
    struct Rejection: Error {
        var status: Model.Answer.Status
    }

    /// What a front end makes of the runtime's answer.
    func answer(_ decided: Call.Answer, to call: Model.Call, in directory: RuleDirectory) -> Model.Answer {
        let isCharge: Bool = if case .charge = call.plain { true } else { false }
        var answer = Model.Answer(decided.decision, decided.joint, isOfCharge: isCharge)
        // Redis' commands name no limit.
        if call.permits.isEmpty { answer.refusedBy = nil }
        guard !answer.isReplayed, answer.status != .unavailable else { return answer }
        do throws(Rejection) { _ = try request(for: call.plain, in: directory) } catch {
            return Model.Answer(error.status)
        }
        return answer
    }

    func request(for call: Model.Call, in directory: RuleDirectory, isForRepeats: Bool = false) throws(Rejection)
        -> Call
    {
        func permit(_ asked: Model.Permit, _ priority: Priority) throws(Rejection) -> JointCall.Permit {
            try self.permit(asked, priority, isForRepeats: isForRepeats, in: directory)
        }
        switch call {
        case .acquire(let asked, let isCritical):
            let permits = try asked.map { one throws(Rejection) in
                try permit(one, isCritical ? .critical : .normal)
            }
            guard permits.count > 1 else {
                return Call(taking: permits[0].cost, from: permits[0].bucket, key: permits[0].key)
            }
            return Call(taking: permits)
        case .reserve(let id, let asked, let life):
            let permits = try asked.map { one throws(Rejection) in try permit(one, .normal) }
            return Call(reserving: permits, id: UInt64(id), life: Int64(life * 1e9))
        case .commit(let id, let actual):
            return Call(
                ending: UInt64(id), actual: actual.count == 1 ? .all(Int64(actual[0])) : .each(actual.map(Int64.init)))
        case .charge(let asked):
            let permits = try asked.map { one throws(Rejection) in
                let look = try permit(Model.Permit(one.rule, one.key, cost: 0, plan: one.plan), .critical)
                guard !look.bucket.rejects(charge: Int64(one.cost)) else { throw Rejection(status: .refused) }
                return JointCall.Permit(bucket: look.bucket, key: look.key, cost: Int64(one.cost))
            }
            guard permits.count == 1 else { return Call(charging: permits) }
            return Call(charging: permits[0].cost, to: permits[0].bucket, key: permits[0].key)
        case .throttle(let name, let rate, let cost):
            let key: [UInt8] = Array(name.utf8)
            let limit = try! Limit(
                tokens: Int64(rate.tokens), per: Int64(rate.seconds) * ModelRun.second, burst: Int64(rate.burst))
            return Call(taking: Int64(cost), from: directory.bucket(limit: limit, key: key.span.bytes), key: key)
        case .count(let name, let tokens, let seconds, let cost):
            let key: [UInt8] = Array(name.utf8)
            let window = try! CallerWindow(
                tokens: Int64(tokens), end: .after(Int64(seconds * 1e9)), options: .isBounded)
            return Call(taking: Int64(cost), from: directory.bucket(window: window, key: key.span.bytes), key: key)
        case .once(let id, let call):
            do { return try request(for: call, in: directory).idempotent(by: IdempotencyKey(id)) } catch {
                guard let recalling = try? request(for: call, in: directory, isForRepeats: true) else { throw error }
                return recalling.idempotent(by: IdempotencyKey(id))
            }
        case .put, .delete, .key, .usage, .pastUsage, .notices: preconditionFailure("\(call) asks for no tokens")
        }
    }

    private func permit(_ asked: Model.Permit, _ priority: Priority, isForRepeats: Bool, in directory: RuleDirectory)
        throws(Rejection)
        -> JointCall.Permit
    {
        let (rule, key) = (Array(asked.rule.utf8), Array(asked.key.utf8))
        guard let own = directory.bucket(rule: rule.span.bytes, key: key.span.bytes)?.with(priority),
            var bucket = asked.plan == nil
                ? own : directory.bucket(own, plan: asked.plan!) ?? (isForRepeats ? own : nil)
        else { throw Rejection(status: .invalid) }
        bucket.isForRepeats = isForRepeats
        guard !bucket.rejects(Int64(max(0, asked.cost))) else { throw Rejection(status: .neverPasses) }
        return JointCall.Permit(bucket: bucket, key: key, cost: Int64(asked.cost))
    }
}
