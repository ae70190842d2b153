import MillraceClusterState
import MillraceFaultFiles
import MillraceRuleFiles
import MillraceSimulator
import MillraceWorkloadFiles
import TestSupport
import Testing

/// The fields `zones` and `faults` of a scenario.
struct ScenarioFaultTests {
    private static let second: Int64 = 1_000_000_000

    /// A scenario of five nodes and ten seconds. Its first fault is in line 7, with fields from column 6.
    private static func text(_ faults: [String]) -> String {
        """
        nodes: 5
        seconds: 10
        zones: {a: [2, 1], b: [3, 4], c: 5}
        rules: [{name: api, rate: 5/s}, {name: bill, quota: 9/day}]
        load: [{rule: api, perSecond: 1, embedded: 1}]
        faults:

        """ + faults.map { "  - {\($0)}\n" }.joined()
    }

    private static func schedule(_ faults: String...) throws -> Schedule { try SavedScheduleTests.read(text(faults)) }
    private static func problems(_ faults: String...) -> [String] { WorkloadFileTests.problems(text(faults)) }

    @Test func aRunHasExactlyTheFaultsOfItsFile() throws {
        let second: Int64 = Self.second
        let schedule: Schedule = try Self.schedule(
            "at: 1s, for: 2s, crash: a", "at: 1.5s, for: 500ms, partition: leader", "at: 4s, for: 1s, partition: b",
            "at: 5s, pause: [2]", "at: 0, for: 1h, loss: 20%", "at: 6s, clockJump: -1h, on: 3")
        #expect(
            schedule.faults == [
                Fault(at: second, kind: .crash, target: .group([0, 1], zone: "a"), duration: 2 * second, amount: 3),
                Fault(at: 3 * second / 2, kind: .isolate, target: .leader, duration: second / 2),
                Fault(at: 4 * second, kind: .split, target: .group([2, 3], zone: "b"), duration: second, amount: 12),
                Fault(at: 5 * second, kind: .pause, target: .group([1], zone: nil), duration: 5 * second),
                Fault(
                    at: 0, kind: .loss, target: .group([0, 1, 2, 3, 4], zone: nil), duration: 10 * second, amount: 200),
                Fault(at: 6 * second, kind: .wallJump, target: .node(2), amount: -3_600 * second),
            ])
        #expect(schedule.conditions == .ofUsers)
        #expect(
            schedule.plannedFaults.map(\.name) == [
                "crash: a", "partition: leader", "partition: b", "pause: [2]", "loss: 20%", "clockJump: -1h, on: 3",
            ])
    }

    @Test func theReferenceHasEveryKindAndEveryTarget() throws {
        let page: Substring = try Repository.text(of: "docs/reference/scenarios.md").split(separator: "## Faults\n")[1]
        let examples: [String] = page.matches(of: #/(?m)^\| `(\w+: [^`]+)` \|/#).map { String($0.1) }
        let schedules: [Schedule] = try examples.map { try Self.schedule("at: 1s, \($0)") }
        let words: [FaultKind] = schedules.map { $0.plannedFaults[0].kind }
        #expect(Set(words) == Set(FaultKind.allCases))
        #expect(Set(schedules.map { $0.faults[0].kind }) == Set(Fault.Kind.allCases))
        #expect(schedules.map { $0.plannedFaults[0].name } == examples)
        let targets: [Fault.Target] = [.owner(load: 0), .writing, .voting, .committing, .elected]
        #expect(targets.allSatisfy(schedules.map { $0.faults[0].target }.contains))
    }

    @Test(arguments: [
        "at: 1500 ms, loss: 20 %, on: a", "loss: '20.0%', 'on': \"a\", at: +1.50 seconds",
        "at: .025min, loss: 20%, true: a",
    ])
    func otherSpellingsMeanTheSame(fault: String) throws {
        #expect(try Self.schedule(fault) == Self.schedule("at: 1.5s, loss: 20%, on: a"))
    }

    @Test func faultsOfDisksGetRealFiles() throws {
        #expect(try Self.schedule("at: 1s, bitRot: 1").conditions.logsInFiles)
    }

    @Test(arguments: [
        ("at: 1s, crahs: 1", "7:14: faults[0]: unknown fault 'crahs': did you mean 'crash'?; allowed: crash, "),
        ("at: 1s, crash: 1, on: 2", "7:24: faults[0]: unknown field 'on'; allowed: at, for, crash"),
        ("at: 1s, crash: 1, pause: 2", "7:24: faults[0]: found 'crash' and 'pause'"),
        ("at: 1s", "7:5: faults[0]: expected a fault such as"),
        ("crash: 1", "7:5: faults[0]: field 'at' is missing"),
        ("at: 5, crash: 1", "7:10: faults[0]: field 'at': found '5'; expected a duration such as 50ms or 1.5s"),
        ("at: -1s, crash: 1", "7:10: faults[0]: field 'at': found '-1s'"),
        ("at: 1m30s, crash: 1", "7:10: faults[0]: field 'at': found '1m30s'"),
        ("at: 0.5ns, crash: 1", "7:10: faults[0]: field 'at': found '0.5ns'"),
        ("at: 9999999999999999999d, crash: 1", "7:10: faults[0]: field 'at'"),
        ("at: 10s, crash: 1", "7:5: the fault 'crash' begins at 10s, but the scenario ends at 10s"),
        ("at: 1s, crash: 6", "7:21: faults[0]: field 'crash': found '6'; expected a whole number from 1 to 5"),
        ("at: 1s, crash: [1, 1]", "7:21: faults[0]: field 'crash': expected one or more different nodes"),
        ("at: 1s, crash: []", "7:21: faults[0]: field 'crash': expected one or more different nodes"),
        (
            "at: 1s, crash: east",
            "7:21: faults[0]: field 'crash': found 'east'; expected a node, a list of nodes, a zone (a, b, c)"
        ),
        ("at: 1s, crash: {ownerOfLoad: 1}", "7:5: the fault 'crash' names load 1, which does not exist"),
        ("at: 1s, partition: all", "7:25: faults[0]: field 'partition' names all nodes"),
        ("at: 1s, oneWayPartition: 1", "7:5: faults[0]: field 'to' is missing"),
        ("at: 1s, loss: 0.2", "7:20: faults[0]: field 'loss': found '0.2'; expected a percentage"),
        ("at: 1s, loss: 100.1%", "7:20: faults[0]: field 'loss': found '100.1%'"),
        ("at: 1s, for: 1s, bitRot: 1", "7:14: faults[0]: unknown field 'for'; allowed: at, bitRot"),
        ("at: 1s, majorityClockJump: 1h, on: a", "7:41: faults[0]: field 'on': 'majorityClockJump' takes one node"),
        ("at: 1s, changeRule: web", "7:5: the fault 'changeRule' names the rule 'web', which does not exist"),
        ("at: 1s, changeRule: bill", "7:5: the fault 'changeRule' changes a rate, but rule 'bill' has none"),
    ])
    func eachMistakeHasItsPlace(fault: String, expected: String) {
        let problems: [String] = Self.problems(fault)
        #expect(problems.map { $0.hasPrefix("w.yaml:\(expected)") } == [true], "\(problems)")
    }

    @Test(arguments: [
        ("c: 5", "c: [6]", "3:35: zone 'c'"), ("c: 5", "all: 5", "3:31: zone 'all'"),
        ("c: 5", "7: 5", "3:31: zone '7'"),
    ])
    func aWrongZoneIsReportedOnce(right: String, wrong: String, expected: String) {
        let problems: [String] = WorkloadFileTests.problems(
            Self.text(["at: 1s, crash: a"]).replacing(right, with: wrong))
        #expect(problems.map { $0.hasPrefix("w.yaml:\(expected)") } == [true], "\(problems)")
    }

    @Test func faultsThatWouldEndEachOtherMustNotOverlap() {
        #expect(
            Self.problems("at: 1s, for: 5s, crash: a", "at: 2s, for: 1s, stop: all") == [
                "w.yaml:8:5: the fault 'stop' begins on node 1 before 'crash' in line 7 has ended: shorten that one "
                    + "with 'for', or begin later"
            ])
        #expect(Self.problems("at: 1s, delay: 1ms", "at: 9s, delay: 2ms, on: c").count == 1)
        #expect(
            Self.problems("at: 1s, for: 1s, crash: a", "at: 2s, crash: a", "at: 1s, crash: b", "at: 0s, pause: a") == []
        )
    }

    @Test func faultsOfClientsNeedClients() {
        let text: String = Self.text(["at: 1s, crashClients: 1"]).replacing(", embedded: 1", with: "")
        #expect(
            WorkloadFileTests.problems(text).joined().contains("7:5: the fault 'crashClients' needs embedded clients"))
    }

    @Test func limits() {
        let most = [String](repeating: "at: 1s, election: 1", count: FaultPlan.maximumFaults + 1)
        #expect(WorkloadFileTests.problems(Self.text(most)).joined().contains("10001 faults, and the maximum is 10000"))
        let jump: String = "at: 1s, clockJump: 3650d"
        #expect(Self.problems(jump, jump, jump) == [])
        #expect(Self.problems(jump, jump, jump, "at: 1s, clockJump: -1ns").joined().contains("over 30 years"))
    }

    @Test func optionsAreCheckedLikeTheFile() {
        let text: String = Self.text(["at: 5s, crash: 1"])
        #expect(throws: ScenarioProblems.self) { try Scenario.read(text, file: "w", nodes: 3) }
        #expect(throws: ScenarioProblems.self) { try Scenario.read(text, file: "w", seconds: 5) }
        #expect(throws: Never.self) { try Scenario.read(text, file: "w", seconds: 6) }
    }

    @Test func aProfileAndFaultsExcludeEachOther() {
        let problems: [String] = WorkloadFileTests.problems("profile: split\n" + Self.text(["at: 1s, crash: 1"]))
        #expect(problems == ["w.yaml:1:10: the file: field 'profile' chooses random faults: omit it, or omit 'faults'"])
    }

    @Test func realNodesIgnoreWhatOnlyTheSimulatorReads() throws {
        let text: String = Self.text(["at: 1s, crash: a"]).replacing("rate: 5/s", with: "nonsense: 1")
        let plan = try FaultPlan(TextFile(name: "w", text: text + "expect: {failed: 0}\n"))
        #expect(plan.faults?.map { $0.target.nodes(of: plan.nodes) } == [[1, 2]])
    }

    // MARK: What the faults do

    /// The nodes that have an event of this kind after the fault, in a run of four seconds.
    private static func nodes(with event: String, _ fault: String) throws -> Set<Int?> {
        let text: String = text([fault]).replacing("seconds: 10", with: "seconds: 4")
        let result: Run.Result = try Run.run(SavedScheduleTests.read(text), keepsTrace: true)
        #expect(result.isFine, "\(result.violations)")
        return Set(result.trace.events.drop { $0.kind != "fault" }.filter { $0.kind == event }.map(\.node))
    }

    @Test(.slow) func aZoneCrashesAsAWhole() throws {
        #expect(try Self.nodes(with: "crash", "at: 1s, for: 1s, crash: b") == [2, 3])
    }

    @Test(.slow) func aLeaderThatLosesAllMessagesIsReplaced() throws {
        #expect(try Self.nodes(with: "leader", "at: 0s, loss: 100%, on: leader").count >= 1)
        #expect(try Self.nodes(with: "leader", "at: 0s, loss: 0%, on: leader").isEmpty)
    }

    @Test func conditionsUnderWhichNoClusterFormsAreAnError() throws {
        let text: String = "conditions: {loss: 50%, syncTime: 1s}\n" + Self.text(["at: 1s, crash: 1"])
        let schedule: Schedule = try SavedScheduleTests.read(text)
        let error: any Error = try #require(throws: (any Error).self) { try Run.run(schedule) }
        #expect("\(error)".contains("does not form"))
    }

    /// A commit takes one round trip, and `change` runs for 100 ms more.
    @Test func aDelayOnSeveralNodesCountsOnceForEachMessage() throws {
        func timeToCommit(_ fault: String) throws -> Int64 {
            let cluster = SimulatedCluster(seed: 1)
            cluster.form()
            let text: String =
                "rules: [{name: a, rate: 1/s}]\nload: [{rule: a, perSecond: 1}]\nfaults: [{at: 0s, \(fault)}]"
            let schedule: Schedule = try SavedScheduleTests.read(text)
            cluster.inject(schedule.faults[0])
            let start: Int64 = cluster.time
            _ = cluster.change(try #require(cluster.leader), [.put(try schedule.workload.rules[0].rule())])
            return cluster.time - start
        }
        #expect((200_000_000..<250_000_000).contains(try timeToCommit("delay: 50ms")))
    }
}
