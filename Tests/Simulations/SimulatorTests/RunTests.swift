import Foundation
import TestSupport
import Testing

@testable import MillraceSimulator

/// Runs are repeatable, schedules can be saved and changed, and broken clusters are noticed.
@Suite struct RunTests {
    @Test(.long, arguments: [Profile.all, .raft, .clock, .elections, .takeovers])
    func aSeedIsARun(profile: Profile) throws {
        let first = try Run.run(profile.schedule(seed: 11, seconds: 2))
        let again = try Run.run(profile.schedule(seed: 11, seconds: 2))
        let other = try Run.run(profile.schedule(seed: 12, seconds: 2))
        #expect(first.hash == again.hash && first.events == again.events)
        #expect(first.hash != other.hash)
        #expect(first.isFine && other.isFine, "\(first.violations + other.violations)")
    }

    /// The expected hash was recorded in another process, with another seed for Swift's own hashing.
    @Test func aSeedIsTheSameRunInEveryProcess() throws {
        let result = try Run.run(Profile.raft.schedule(seed: 5, seconds: 2))
        #expect(
            String(result.hash, radix: 16) == RunTests.recorded,
            "the simulator or what it runs has changed: record anew")
    }

    static let recorded = "7376c6574000abe1"

    /// Removing a fault does not change the other faults or anything before it.
    @Test(.long) func withoutAFaultTheRunIsTheSameUpToIt() throws {
        var schedule = Profile.all.schedule(seed: 31, seconds: 3)
        let last = try #require(schedule.faults.indices.last)
        let with = try Run.run(schedule, keepsTrace: true).trace.events
        schedule.faults.remove(at: last)
        let without = try Run.run(schedule, keepsTrace: true).trace.events
        let at = try #require(
            with.first { $0.kind == "fault" && "\($0.fields)".contains("int(\(last))") }?.time)
        func before(_ events: [Trace.Event]) -> [String] {
            events.filter { $0.time < at }.map { "\($0.time) \($0.kind) \($0.node ?? 0)" }
        }
        #expect(before(with) == before(without))
        #expect(before(with).count > 100)
    }

    /// Some faults wait for an event, and hit the node where it happens.
    @Test(.long) func aFaultWaitsForItsMoment() throws {
        var schedule = Profile.calm.schedule(seed: 3, nodes: 3, seconds: 2, workload: .quiet)
        schedule.conditions.checkQuorum = false
        schedule.faults = [
            Fault(at: 100_000_000, kind: .isolate, target: .elected, duration: 50_000_000),
            Fault(at: 101_000_000, kind: .stand, target: .node(0)),
            Fault(at: 101_000_000, kind: .stand, target: .node(1)),
            Fault(at: 900_000_000, kind: .lag, target: .committing, duration: 50_000_000, amount: 1_000_000),
        ]
        let result = try Run.run(schedule, keepsTrace: true)
        #expect(result.isFine, "\(result.violations)")
        let events = result.trace.events
        let isolated = try #require(events.first { $0.kind == "fault" && "\($0.fields)".contains("isolate") })
        #expect(events.contains { $0.kind == "leader" && $0.time == isolated.time && $0.node == isolated.node })
        #expect(events.contains { $0.kind == "fault" && "\($0.fields)".contains("lag") && $0.time > 900_000_000 })
    }

    /// Clients lie, all nodes are down for half a minute, and some buckets take decades to refill. Still, the promise
    /// holds and all keys are served again.
    @Test(.long) func aLongOutageAndLyingClientsBreakNothing() throws {
        var schedule = Profile.extremes.schedule(seed: 1, nodes: 3, seconds: 1)
        schedule.conditions.clients = 0
        schedule.faultTime = 35_000_000_000
        schedule.faults = [
            Fault(at: 100_000_000, kind: .forge, target: .leader, amount: 50),
            Fault(at: 200_000_000, kind: .forge, target: .owner(load: 0), amount: 50),
            Fault(at: 1_000_000_000, kind: .crashEverybody, duration: 30_000_000_000),
        ]
        let result = try Run.run(schedule)
        #expect(result.isFine, "\(result.violations)")
        #expect(result.marks[.forgedReport] == 2 && result.marks[.everybodyDown] > 0)
    }

    /// Found by `simulate run --seed 1226950005 --profile extremes`: the check of liveness overflowed.
    @Test(.long) func theLargestCostsAtOneNodeAreJudged() throws {
        var schedule = Profile.extremes.schedule(seed: 1_226_950_005, seconds: 1)
        (schedule.faults, schedule.faultTime) = ([], 1_000_000_000)
        try #require(schedule.conditions.minimumMissesOfSoleOwner != nil)
        #expect(try Run.run(schedule).isFine)
    }

    @Test func clocksBeyondThePromiseAreLabelled() {
        #expect(Profile.all.schedule(seed: 1).label == nil)
        #expect((1...20).contains { Profile.beyond.schedule(seed: $0).label != nil })
    }

    /// A cluster that grants nothing never admits too much, but it is useless, so it must fail.
    @Test func grantingNothingFails() throws {
        let workload = Workload.quiet
        var options = SimulatedCluster.Options()
        options.rules = try workload.rules.map { try $0.rule() }
        let cluster = SimulatedCluster(seed: 1, options: options)
        cluster.form()
        LoadDriver(workload).start(cluster)
        cluster.run(for: 1_000_000_000)
        cluster.partition([[0], [1], [2]])
        let problems = Liveness.judge(cluster, workload)
        #expect(problems.contains { $0.what.contains("granted") }, "\(problems)")
    }
}
