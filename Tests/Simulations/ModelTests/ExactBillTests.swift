import MillraceBasics
import MillraceLimiterCore
import MillraceLimiterModel
import MillraceModelRuns
import MillraceNodeRuntime
import TestSupport
import Testing

@testable import MillraceSimulator

/// Callers repeat their calls until they succeed, through kills, pauses, cuts and the end of February 2027.
struct ExactBillTests {
    private struct Job {
        let number: Int
        var reservation: UInt64?
        var isDone = false
        var dueAt: Int64 = 0

        var rule: String { number % 2 == 0 ? "plain" : "paced" }
        var key: String { "k\(number % 5)" }
        var cost: Int64 { Int64(1 + number % 7) }
        var reserves: Bool { number % 3 == 0 }

        func call(attempt: Int, in directory: RuleDirectory) -> Call {
            if let reservation {
                return Call(ending: reservation, actual: cost).idempotent(by: IdempotencyKey("end \(number)"))
            }
            let (name, key) = (Array(rule.utf8), Array(key.utf8))
            let bucket = directory.bucket(rule: name.span.bytes, key: key.span.bytes)!
            let call =
                reserves
                ? Call(
                    reserving: [.init(bucket: bucket, key: key, cost: cost + 3)], id: UInt64(attempt + 1),
                    life: 600_000_000_000)
                : number % 3 == 1
                    ? Call(charging: cost, to: bucket, key: key) : Call(taking: cost, from: bucket, key: key)
            return call.idempotent(by: IdempotencyKey("\(number)"))
        }
    }

    @Test(.slow, arguments: Tier.sample(1...200 as ClosedRange<UInt64>))
    func theExportEqualsTheSuccesses(seed: UInt64) {
        let run = ModelRun(seed: seed, start: 1_803_859_200 - 14)
        let cluster = run.cluster
        run.call(.put(Model.Rule("plain", quotas: monthly(20))))
        run.call(.put(Model.Rule("paced", rate: .init(100, per: 1), quotas: monthly(9_999))))
        for key in 0..<5 { run.call(.key(rule: "plain", key: "k\(key)", .credit(9_999))) }
        var (random, jobs, attempts, replays) = (SplitMix64(seed: seed), [Job](), [Int](), 0)
        for step in 0..<2_000 where step < 600 || jobs.contains(where: { !$0.isDone }) {
            if step < 600, step % 2 == 0 { jobs.append(Job(number: jobs.count)) }
            for i in jobs.indices where !jobs[i].isDone && jobs[i].dueAt <= cluster.time {
                let node = Int(random.next(below: 3))
                guard let directory = cluster.nodes[node].process?.directory else { continue }
                cluster.begin([jobs[i].call(attempt: attempts.count, in: directory)], from: attempts.count, at: node)
                attempts.append(i)
                // Some give up before their node does.
                jobs[i].dueAt = cluster.time + Int64(random.next(below: 1_500_000_000))
            }
            cluster.run(for: Int64(random.next(below: 6_000_000)))
            if step < 600, step % 100 == 10 {
                strike(cluster, kind: (step / 100 + Int(seed)) % 4, at: Int(random.next(below: 3)))
            }
            if step % 100 == 75 {
                cluster.heal()
                for node in 0..<3 where !cluster.living.contains(node) { cluster.start(node) }
            }
            cluster.run(for: 17_000_000)
            for (attempt, answer) in cluster.scriptAnswers!.decided.sorted(by: { $0.key < $1.key })
            where answer.decision.isAllowed {
                let i = attempts[attempt]
                if answer.decision.isReplayed { replays += 1 }
                if jobs[i].reserves, answer.joint?.end == nil {
                    let id = answer.joint?.reservation ?? UInt64(attempt + 1)
                    #expect(jobs[i].reservation ?? id == id)
                    (jobs[i].reservation, jobs[i].dueAt) = (id, 0)
                } else {
                    #expect(answer.joint?.end ?? .returned(3) == .returned(3))
                    jobs[i].isDone = true
                }
            }
            cluster.scriptAnswers!.decided = [:]
        }
        cluster.run(for: 2_000_000_000)
        #expect(replays > 0 && jobs.allSatisfy(\.isDone) && cluster.failures == [])
        for rule in ["plain", "paced"] {
            let entries = [.previous, .current].flatMap { export($0, of: rule, cluster) }
            #expect(entries.count == 10)
            for (key, own) in Dictionary(grouping: entries, by: { String(decoding: $0.key, as: UTF8.self) }) {
                let lines = own.flatMap(\.usage)
                #expect(
                    lines.map(\.used).reduce(0, +)
                        == jobs.filter { $0.rule == rule && $0.key == key }.map(\.cost).reduce(0, +))
                #expect(lines.map(\.fromCredits).reduce(own[0].state.terms.credits, +) == (rule == "plain" ? 9_999 : 0))
            }
        }
    }

    private func strike(_ cluster: SimulatedCluster, kind: Int, at node: Int) {
        switch kind {
        case 0: cluster.crash(node, parts: 3)
        case 1: cluster.pause(node, for: 1_300_000_000)
        case 2: cluster.network.partition([[node], (0..<3).filter { $0 != node }])
        default: for node in 0..<3 { cluster.crash(node, parts: 3) }
        }
    }

    private func export(_ window: KeyQuery.Window, of rule: String, _ cluster: SimulatedCluster) -> [KeyPage.Entry] {
        var query = KeyQuery()
        query.usage = window
        guard case .listed(let page) = cluster.answer(to: KeyRequest(rule: rule, listing: query), at: 1) else {
            return []
        }
        return page.keys
    }

    /// Counted one by one, the calls would fill the second quota before the first one refuses them.
    @Test func aClientsPermitsCountTogether() {
        var (r, s) = (Model.Rule("r", quotas: quota(20, in: hour)), Model.Rule("s", quotas: monthly(10)))
        (r.quotas[0].countsRefused, s.quotas[0].countsRefused) = (true, true)
        let run = ModelRun(r, s)
        let call = Model.Call.acquire([Model.Permit("r", "k", cost: 8), Model.Permit("s", "k")])
        let answers = run.perform(.call(call, node: ScriptStep.client, times: 30))
        #expect(answers.count { $0.status == .ok } == 2 && answers.allSatisfy { $0.retryAfter <= hour })
        #expect(run.call(.key(rule: "s", key: "k", .look)).state?.quotas[0].used == 2 && run.disagreement == nil)
    }
}
