import Foundation
import MillraceRunReports
import MillraceSimulator
import TestSupport
import Testing

/// A trace alone is enough to check the promise.
@Suite struct TraceTests {
    private func trace(_ profile: Profile, seed: UInt64, workload: Workload? = nil) throws -> String {
        let schedule = profile.schedule(seed: seed, nodes: 3, seconds: 2, workload: workload)
        var text = ""
        try Run.run(schedule, keepsTrace: true).writeJSONLines { text += $0 }
        return text
    }

    /// Rounding: rates are kept as whole nanoseconds of virtual time for each token.
    static let rounding = 0.001

    @Test(.slow, arguments: Tier.sample([Profile.split, .clock, .takeovers, .clients, .all]))
    func thePromiseHoldsInEveryWindowOfEveryKey(profile: Profile) throws {
        let check = try TraceCheck(trace(profile, seed: 2))
        #expect(check.admissions > 100)
        #expect(check.worstExcess < TraceTests.rounding)
    }

    /// Callers that need several permits or reserve tokens are in the trace, too.
    @Test(.long) func permitsAndReservationsAreInTheTrace() throws {
        var schedule = Profile.calm.schedule(seed: 5, nodes: 3, seconds: 2, workload: .hotKey)
        schedule.conditions.gatheringsPerSecond = 0
        let without = try admissions(schedule)
        schedule.conditions.gatheringsPerSecond = 20
        let with = try admissions(schedule)
        #expect(without.allSatisfy { $0.node != nil || $0.client != nil })
        #expect(with.count { $0.node == nil && $0.client == nil } > 10)
    }

    /// The check notices if the returns or the debts of owed keys are missing.
    @Test(.long) func chargesAndReturnsAreChecked() throws {
        var schedule = Profile.calm.schedule(seed: 5, nodes: 3, seconds: 2, workload: .quiet)
        schedule.conditions.gatheringsPerSecond = 40
        var text = ""
        try Run.run(schedule, keepsTrace: true).writeJSONLines { text += $0 }
        let all = text.split(separator: "\n")
        let owed = all.prefix(1) + all.filter { $0.contains("owed-") }
        func excess(_ lines: some Sequence<Substring>) throws -> Double {
            try TraceCheck(lines.joined(separator: "\n")).worstExcess
        }
        #expect(try excess(owed) < TraceTests.rounding)
        #expect(try excess(owed.filter { !$0.contains("give-back") }) > 1)
        let withoutDebts = owed.map { $0.replacing(#/"debt":\d+/#, with: #""debt":0"#) }
        #expect(try excess(withoutDebts) > 1)
    }

    private func admissions(_ schedule: Schedule) throws -> [TraceCheck.Line] {
        var text = ""
        try Run.run(schedule, keepsTrace: true).writeJSONLines { text += $0 }
        let check = try TraceCheck(text)
        #expect(check.worstExcess < TraceTests.rounding)
        return check.lines.filter { $0.e == "admit" }
    }

    /// The check itself works: it notices if twice as much is admitted.
    @Test(.long) func admissionsThatCountTwiceAreSeen() throws {
        let text = try trace(.calm, seed: 1, workload: .hotKey)
        #expect(try TraceCheck(text).worstExcess < TraceTests.rounding)
        let twice = text.split(separator: "\n").flatMap { $0.contains(#""e":"admit""#) ? [$0, $0] : [$0] }
        #expect(try TraceCheck(twice.joined(separator: "\n")).worstExcess > 10)
    }

    /// A caller hears of a decision after it was made; only a request that waits for its turn hears before it is due.
    @Test(.long) func theTraceTellsWhenAnAdmissionWasDecided() throws {
        let check = try TraceCheck(trace(.lossy, seed: 3, workload: .standard))
        let admissions = check.lines.filter { $0.e == "admit" }
        #expect(admissions.allSatisfy { $0.at! <= $0.t! || $0.key == "delayed-0" })
        #expect(admissions.contains { $0.at! < $0.t! }, "some are decided by an owner on another node")
        #expect(admissions.contains { $0.at! > $0.t! }, "some wait for their turn")
    }

    /// All admissions from a full bucket have the same numbers, so only its name identifies the one that was lost.
    @Test func anAdmissionThatNobodyHearsOfLendsItsTimeToNoOther() throws {
        var options = SimulatedCluster.Options()
        options.rules = [try Workload.RuleTerms("tiny", 10, burst: 1).rule()]
        options.keepsTrace = true
        let cluster = SimulatedCluster(seed: 1, options: options)
        cluster.form()
        let (dying, living) = (cluster.addClient(), cluster.addClient())
        cluster.run(for: 1_500_000_000)
        #expect(cluster.clientRequest(dying, rule: "tiny", key: "k"))
        cluster.killClient(dying)
        cluster.run(for: 1_000_000_000)
        let asked: Int64 = cluster.time
        #expect(cluster.clientRequest(living, rule: "tiny", key: "k"))
        cluster.run(for: 100_000_000)
        let made: [Int64] = cluster.ledger(rule: "tiny", key: "k").admitted.map(\.time)
        let traced: [Int64] = cluster.trace.events.filter { $0.kind == "admit" }.flatMap(\.fields).compactMap {
            if case ("at", .int(let time)) = $0 { time } else { nil }
        }
        #expect(made.count == 2 && traced == made.filter { $0 > asked })
    }

    @Test(.long) func theTraceTellsTheNewLimitsOfAChangedRule() throws {
        var schedule = Profile.calm.schedule(seed: 4, nodes: 3, seconds: 2, workload: .quiet)
        schedule.faults = [Fault(at: 500_000_000, kind: .changeRule, target: .leader, amount: 500)]
        var text = ""
        try Run.run(schedule, keepsTrace: true).writeJSONLines { text += $0 }
        let limits = try TraceCheck(text).lines.filter { $0.e == "limit" && $0.rule == "fast" }
        #expect(limits.map(\.burst) == [20, 10])
        #expect(limits[0].version! < limits[1].version!)
    }
}
