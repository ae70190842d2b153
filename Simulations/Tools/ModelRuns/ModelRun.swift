import MillraceClusterState
import MillraceLimiterCore
package import MillraceLimiterModel
import MillraceNodeRuntime
package import MillraceSimulator

/// A script on three simulated nodes, judged by the model.
package final class ModelRun {
    package let cluster: SimulatedCluster
    var judge: Histories
    let reader = JournalReader()
    /// The reservations whose callers never got an id.
    var unconfirmed: Set<Int> = []
    /// The requests that have had to wait for their turn.
    var turns: [Turn] = []
    /// The first answer that the model does not allow.
    package internal(set) var disagreement: String?
    /// The true time at the start, and how much of it was skipped since, in nanoseconds.
    private let start: Int64
    private var skipped: Int64 = 0
    private var caughtUpAt: Int64 = 0

    static let second: Int64 = 1_000_000_000

    /// `start` is in seconds since 1970; by default, the seed chooses a time in 2027. The nodes allow for a drift of
    /// `rho` parts per billion.
    package init(seed: UInt64, start: Int64? = nil, hasRaces: Bool = false, rho: Int64 = 1) {
        // A call may wait for as long as a fault lasts.
        judge = Histories(precision: hasRaces ? 1.5 : 0.1)
        self.start = (start ?? ModelRun.start(of: seed)) * ModelRun.second
        var options = SimulatedCluster.Options()
        // A month of drift would hide most of a slow rate's mistakes.
        (options.conditions.wallStart, options.conditions.wallSkew) = (self.start, 0)
        (options.conditions.drift, options.conditions.rho) = (0, rho)
        cluster = SimulatedCluster(seed: seed, options: options)
        cluster.form()
        cluster.scriptAnswers = ScriptAnswers()
        cluster.run(for: 3 * ModelRun.second / 10)
    }

    /// The true time, in seconds since 1970.
    package var now: Double { Double(start + skipped + cluster.time) / 1e9 }

    /// A second of 2027.
    static func start(of seed: UInt64) -> Int64 { 1_798_761_600 + Int64(seed &* 7_368_787 % 31_536_000) }

    private static func hasRaces(_ seed: UInt64) -> Bool { seed % 3 == 0 }

    /// Runs a script up to the first disagreement. Returns it, with the steps that lead to it.
    package static func failure(of script: [ScriptStep], seed: UInt64) -> (steps: [ScriptStep], reason: String)? {
        let run = ModelRun(seed: seed, hasRaces: hasRaces(seed))
        for (i, step) in script.enumerated() {
            run.perform(step)
            if let reason = run.disagreement ?? run.cluster.failures.first { return (Array(script[...i]), reason) }
        }
        return nil
    }

    /// Runs the script of a seed. If it fails, this returns the few lines that show it. With `isBare`, it is a
    /// ``BareRun``.
    package static func report(seed: UInt64, steps: Int, shrinks: Bool = true, isBare: Bool = false) -> String? {
        func failure(of script: [ScriptStep]) -> (steps: [ScriptStep], reason: String)? {
            isBare ? BareRun.failure(of: script, seed: seed) : ModelRun.failure(of: script, seed: seed)
        }
        var generator = ScriptGenerator(seed: seed)
        guard var found = failure(of: generator.script(steps: steps, hasRaces: hasRaces(seed))) else { return nil }
        if shrinks, case let first = kind(of: found.reason) {
            let steps = found.steps.shrunk { failure(of: $0).map { kind(of: $0.reason) } == first }
            found = failure(of: steps)!
        }
        return (["seed \(seed):"] + found.steps.map { "    \($0)" } + [found.reason]).joined(separator: "\n")
    }

    /// The words in which an answer differs from the model's, without their digits. A script must keep them while it
    /// shrinks, or it may end as a look that only comes too soon to be exact.
    static func kind(of reason: String) -> Set<String> {
        let lines: [Set<Substring>] = reason.split(separator: "\n").map { line in
            Set(line.drop { $0 != ":" }.split { $0 == " " || $0 == "," })
        }
        guard lines.count == 2, !lines[1].isEmpty else { return [] }
        return Set(lines[0].symmetricDifference(lines[1]).map { String($0.filter { !$0.isNumber && $0 != "." }) })
    }

    /// Carries out a step and judges its answers.
    @discardableResult
    package func perform(_ step: ScriptStep) -> [Model.Answer] {
        switch step {
        case .call(let call, _, _) where endsUnconfirmed(call),
            .handover(_, _, let call, _) where endsUnconfirmed(call),
            .crashAfter(let call, _, _) where endsUnconfirmed(call):
            break
        case .race(let calls, let fault) where judge.areFew: race(calls, fault)
        case .race(let calls, _): for (node, call) in calls.enumerated() { perform(.call(call, node: node)) }
        case .call(let call, let node, let times):
            let answers: [Model.Answer] = judged(call, at: node, times: times)
            cluster.run(for: times > 1 || judge.hasBusyKeys ? 2 * ModelRun.second : 3 * ModelRun.second / 100)
            wait(1)
            return answers
        case .hurriedCall(let call, let node, let times):
            return (0..<times).flatMap { _ in
                defer { cluster.run(for: (times > 1 ? 5 : 30) * ModelRun.second / 1_000) }
                return judged(call, at: node, times: 1)
            }
        case .wait(let seconds): wait(seconds)
        case .restart(let nodes):
            catchUp()
            stop(nodes)
            startWhenStopped(nodes)
        case .handover(let stopping, let milliseconds, let call, let node):
            catchUp()
            stop(stopping)
            cluster.run(for: Int64(milliseconds) * ModelRun.second / 1_000)
            if stopping.contains(node) {
                race(call, withStopOf: node)
            } else {
                if perform(.hurriedCall(call, node: node))[0].blocked.contains(true) {
                    judge.blockedLate(by: call)
                }
                cluster.run(for: 2 * ModelRun.second)
            }
            startWhenStopped(stopping)
        case .shutDown(let last): shutDown(last: last)
        case .hangUp(let node): hangUp(at: node)
        case .together(let calls, let node):
            while judge.isNearAnEnd(now) { wait(1) }
            catchUp()
            let status: Model.Answer.Status = status(ofChanges: calls, at: node)
            disagreement = disagreement ?? judge.check(together: calls, status, at: now)
            wait(1)
        case .release(let ids, let node):
            catchUp()
            cluster.act(node) { runtime, now in runtime.release(ids.map(IdempotencyKey.init(ofScript:)), now: now) }
            // A node holds them for some seconds, and a wait would skip those.
            cluster.run(for: 8 * ModelRun.second)
        case .crash(let nodes):
            catchUp()
            crash(nodes)
        case .crashAfter(let call, let node, let killed):
            catchUp()
            defer {
                judge.willCrash(after: call)
                crash(killed)
            }
            return judged(call, at: node, times: 1)
        case .wrongClocks(let days):
            catchUp()
            for sign: Int64 in [1, -1] {
                for node in 0..<3 {
                    cluster.jumpWallClock(of: node, by: sign * Int64(days) * 86_400 * ModelRun.second)
                    // So does a real node, since its monotonic clock may be the one that is wrong.
                    cluster.distrustClock(of: node)
                }
                start([], afterCrash: true)
                // A call makes the cluster read the clocks.
                _ = answers(to: .key(rule: "r", key: "other", .look), at: 0, times: 1)
                cluster.run(for: 3 * ModelRun.second)
            }
        }
        return []
    }

    /// Whether it needs a reservation whose id no caller can know.
    func endsUnconfirmed(_ call: Model.Call) -> Bool { call.reservation.map(unconfirmed.contains) ?? false }

    private func judged(_ call: Model.Call, at node: Int, times: Int) -> [Model.Answer] {
        if node == ScriptStep.client { _ = connectClient() }
        // A notice or a line may follow its cause by as long as a loan lives, or the log's clock stands still.
        switch call {
        case .notices, .journal: cluster.run(for: 2 * ModelRun.second)
        default: break
        }
        while judge.isNearAnEnd(now) { wait(1) }
        let time: Double = now
        let answers: [Model.Answer] = answers(to: call, at: node, times: times)
        disagreement =
            disagreement ?? reader.fault ?? judge.check(call, answers, from: node, at: time, lasting: now - time)
        if now - time > 0.1, answers[0].blocked.contains(true) { judge.blockedLate(by: call) }
        return answers
    }

    func wait(_ seconds: Double) {
        if seconds > 1 { cluster.deliverMessages() }
        let (end, last): (Double, Int64) = (now + seconds, skipped + cluster.time + Int64(seconds * 1e9))
        // The log stands still while time is skipped. But it tells owners of a plan's end, and bills expiries.
        let stops: [(time: Double, length: Double)] =
            judge.planEnds(ofRules: rulesAtOwners).map { ($0, 0.3) } + judge.expiries.map { ($0, 1.2) }
        for (time, length) in stops.sorted(by: <) where time > now && time + length + 0.7 < end {
            skip(Int64((time - now) * 1e9))
            cluster.run(for: Int64(length * 1e9))
        }
        skip(last - skipped - cluster.time)
        cluster.run(for: 7 * ModelRun.second / 100)
        if seconds > 1 { caughtUpAt = cluster.time + ModelRun.second }
    }

    private func skip(_ time: Int64) {
        skipped += time
        cluster.skip(time)
    }

    private var rulesAtOwners: Set<String> {
        let rules: [VersionedRule] = cluster.living.first.flatMap { cluster.nodes[$0].process!.directory?.rules } ?? []
        return Set(rules.filter { !$0.isInLog }.map(\.rule.name))
    }

    /// A leader moves the log's clock each second, but not in time that was skipped. It must do so before it stops.
    func catchUp() { if caughtUpAt > cluster.time { cluster.run(for: caughtUpAt - cluster.time) } }

    func waitUntilStopped(_ nodes: [Int]) {
        _ = cluster.run(atMost: 5 * ModelRun.second) { cluster in nodes.allSatisfy { !cluster.living.contains($0) } }
    }

    private func crash(_ nodes: [Int]) {
        for node in nodes { cluster.crash(node, parts: 3) }
        start(nodes, afterCrash: true)
    }

    private func startWhenStopped(_ nodes: [Int]) {
        waitUntilStopped(nodes)
        start(nodes, afterCrash: false)
    }

    func start(_ nodes: [Int], afterCrash: Bool) {
        for node in nodes { cluster.start(node) }
        _ = cluster.run(atMost: 10 * ModelRun.second) { $0.isServedOnce && $0.servedCounts.allSatisfy { $0 >= 21 } }
        cluster.run(for: ModelRun.second / 5)
        judge.restarted(at: now, afterCrash: afterCrash)
    }
}
