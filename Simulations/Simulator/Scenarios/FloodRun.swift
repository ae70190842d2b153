import MillraceLimiterCore
import MillraceNodeRuntime

/// One run of the profile `overload`. The cluster first gets a load that just keeps it busy, then the flood, and then
/// the first load again.
///
/// Its invariants (design, "Overload"):
///
/// - `Goodput`: during the flood, and from a second after it, the cluster admits 80 % of its peak.
/// - `Neighbours`: the quiet rule's p99 stays below 0.3 s, none of its calls fails, and there is no election.
/// - `Overloaded`: what was refused has not counted, and no call passes as if there were an outage.
///
/// If a leader crashes, only the recovery and the bill are judged.
struct FloodRun {
    private let schedule: Schedule
    private let flood: Flood
    private let cluster: SimulatedCluster
    private var violations: [Invariant.Violation] = []

    private static let second: Int64 = 1_000_000_000

    init(_ schedule: Schedule, _ flood: Flood, keepsTrace: Bool) throws {
        var options = SimulatedCluster.Options()
        (options.nodes, options.conditions, options.keepsTrace) = (schedule.nodes, schedule.conditions, keepsTrace)
        options.rules = try FloodDriver.rules(flood.kind)
        (self.schedule, self.flood) = (schedule, flood)
        cluster = SimulatedCluster(seed: schedule.seed, options: options)
    }

    mutating func run() throws -> Run.Result {
        let second: Int64 = FloodRun.second
        cluster.judge(by: [ElectionSafety(), DurableCommit(), QueueLimits()], until: 20 * second + schedule.faultTime)
        try cluster.formOrThrow()
        cluster.run(for: second)
        cluster.scriptAnswers = ScriptAnswers()
        let driver = FloodDriver(flood.kind, cluster)
        let before: Range<Int64> = play(driver, times: 1, for: second / 2)
        let elections: Int = cluster.marks[.election]
        for (number, fault) in schedule.faults.enumerated() {
            cluster.after(fault.at) { [schedule] in Injector.inject(fault, number, $0, schedule) }
        }
        let during: Range<Int64> = play(driver, times: flood.times, for: schedule.faultTime)
        // A node that has crashed needs time to catch up, and gets its ranges back only once it is steady.
        _ = play(driver, times: 1, for: schedule.faults.isEmpty ? second : 7 * second)
        let after: Range<Int64> = play(driver, times: 1, for: second / 4)
        driver.stop()
        cluster.run(for: 3 * second)

        judgeGoodput(driver.answered, peak: before, others: schedule.faults.isEmpty ? [during, after] : [after])
        let late: Int = driver.answered.count { $0.sent >= after.lowerBound && !$0.isServed }
        expect(late == 0, "Goodput", "\(late) calls have failed although the flood was over")
        if schedule.faults.isEmpty { judgeHarm(driver.answered, elections: cluster.marks[.election] - elections) }
        expect(driver.openCount == 0, "Answers", "\(driver.openCount) calls got no answer")
        if flood.kind == .meter, driver.openCount == 0 { judgeBill(driver) }
        for failure in cluster.failures { expect(false, "Answers", failure) }
        cluster.marks.reach(.overloaded, times: driver.answered.count { $0.decision.cause == .overloaded })
        return Run.Result(
            schedule: schedule, violations: violations + cluster.verdict(), hash: cluster.trace.hash,
            events: cluster.trace.count, simulatedNanoseconds: cluster.time, marks: cluster.marks, trace: cluster.trace)
    }

    private func play(_ driver: FloodDriver, times: Int, for duration: Int64) -> Range<Int64> {
        driver.setLoad(times: times)
        cluster.run(for: duration)
        return cluster.time - duration..<cluster.time
    }

    private mutating func expect(_ holds: Bool, _ invariant: String, _ what: String) {
        if !holds { violations.append(Invariant.Violation(time: cluster.time, invariant: invariant, what: what)) }
    }

    private mutating func judgeGoodput(_ answered: [FloodDriver.Answered], peak: Range<Int64>, others: [Range<Int64>]) {
        func perSecond(in time: Range<Int64>) -> Int {
            answered.count { $0.isServed && time.contains($0.heard) } * Int(FloodRun.second) / time.count
        }
        let best: Int = perSecond(in: peak)
        for time in others {
            let admitted: Int = perSecond(in: time)
            expect(
                best > 0 && 5 * admitted >= 4 * best, "Goodput",
                "from \(time.lowerBound / 1_000_000) ms, \(admitted) calls a second were admitted, and before \(best)")
        }
    }

    private mutating func judgeHarm(_ answered: [FloodDriver.Answered], elections: Int) {
        let quiet: [FloodDriver.Answered] = answered.filter(\.isQuiet)
        let waits: [Int64] = quiet.map { $0.heard - $0.sent }.sorted()
        let slow: Int64 = waits.dropFirst(waits.count * 99 / 100).first ?? .max
        expect(slow < 300_000_000, "Neighbours", "the quiet rule's p99 is \(slow / 1_000_000) ms")
        let failed: Int = quiet.count { !$0.isServed }
        expect(failed == 0, "Neighbours", "\(failed) calls of the quiet rule have failed")
        expect(elections == 0, "Neighbours", "the flood has caused \(elections) elections")
        let unsure: Int = answered.count(where: \.isUnsure)
        expect(unsure == 0, "Overloaded", "\(unsure) calls were answered as if there were an outage")
    }

    private mutating func judgeBill(_ driver: FloodDriver) {
        let node: Int = cluster.leader ?? cluster.living[0]
        let looks: [Call] = (0..<FloodDriver.customers).map { customer in
            var bucket: RequestedBucket = cluster.bucket(node, rule: FloodDriver.floodedRule, key: "k\(customer)")!
            bucket.listsLimits = true
            return Call(taking: 0, from: bucket, key: Array("k\(customer)".utf8))
        }
        let billed: Int = cluster.answers(to: looks, at: node).reduce(0) { sum, look in
            sum + Int(look.decision.account?.limits.first { $0.kind == .quota }?.used ?? 0)
        }
        let admitted: Int = driver.answered.count { !$0.isQuiet && $0.isServed }
        let unsure: Int = driver.lostCount + driver.answered.count { !$0.isQuiet && $0.isUnsure }
        expect(
            (admitted...admitted + unsure).contains(billed), "Overloaded",
            "\(billed) calls are billed, but \(admitted) were admitted, and \(unsure) have had no verdict")
    }
}

extension FloodDriver.Answered {
    fileprivate var isServed: Bool { decision.isAllowed && !decision.isIsolated }

    /// Whether its caller cannot know if it has counted.
    fileprivate var isUnsure: Bool { decision.isIsolated || decision.cause.map { !$0.isShortage } == true }
}
