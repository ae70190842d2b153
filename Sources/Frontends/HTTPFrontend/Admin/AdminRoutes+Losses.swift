import HTTPTypes
import HummingbirdCore
import MillraceAdminAPI
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// The answers about changes of rules that would lose data.
extension AdminRoutes {
    /// Answers `POST /v1/dry-run`. It has a path of its own, since a node that does not know a parameter of
    /// `PUT /v1/rules` would apply the rules.
    func dryRun(_ head: HTTPRequest, _ query: [(name: String, value: String)], _ body: ByteBuffer, for caller: Caller)
        async throws(Problem) -> Response
    {
        let pruned: String? = try AdminRoutes.prunedPrefix(query)
        if let pruned { try caller.needToSee(rule: pruned) }
        let set: RuleSet = try await ruleSet(head, body, of: caller)
        for name in set.domains.map(\.ruleNamePrefix) + set.rules.map(\.name) + set.rules.compactMap(\.tries) {
            try caller.needToSee(rule: name)
        }
        let leftovers: Leftovers? = try await leftovers(of: set, prefix: pruned)
        let losses: [RuleLoss]
        do { losses = try await control.losses(applying: set.parts, deleting: leftovers ?? Leftovers()) } catch {
            throw AdminRoutes.problem(error)
        }
        let entries: [LossList.Entry] = losses.map { LossList.Entry($0, for: caller) }
        return AdminRoutes.ok(encoding: LossList(losses: entries, deleted: leftovers.map(DeletedNames.init)))
    }

    /// Whether a request says that its change may lose data.
    static func isForced(_ query: [(name: String, value: String)]) throws(Problem) -> Bool {
        let text: String = query.last { $0.name == "force" }?.value ?? "false"
        guard let isForced = Bool(text) else {
            throw .malformed("the parameter 'force' is '\(text.prefix(60))'", remedy: "use true or false")
        }
        return isForced
    }

    /// The answer to a change of rules that has failed.
    static func problem(_ error: ControlError, for caller: Caller) -> Problem {
        guard !error.losses.isEmpty else { return problem(error) }
        let entries: [LossList.Entry] = error.losses.map { LossList.Entry($0, for: caller) }
        let members: [(name: String, json: String)] = [("losses", String(buffer: AdminJSON.encode(entries)))]
        guard error.losses.contains(where: { $0.kind != .calls }) else {
            return Problem(
                status: .conflict, name: "rule-in-use", title: "The rule is in use",
                detail: ControlError.list(entries.map(\.text)),
                remedy: "nothing was changed: stop the calls first, since they would get errors. If the rule may go, "
                    + "send it again with '?force=true'", members: members)
        }
        let advice: String =
            error.losses.contains { loss in
                switch loss.kind {
                case .usage, .olderUsage: true
                default: false
                }
            }
            ? ". If a rule bills nobody, give it 'keepWindows: 0': then its usage holds up no later change" : ""
        return Problem(
            status: .conflict, name: "would-lose-data", title: "The change would lose data",
            detail: ControlError.list(entries.map(\.text)),
            remedy: "nothing was changed: keep what the keys need, or change those keys first. If it may go, export "
                + "the usage, and send it again with '?force=true'" + advice,
            members: members)
    }
}

extension LossList.Entry {
    fileprivate init(_ loss: RuleLoss, for caller: Caller) {
        let keys: [String] = caller.seesKeyChanges(ofRule: loss.rule) ? loss.examples.map(KeyText.text) : []
        let named: [String] = keys.map { "'\($0.prefix(80))'" } + (loss.keys > keys.count ? ["…"] : [])
        let kind: String =
            switch loss.kind {
            case .usage: "usage"
            case .olderUsage: "olderUsage"
            case .plan: "plan"
            case .nextPlan: "nextPlan"
            case .namedPlan: "namedPlan"
            case .ownQuota: "ownQuota"
            case .terms: "terms"
            case .credits: "credits"
            case .journal: "journal"
            case .names: "names"
            case .scheme: "scheme"
            case .calls: "calls"
            }
        self.init(
            rule: loss.rule, kind: kind, keys: loss.keys, examples: keys,
            text: loss.text + (keys.isEmpty ? "" : " (\(named.joined(separator: ", ")))"))
    }
}
