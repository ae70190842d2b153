import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSimulator

/// Runs with quotas keep both promises, and the invariants for quotas notice what they should.
@Suite struct QuotaRunTests {
    private static let second: Int64 = Tariff.second

    @Test(.long, arguments: [Profile.split, .calm, .disk, .clients, .clock])
    func quotasKeepBothPromises(profile: Profile) throws {
        var schedule = profile.schedule(seed: 1, nodes: 3, seconds: 3, workload: .quiet)
        schedule.conditions.tinyBatches = false
        schedule.conditions.clients = min(2, schedule.conditions.clients)
        schedule.addQuotas()
        let result = try Run.run(schedule)
        #expect(result.isFine, "\(result.violations)")
        #expect(result.marks[.quotaAllowance] > 0 && result.marks[.keyChanged] > 0 && result.marks[.quotasAudited] == 1)
    }

    /// What the invariants for quotas say about a key whose callers have heard of these admissions, each at once.
    private func violations(
        _ admissions: [(at: Int64, cost: Int64, end: Int64)], after action: KeyRequest.Action? = nil
    ) -> [String] {
        let cluster = SimulatedCluster(seed: 1)
        let key = cluster.newKey(.daily)
        for (at, cost, end) in admissions {
            let request = QuotaLedger.Request(cost: cost, plan: nil, caller: 0, asked: at)
            var standing = LimitStanding(kind: .quota, limit: 100, used: 0, resetAfter: 0, window: Tariff.day)
            standing.endsAt = end
            request.decision = Decision.admitted(limit: 100)
            request.decision?.account = AccountDetails(limits: [standing])
            (request.heard, request.wall) = (at, (at, at))
            key.requests.append(request)
        }
        key.change = action.map { QuotaLedger.Change($0, asked: 10) }
        key.change?.confirmed = 20
        cluster.invariants = [QuotaCounts(), QuotaWindows(rho: 0, lag: QuotaRunTests.second), KeyChanges()]
        return cluster.verdict().map(\.invariant)
    }

    @Test func oneTokenTooManyIsNoticed() {
        let day = Tariff.day
        #expect(violations([(0, 99, day), (5, 1, day), (day, 100, 2 * day)]) == [])
        #expect(violations([(0, 99, day), (5, 2, day)]) == ["QuotaCounts"])
    }

    @Test func windowsAtWrongTimesAreNoticed() {
        let (day, second) = (Tariff.day, QuotaRunTests.second)
        #expect(violations([(0, 100, day), (second, 100, day + second)]) == ["QuotaWindows"], "it opens twice")
        #expect(violations([(day, 1, 2 * day), (day + 1, 1, day)]) == ["QuotaWindows"], "they overlap")
        #expect(violations([(0, 1, day + second)]) == ["QuotaWindows"], "it opens early")
        #expect(violations([(day + 2 * second, 1, day)]) == ["QuotaWindows"], "it stays open")
    }

    @Test func changesThatActLateOrTwiceAreNoticed() {
        let (day, second) = (Tariff.day, QuotaRunTests.second)
        #expect(violations([(second, 1, day)], after: .block(day)) == [])
        #expect(violations([(2 * second, 1, day)], after: .block(day)) == ["KeyChanges"])
        #expect(violations([(0, 100, day), (2 * second, 100, day)], after: .reset) == [])
        #expect(violations([(0, 1, day), (2 * second, 101, day)], after: .reset) == ["KeyChanges"])
    }
}
