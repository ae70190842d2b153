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
            var request = KeyRequest(rule: rule, key: Array(key.utf8), action: KeyRequest.Action(change), plan: plan)
            if case .once(let id, _) = call { request.idempotencyKey = IdempotencyKey(id) }
            return [Model.Answer(cluster.answer(to: request, at: node))]
        case .usage(let rule, let key):
            var query = KeyQuery()
            (query.prefix, query.usage) = (Array(key.utf8), .current)
            return [Model.Answer(cluster.answer(to: KeyRequest(rule: rule, listing: query), at: node))]
        default:
            do throws(Rejection) {
                let request: Call = try request(for: call, in: directory)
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
        let answer = Model.Answer(decided.decision, decided.joint, isOfCharge: isCharge)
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
            return Call(reserving: [try permit(asked, .normal)], id: UInt64(id), life: Int64(life * 1e9))
        case .commit(let id, let actual): return Call(ending: UInt64(id), actual: Int64(actual))
        case .charge(let asked):
            let look = try permit(Model.Permit(asked.rule, asked.key, cost: 0, plan: asked.plan), .critical)
            guard !look.bucket.rejects(charge: Int64(asked.cost)) else { throw Rejection(status: .refused) }
            return Call(charging: Int64(asked.cost), to: look.bucket, key: look.key)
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
        case .put, .delete, .key, .usage: preconditionFailure("\(call) asks for no tokens")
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
        guard !bucket.rejects(Int64(asked.cost)) else { throw Rejection(status: .neverPasses) }
        return JointCall.Permit(bucket: bucket, key: key, cost: Int64(asked.cost))
    }
}

extension KeyRequest.Action {
    fileprivate init(_ change: Model.Change) {
        switch change {
        case .look: self = .show
        case .reset: self = .reset
        case .plan(let name): self = .plan(name)
        case .block(let seconds): self = .block(seconds.map { Int64($0 * 1e9) })
        case .grant(let tokens): self = .grant(Int64(tokens))
        case .credit(let tokens): self = .credit(Int64(tokens))
        case .setCredits(let tokens): self = .setCredits(Int64(tokens))
        case .startDay(let day): self = .startDay(day)
        case .timeZone(let name): self = .timeZone(name.flatMap(TimeZoneRules.named))
        case .quota(let own):
            self = .quotas(own.map { [try! Quota(tokens: Int64($0.tokens), per: Period($0.period))] } ?? [])
        case .used(let tokens, let period): self = .used(Int64(tokens), per: period.map(Period.init))
        }
    }
}

extension Period {
    fileprivate init(_ period: Model.Period) { self = QuotaText.parse(period: period.text[...])! }
}

extension Model.Answer {
    init(_ decision: Decision, _ joint: JointAnswer?, isOfCharge: Bool) {
        switch (decision.outcome, joint?.reservation == nil ? joint?.end : nil) {
        case _ where decision.isIsolated || joint?.decisions.contains(where: \.isIsolated) == true, (.unavailable, _):
            self.init(.unavailable)
        case _ where decision.isConflict: self.init(.neverPasses)
        case (_, .notOpen?): self.init(.invalid)
        case (_, .exceeded?): self.init(.neverPasses)
        case (.allowed, _):
            self.init(.ok)
            dueIn = Double(decision.dueIn) / 1e9
            remaining = (joint?.decisions ?? [decision]).map { Int($0.remaining) }
            if let joint, case .returned(let tokens)? = joint.end {
                settled = Model.Settled(returned: Int(tokens), isAfterFinalBill: joint.isAfterFinalBill)
            }
        case (.limited, _) where isOfCharge: self.init(.refused)
        case (.limited, _) where decision.retryAfter < 0: self.init(.neverPasses)
        case (.limited, _):
            self.init(.refused, retryAfter: Double(decision.retryAfter) / 1e9)
            blocked = (joint?.decisions ?? [decision]).map { $0.account?.blockedUntil != nil }
        }
        isReplayed = decision.isReplayed
    }

    fileprivate init(_ answer: KeyAnswer) {
        switch answer {
        case .noSuchRule, .refused: self.init(.invalid)
        case .unavailable, .unknown, .done(nil): self.init(.unavailable)
        case .conflict: self.init(.neverPasses)
        case .refunded: self.init(.ok)
        case .replayed(let state):
            self.init(KeyAnswer.done(state))
            isReplayed = true
        case .listed(let page):
            self.init(.ok)
            lines = Set(page.keys.flatMap(\.usage).filter { $0.used > 0 }.map { [Int($0.used), Int($0.fromCredits)] })
        case .done(let state?):
            let quotas: [Model.State.Quota] = state.limits.filter { $0.kind == .quota }.map {
                Model.State.Quota(
                    limit: Int($0.limit), used: Int($0.used), previousUsed: Int($0.previousUsed),
                    end: $0.endsAt.map { Double($0) / 1e9 })
            }
            var shown = Model.State(
                plan: state.plan, blockedUntil: state.blockedUntil.map { Double($0) / 1e9 },
                rateRemaining: state.limits.first { $0.kind == .rate }.map { Int($0.remaining) }, quotas: quotas)
            shown.credits = Int(state.terms.credits)
            self.init(.ok, state: shown)
        }
    }
}
