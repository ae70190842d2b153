import MillraceAccounts
import MillraceLimiterCore
import MillraceLimiterModel
import TestSupport
import Testing

@testable import MillraceModelRuns
@testable import MillraceSimulator

/// The log decides a call in one step, so a fault changes no answer about a quiet key.
struct OneStepTests {
    private func run(_ rules: Model.Rule...) -> ModelRun {
        let run = ModelRun(seed: 1, start: february20, rho: DriftBound.standard.partsPerBillion)
        for rule in rules { run.call(.put(rule)) }
        return run
    }

    /// One token takes a second, so the wait for the whole burst says how many are missing.
    @Test(arguments: [false, true]) func aCrashCostsAQuietKeyNoToken(killsAll: Bool) throws {
        let run = run(Model.Rule("r", rate: Model.Rate(1, per: 1, burst: 100), quotas: monthly(1_000)))
        let start = run.now
        run.take(60)
        run.perform(.crash(killsAll ? [0, 1, 2] : [try #require(run.cluster.leader)]))
        let missing = 60 - (run.now - start)
        #expect(abs(run.take(100).retryAfter - missing) < 0.05 && run.disagreement == nil)
    }

    @Test func allGuessersAreBlockedRightAfterACrash() {
        let run = run(Model.Rule("r", rate: Model.Rate(5, per: 900), blockFor: hour))
        func guess(_ key: Int) -> [Model.Answer] {
            (0..<3).flatMap { run.answers(to: .acquire([Model.Permit("r", "\(key)")]), at: $0) }
        }
        for key in 0..<24 { _ = guess(key) }
        run.perform(.crash([0, 1, 2]))
        for key in 0..<24 {
            let answers = guess(key)
            #expect(answers.map(\.status) == [.ok, .ok, .refused] && answers[2].blocked == [true], "key \(key)")
        }
    }

    @Test(arguments: [[], monthly(1_000_000)])
    func aReservationsRestComesBackRightAfterACrash(quotas: [Model.Quota]) throws {
        let run = run(Model.Rule("r", rate: Model.Rate(100, per: 1, burst: 10_000), quotas: quotas))
        #expect(run.reserve(9_000, as: 1) == .ok)
        run.perform(.crash([0, 1, 2]))
        run.perform(.hurriedCall(.commit(id: 1, actual: 100), node: 1))
        let state = try #require(run.look())
        #expect(try #require(state.rateRemaining) >= 9_900 && state.quotas.map(\.used) == quotas.map { _ in 100 })
        #expect(run.disagreement == nil)
    }

    /// The durations are simulated.
    @Test(arguments: 0..<3) func aRefusalIsAsQuickAsAnAdmission(node: Int) {
        let run = run(Model.Rule("r", rate: Model.Rate(4, per: 60), quotas: quota(6, in: hour)))
        let calls: [(status: Model.Answer.Status, duration: Int64)] = (0..<5).map { _ in
            run.cluster.run(for: ModelRun.second / 2)
            let start = run.cluster.time
            return (run.answers(to: .acquire([Model.Permit("r", "k")]), at: node)[0].status, run.cluster.time - start)
        }
        #expect(calls.map(\.status) == [.ok, .ok, .ok, .ok, .refused])
        #expect(calls[4].duration <= calls[..<4].map(\.duration).max()!)
    }

    @Test func theLosersOfARaceAreNotListed() throws {
        let run = run(
            Model.Rule("org", quotas: quota(1, in: 30 * day)), Model.Rule("user", quotas: quota(100, in: 30 * day)))
        var winners: Set<String> = []
        for org in 0..<15 {
            for user in 0..<9 {
                let permits = [Model.Permit("org", "\(org)"), Model.Permit("user", "\(org).\(user)")]
                try run.begin(.acquire(user % 2 == 0 ? permits : permits.reversed()), as: user, at: user % 3)
            }
            for (user, decision) in run.decisions(9).enumerated() where decision.isAllowed {
                winners.insert("\(org).\(user)")
            }
        }
        guard case .listed(let page) = run.cluster.answer(to: KeyRequest(rule: "user", listing: KeyQuery()), at: 0)
        else {
            Issue.record("the keys were not listed")
            return
        }
        #expect(winners.count == 15 && Set(page.keys.map { String(decoding: $0.key, as: UTF8.self) }) == winners)
    }

    @Test(.long) func aCallThatMeetsAFullQueueCountsWholeOrNotAtAll() throws {
        let run = run(Model.Rule("r", quotas: monthly(10)))
        // The calls have more permits than can wait at a node's door.
        let (last, directory) = (15_000, run.cluster.nodes[0].process!.directory!)
        func call(_ number: Int) -> Model.Call {
            .once(id: "\(number)", .acquire((0..<3).map { Model.Permit("r", "\(number).\($0)") }))
        }
        func used(_ number: Int) -> [Int?] {
            call(number).permits.map {
                run.answers(to: .key(rule: "r", key: $0.key, .look), at: 0)[0].state?.quotas[0].used
            }
        }
        let answers = run.cluster.answers(
            to: try (0...last + 2).map { try run.request(for: call($0), in: directory) }, at: 0)
        #expect(answers[0].decision.isAllowed && answers[last + 2].decision.outcome == .unavailable)
        run.cluster.run(for: 2 * ModelRun.second)
        let refused: Int = try #require(answers.firstIndex { !$0.decision.isAllowed })
        for number in refused - 2...refused + 2 {
            #expect(used(number) == Array(repeating: answers[number].decision.isAllowed ? 1 : 0, count: 3))
            #expect(run.answers(to: call(number), at: 1)[0].status == .ok && used(number) == [1, 1, 1])
        }
    }
}
