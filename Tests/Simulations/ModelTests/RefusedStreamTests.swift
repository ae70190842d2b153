import MillraceLimiterCore
import MillraceLimiterModel
import TestSupport
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// A stream of calls that each ask for a token of a site, and are refused because their users have none.
struct RefusedStreamTests {
    private static let users = 90

    /// The rule `r` limits the sites, and `s` the users.
    private func cluster(tokens: Int, blockFor: Double? = nil) throws -> ModelRun {
        let run = ModelRun(Model.Rule("r", rate: daily(tokens), blockFor: blockFor), Model.Rule("s", rate: daily(1)))
        for user in 0..<Self.users { try run.begin(.acquire([Model.Permit("s", "user \(user)")]), as: user, at: 0) }
        try #require(run.decisions(Self.users).filter { $0.isAllowed }.count == Self.users)
        return run
    }

    /// Makes a call in the midst of the stream for a site, and returns its decision.
    private func decide(_ call: Model.Call, site: Int, after earlier: Int = 30, in run: ModelRun) throws -> Decision {
        // The nodes forget which users they have refused.
        run.cluster.run(for: 2_000_000_000)
        for user in 0..<Self.users {
            let permits = [Model.Permit("r", "\(site)"), Model.Permit("s", "user \(user)")]
            try run.begin(.acquire(permits), as: user, at: user % 3)
            if user == earlier { try run.begin(call, as: Self.users, at: site % 3) }
            run.cluster.run(for: 500_000)
        }
        let decisions = run.decisions(Self.users + 1)
        try #require(decisions.count == Self.users + 1)
        #expect(decisions.dropLast().filter { $0.outcome != .limited }.isEmpty, "site \(site)")
        return decisions[Self.users]
    }

    @Test(.slow, arguments: [["r"], ["r", "s"]], [nil, "a"])
    func aCallerWithinItsLimitsGetsTheLastToken(rules: [String], id: String?) throws {
        let run = try cluster(tokens: 1)
        for site in 0..<3 {
            let call = Model.Call.acquire(rules.map { Model.Permit($0, "\(site)") })
            let decision = try decide(id.map { .once(id: $0, call) } ?? call, site: site, in: run)
            #expect(decision.isAllowed, "site \(site): \(decision.retryAfter)")
        }
    }

    /// A larger bucket has a part that is closed to nodes over their share, while others lack tokens.
    @Test(.slow, arguments: [["r"], ["r", "s"]])
    func theLastTokenIsNotKeptForNodesWhoseCallsAreRefused(rules: [String]) throws {
        let run = try cluster(tokens: 20)
        for site in 0..<3 {
            _ = run.answers(to: .acquire([Model.Permit("r", "\(site)", cost: 19)]), at: 0)
            let call = Model.Call.acquire(rules.map { Model.Permit($0, "\(site)") })
            let decision = try decide(call, site: site, after: 60, in: run)
            #expect(decision.isAllowed, "site \(site): \(decision.retryAfter)")
        }
    }

    @Test(.slow, arguments: [["r"], ["r", "s"]], [nil, hour])
    func aCallerOfAllTokensGetsNeitherALongWaitNorABlock(rules: [String], blockFor: Double?) throws {
        let run = try cluster(tokens: 200, blockFor: blockFor)
        // Then some calls of the stream are always under way.
        for node in run.cluster.nodes { node.stall = 3_000_000 }
        for site in 0..<3 {
            let call = Model.Call.acquire(rules.map { Model.Permit($0, "\(site)", cost: $0 == "r" ? 200 : 1) })
            let decision = try decide(call, site: site, in: run)
            #expect(decision.retryAfter < 2_000_000_000, "site \(site)")
            guard !decision.isAllowed else { continue }
            run.cluster.run(for: 2_000_000_000)
            #expect(run.answers(to: call, at: 0)[0].status == .ok, "site \(site)")
        }
    }
}
