import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceSimulator

/// A caller that needs no details, as over RESP, takes shorter ways. It must get the same numbers.
struct BriefCallTests {
    private static let plans: [Plan] = [
        try! Plan(name: "pro", limit: Limit(tokens: 60, per: day, burst: 60)),
        try! Plan(name: "open", isUnlimited: true),
    ]

    private func take(_ cost: Int64, plan: String?, isBrief: Bool, at node: Int, in script: Script) -> Decision {
        var bucket = script.cluster.bucket(node, rule: "r", key: "k", plan: plan)!
        (bucket.isBrief, bucket.listsLimits) = (isBrief, !isBrief)
        return script.decide(Call(taking: cost, from: bucket, key: Array("k".utf8)), at: node)
    }

    private func change(_ action: KeyRequest.Action, in script: Script) {
        _ = script.cluster.answer(to: KeyRequest(rule: "r", key: Array("k".utf8), action: action), at: 0)
        script.cluster.run(for: second)
    }

    @Test(arguments: [false, true], 1...3 as ClosedRange<UInt64>)
    func theNumbersAreThoseOfADetailedAnswer(hasQuota: Bool, seed: UInt64) throws {
        let quotas = hasQuota ? [try Quota(tokens: 150, per: .duration(day))] : []
        let rule = try rule("r", 20, per: day).with(quotas: quotas, plans: Self.plans)
        let (brief, detailed) = (Script(seed: seed, [rule]), Script(seed: seed, [rule]))
        var (random, outcomes) = (SplitMix64(seed: seed), Set<Decision.Outcome>())
        for step in 0..<200 {
            if step % 20 == 19 {
                let actions: [KeyRequest.Action] = [.plan("pro"), .plan(nil), .block(2 * second), .reset]
                for script in [brief, detailed] { change(actions[(step / 20 + Int(seed)) % 4], in: script) }
            }
            let (cost, node) = (random.pick([1, 2, 7, 30] as [Int64]), random.pick([0, 1, 2]))
            let plan: String? = random.pick([nil, nil, "pro", "pro", "open"])
            let (short, long) = (
                take(cost, plan: plan, isBrief: true, at: node, in: brief),
                take(cost, plan: plan, isBrief: false, at: node, in: detailed)
            )
            #expect((short.outcome, short.limit, short.remaining) == (long.outcome, long.limit, long.remaining))
            #expect(
                abs(short.retryAfter - long.retryAfter) < second && abs(short.resetAfter - long.resetAfter) < second)
            outcomes.insert(short.outcome)
            for script in [brief, detailed] { script.cluster.run(for: 100 * millisecond) }
        }
        #expect(outcomes == [.allowed, .limited])
    }

    @Test func aQuietKeyAsksOnlyItsPlansBucket() throws {
        let script = Script([try rule("r", 20, per: day).with(plans: Self.plans)])
        change(.plan("pro"), in: script)
        let decision = take(5, plan: nil, isBrief: true, at: 0, in: script)
        #expect(decision.isAllowed && decision.remaining == 55 && decision.account == nil)
        #expect(take(5, plan: nil, isBrief: false, at: 0, in: script).account?.plan == "pro")
    }

    @Test(arguments: [false, true], [CountedBy.owners, .log])
    func aRefusalShowsTheRateOfTheKeysPlan(isBrief: Bool, home: CountedBy) throws {
        let script = Script([try rule("r", 20, per: day).with(plans: Self.plans).counted(by: home)])
        #expect(take(3, plan: nil, isBrief: isBrief, at: 0, in: script).isAllowed)
        let tooLarge = take(21, plan: nil, isBrief: isBrief, at: 0, in: script)
        #expect(
            tooLarge.outcome == .limited && (tooLarge.limit, tooLarge.remaining, tooLarge.retryAfter) == (20, 17, -1))
        #expect(tooLarge.resetAfter > 3 * day / 20 - 10 * second)

        // The key becomes busy while it is blocked.
        change(.block(600 * second), in: script)
        let blocked = (0..<40).map { _ in take(1, plan: nil, isBrief: isBrief, at: 0, in: script) }
        #expect(blocked.map(\.limit) == Array(repeating: 20, count: 40))
        #expect(blocked.allSatisfy { $0.outcome == .limited && $0.remaining == 0 })
    }

    @Test func aCostAboveThePlansBurstIsRefusedWithoutItsOwner() throws {
        let script = Script([try rule("r", 20, per: day).with(plans: Self.plans)])
        let (owner, other) = (script.owner, script.other)
        script.cluster.crash(owner, parts: 0)
        let decision = take(21, plan: nil, isBrief: true, at: other, in: script)
        #expect(decision.outcome == .limited && decision.retryAfter == -1)
    }

    @Test func aBusyKeyStillGetsAllowances() throws {
        let fast = try Plan(name: "pro", limit: Limit(tokens: 100_000, per: second, burst: 100_000))
        let script = Script([try rule("r", 20, per: day).with(plans: [fast])])
        for _ in 0..<500 {
            #expect(take(1, plan: "pro", isBrief: true, at: 0, in: script).isAllowed)
            script.cluster.run(for: millisecond)
        }
        #expect(script.cluster.nodes[0].process!.runtime.holderCounters.requests < 250)
    }
}
