import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHTTPFrontend
import MillraceLimiterCore
import MillraceNodeRuntime

/// Takes changes of rules to the log, wherever they have come from, and refuses those that would lose data or
/// delete a rule that is in use.
struct RuleChanger {
    let driver: NodeDriver

    /// A survey is repeated if a key or another change of rules has come in between.
    private static let maximumSurveys: Int = 4
    private static let logIsAway = ControlError(
        .unavailable, "the cluster's log cannot be read: a majority of the nodes must be up")
    private static let isStopping = ControlError(.unavailable, "this node is stopping: ask another one")

    /// Makes all changes or none, and returns the index of their entry. With `force`, they may lose data, and
    /// delete rules that are in use.
    func change(_ changes: [RuleChange], by author: String, force: Bool) async throws(ControlError) -> UInt64 {
        if force { return try index(of: await driver.change(changes, by: author, when: .always)) }
        if case let inUse = try await rulesInUse(deletedBy: changes), !inUse.isEmpty {
            // Whoever forces the change accepts all losses, and so has to see them all.
            throw ControlError(losing: inUse + (try await survey(of: changes).losses))
        }
        return try await changeKeepingData(changes, by: author)
    }

    /// What keeps these changes from being made without force. Throws if the cluster would refuse them anyway.
    func losses(of changes: [RuleChange]) async throws(ControlError) -> [RuleLoss] {
        let ofKeys: [RuleLoss] = try await survey(of: changes).losses
        return try await rulesInUse(deletedBy: changes) + ofKeys
    }

    /// Makes all changes or none, unless they would lose data. They may delete rules that are in use.
    func changeKeepingData(_ changes: [RuleChange], by author: String) async throws(ControlError) -> UInt64 {
        if try await onReplica({ (try? $0.survey(of: changes))?.seeksRenamings == true }) {
            _ = try await proveHarmless(changes)
        }
        var result: Completion.Result = await driver.change(changes, by: author, when: .ifHarmless(surveyed: 0))
        for _ in 0..<RuleChanger.maximumSurveys where result == .refused(RuleCondition.needsSurvey) {
            result = await driver.change(
                changes, by: author, when: .ifHarmless(surveyed: try await proveHarmless(changes)))
        }
        guard result != .refused(RuleCondition.needsSurvey) else {
            throw ControlError(.unavailable, "the rules or their keys kept changing while they were checked: try again")
        }
        return try index(of: result)
    }

    /// The rules that the changes would delete, although they have had calls lately.
    private func rulesInUse(deletedBy changes: [RuleChange]) async throws(ControlError) -> [RuleLoss] {
        guard changes.contains(where: \.mayDeleteRules) else { return [] }
        // A replica that lags might not know a rule yet.
        guard case .applied = await driver.read() else { throw RuleChanger.logIsAway }
        // A trial only counts the calls of another rule.
        let deleted: [String] = try await onReplica { $0.rulesDeleted(by: changes) }.filter { $0.tries == nil }
            .map(\.name)
        guard !deleted.isEmpty else { return [] }
        guard let used: Set<String> = await driver.rulesInUse(of: deleted) else { throw RuleChanger.isStopping }
        return deleted.filter(used.contains).map { RuleLoss(rule: $0, kind: .calls) }
    }

    /// Looks at all keys that the changes could take something from. Throws if the cluster would refuse them anyway.
    func survey(of changes: [RuleChange]) async throws(ControlError) -> LossSurvey {
        // The age of a window counts, and the clock of an idle cluster stands still.
        guard case .applied = await driver.readClock() else { throw RuleChanger.logIsAway }
        let begun: Result<LossSurvey, RuleRefusal> = try await onReplica { runtime in
            do throws(RuleRefusal) { return .success(try runtime.survey(of: changes)) } catch { return .failure(error) }
        }
        var survey: LossSurvey = try begun.mapError { ControlError(.refused, $0.reason) }.get()
        while !survey.isDone { survey = try await onReplica { [survey] in $0.advanced(survey) } }
        return survey
    }

    /// Throws unless a survey finds nothing. Returns the entry after which it began.
    private func proveHarmless(_ changes: [RuleChange]) async throws(ControlError) -> LogIndex {
        let survey: LossSurvey = try await survey(of: changes)
        guard survey.losses.isEmpty else { throw ControlError(losing: survey.losses) }
        return survey.start
    }

    private func onReplica<Value: Sendable>(
        _ body: @escaping @Sendable (borrowing NodeRuntime<SharedAllowances>) -> Value
    ) async throws(ControlError) -> Value {
        guard !Task.isCancelled, let value: Value = try? await driver.withRuntime({ runtime, _ in body(runtime) })
        else { throw RuleChanger.isStopping }
        return value
    }

    private func index(of result: Completion.Result) throws(ControlError) -> UInt64 {
        switch result {
        case .applied(let index): return index
        case .refused(let why): throw ControlError(.refused, why)
        case .notProposed(let why): throw ControlError(.unavailable, why)
        case .unknown:
            throw ControlError(
                .timeout,
                "the change was not committed in time and may still come into force: look at the rules before trying again"
            )
        }
    }
}

extension RuleChange {
    fileprivate var mayDeleteRules: Bool {
        switch self {
        case .delete, .rollBack, .putDomain, .deleteDomain: true
        case .put, .renewZones, .attributeMove: false
        }
    }
}
