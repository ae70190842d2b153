import MillraceLimiterCore
import MillraceLimiterModel
import MillraceNodeRuntime
import MillraceOwners
import Raft
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

let (hour, day) = (3_600.0, 86_400.0)
/// 20 February 2027 and 29 December 2026, at 12:00:10 UTC.
let (february20, december29): (Int64, Int64) = (1_803_124_810, 1_798_545_610)

func monthly(_ tokens: Int, startDay: Int = 1) -> [Model.Quota] {
    [Model.Quota(tokens, per: .calendar(.month, startDay: startDay))]
}
func quota(_ tokens: Int, in seconds: Double) -> [Model.Quota] { [Model.Quota(tokens, per: .duration(seconds))] }
func daily(_ tokens: Int) -> Model.Rate { Model.Rate(tokens, per: 86_400) }

/// Where a rule with only rates is counted.
enum Home: CaseIterable { case owners, log }

extension Model.Rule {
    func counted(by home: Home) -> Model.Rule {
        var rule = self
        if home == .log { rule.otherFields.append("countedBy: log") }
        return rule
    }
}

/// Calls about the key `k` of the rule `r`.
extension ModelRun {
    /// The rules lend their tokens, since a loan only makes a call harder to judge.
    convenience init(_ rules: Model.Rule..., start: Int64 = february20) {
        self.init(seed: 1, start: start)
        for rule in rules { call(.put(rule.lending)) }
    }

    @discardableResult
    func call(_ call: Model.Call, at node: Int = 0) -> Model.Answer { perform(.call(call, node: node))[0] }

    @discardableResult
    func take(_ cost: Int, plan: String? = nil, at node: Int = 0) -> Model.Answer {
        call(.acquire([Model.Permit("r", "k", cost: cost, plan: plan)]), at: node)
    }

    @discardableResult
    func reserve(_ cost: Int, as id: Int) -> Model.Answer.Status {
        call(.reserve(id: id, Model.Permit("r", "k", cost: cost))).status
    }

    @discardableResult
    func change(_ change: Model.Change, plan: String? = nil, at node: Int = 0) -> Model.Answer {
        call(.key(rule: "r", key: "k", plan: plan, change), at: node)
    }

    /// Begins a call at a follower, and returns that when the leader's log has the call's first entry. The `earlier`
    /// call lets the follower read the accounts without the log.
    func beginUntilLogged(_ call: Model.Call, after earlier: Model.Call) throws -> Int {
        let leader = try #require(cluster.leader)
        let node = (leader + 1) % 3
        _ = answers(to: earlier, at: node)
        cluster.run(for: 30_000_000)
        let last = cluster.view(leader).raft.lastIndex
        cluster.begin([try request(for: call, in: cluster.nodes[node].process!.directory!)], from: 0, at: node)
        for _ in 0..<500 where cluster.view(leader).raft.lastIndex == last { cluster.run(for: 20_000) }
        return node
    }

    func look(plan: String? = nil) -> Model.State? { change(.look, plan: plan).state }
}

/// Calls at the same time, without the judge.
extension ModelRun {
    func owner() throws -> Int {
        try #require(cluster.bucket(0, rule: "r", key: "k").flatMap { cluster.owner(of: $0.range) })
    }

    func begin(_ call: Model.Call, as number: Int, at node: Int) throws {
        cluster.begin([try request(for: call, in: cluster.nodes[node].process!.directory!)], from: number, at: node)
    }

    func decisions(_ count: Int) -> [Decision] {
        _ = cluster.run(atMost: 2_000_000_000) { $0.scriptAnswers!.decided.count == count }
        return (0..<count).compactMap { cluster.scriptAnswers!.decided.removeValue(forKey: $0)?.decision }
    }
}
