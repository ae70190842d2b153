import MillraceFaultFiles
import MillraceSimulator
import MillraceWorkloadFiles
import TestSupport
import Testing

/// Schedules that were saved as scenarios, and read again.
struct SavedScheduleTests {
    static func read(_ text: String, named name: String = "saved") throws -> Schedule {
        let scenario: Scenario = try Scenario.read(text, file: name)
        return scenario.schedule(seed: scenario.seed ?? 1, named: name)
    }

    /// The fault without the values that the injector ignores.
    private static func essence(of fault: Fault) -> Fault {
        var fault: Fault = fault
        switch fault.kind {
        case .crashEverybody, .stopEverybody, .storm, .clientCrash, .clientPause, .split: fault.target = .node(0)
        case .isolate, .distrust, .pause, .cutFromLog: fault.amount = 0
        case .forge: fault.duration = 0
        case .changeRule, .replaceRule: fault.alteration = fault.alteration ?? Fault.Alteration(rule: 0)
        default: break
        }
        return fault
    }

    @Test(arguments: Profile.allCases)
    func everyScheduleComesBack(profile: Profile) throws {
        for seed: UInt64 in Tier.sample(Array(1...100), first: 3) {
            var schedule: Schedule = profile.schedule(seed: seed, seconds: 3)
            var saved: Schedule = try Self.read(schedule.text(), named: schedule.workload.name)
            schedule.faults = schedule.faults.map { Self.essence(of: $0) }
            saved.faults = saved.faults.map { Self.essence(of: $0) }
            #expect(saved == schedule, "seed \(seed)")
        }
    }

    @Test(.long) func aSavedScheduleIsTheSameRun() throws {
        let schedule: Schedule = Profile.split.schedule(seed: 21, seconds: 2)
        #expect(try Run.run(Self.read(schedule.text())).hash == Run.run(schedule).hash)
    }

    /// A new condition needs a field, or saved schedules would lose it.
    @Test func everyConditionHasAField() throws {
        let problem: String = try #require(WorkloadFileTests.problems("faults: []\nconditions: {x: 1}").last)
        let fields: Int = problem.split(separator: "allowed: ")[1].split(separator: ", ").count
        #expect(fields == Mirror(reflecting: Schedule.Conditions()).children.count)
    }

    @Test func defaultsAreLeftOutAndEachFaultHasALine() throws {
        let text: String = """
            seed: 18446744073709551615
            nodes: 5
            seconds: 2.5
            zones:
              east: [1, 2]
            conditions:
              loss: 0.5%
              lost: [5]
            rules:
              - name: api
                rate: 5/s
            load:
              - {rule: api, perNode: 0.5}
            faults:
              - {at: 1.000000001s, for: 0.25ms, crash: east}
              - {at: 0s, clockJump: -2h, on: [3]}

            """
        #expect(try Self.read(text).text() == text)
    }
}
