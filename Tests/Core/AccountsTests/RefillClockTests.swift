import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// The clock of rates, with three processes. Times are real ones.
struct RefillClockTests {
    private final class Cluster {
        var clock = RefillClock()
        var watches: [RefillWatch] = (0..<3).map { RefillWatch(seed: $0) }
        var time: Int64 = 0
        /// How much each process's clock gains in a second, in nanoseconds.
        var gains: [Int64] = [0, 0, 0]

        var seconds: Int64 { clock.time / second }

        func now(_ i: Int) -> ClockTime { ClockTime(ns: time + time / 1_000_000 * gains[i] / 1_000) }

        /// Appends a batch, which these processes apply at once.
        func append(by leader: Int, term: UInt64, seenBy appliers: [Int] = [0, 1, 2], hearing others: [Int] = []) {
            var reading = ClockReading(wall: 0, passed: 0)
            let known: RefillClock = clock
            let (voters, at): ([NodeID], ClockTime) = ([NodeID(1), NodeID(2), NodeID(3)], now(leader))
            for i in others {
                let said: [RefillClock.Estimate] = watches[i].estimates(drift: .standard, now: now(i))
                watches[leader].hear(said, from: voters[i], now: at)
            }
            reading.refill = watches[leader].reading(
                as: voters[leader], in: term, voters: voters, after: known, drift: .standard, now: at)
            clock.advance(by: reading)
            for i in appliers { apply(at: i) }
        }

        func apply(at i: Int) {
            let (known, now): (RefillClock, ClockTime) = (clock, now(i))
            watches[i].saw(known, drift: .standard, now: now)
        }

        /// Replaces a process, which saves its estimate and is down for so long.
        func restart(_ i: Int, after outage: Int64, isCertain: Bool) {
            var saved: RefillClock.Estimate = watches[i].estimate(of: clock, drift: .standard, now: now(i))!
            saved.isCertain = saved.isCertain && isCertain
            let stopped: ClockTime = now(i)
            watches[i] = RefillWatch(seed: UInt64(time) + 7)
            watches[i].resume(from: saved, at: stopped)
            time += outage
            // It replays its log.
            apply(at: i)
        }
    }

    private let cluster = Cluster()

    init() { cluster.append(by: 0, term: 1) }

    /// Each reading of a clock allows for a drift of 1.8 s an hour.
    @Test(arguments: [(0, 3_598), (1, 3_596)] as [(Int, Int64)])
    func anIdleHourCountsUnderAnyLeader(leader: Int, seconds: Int64) {
        cluster.time += hour
        cluster.append(by: leader, term: UInt64(leader + 1))
        #expect(cluster.seconds == seconds)
    }

    @Test func aBatchThatIsSlowToComeCostsNoTime() {
        cluster.time += 10 * second
        cluster.append(by: 0, term: 1, seenBy: [0])
        cluster.time += 50 * second
        cluster.apply(at: 1)
        cluster.append(by: 1, term: 2)
        #expect(cluster.seconds == 59)
    }

    @Test func lostTimeIsNeverMadeUp() {
        cluster.watches[1] = RefillWatch(seed: 9)
        cluster.time += hour
        cluster.append(by: 1, term: 2, seenBy: [])
        // This process knows how long the first run has lasted, but calls were decided since.
        cluster.append(by: 2, term: 3)
        #expect(cluster.seconds == 0)
    }

    @Test func anOutageWithoutARebootCounts() {
        cluster.restart(1, after: hour, isCertain: true)
        cluster.append(by: 1, term: 2)
        #expect(cluster.seconds == 3_596)
    }

    /// Each machine measures the outage by its own wall clock. The first one is the leader's, and the third is down.
    @Test(
        arguments: [([3_600, 3_600], 3_596), ([90_000, 600], 599), ([600, 90_000], 599), ([600], 0)]
            as [([Int64], Int64)])
    func afterARebootAMajorityMustAgree(measured: [Int64], seconds: Int64) {
        for (i, outage) in measured.enumerated() {
            cluster.watches[i] = RefillWatch(seed: UInt64(i) + 7)
            let saved = RefillClock.Estimate(run: cluster.clock.run, time: 0, isCertain: false)
            cluster.watches[i].resume(from: saved, at: cluster.now(i) + -outage * second)
        }
        cluster.append(by: 0, term: 2, hearing: Array(measured.indices.dropFirst()))
        #expect(cluster.seconds == seconds)
    }

    @Test func aLeaderThatHasJustStartedHearsOfTheIdleTime() {
        cluster.time += hour
        cluster.watches[1] = RefillWatch(seed: 9)
        cluster.append(by: 1, term: 2, hearing: [2])
        #expect(cluster.seconds == 3_596)
    }

    @Test func aSecondRestartKeepsTheFirstOutage() {
        for _ in 0..<2 { cluster.restart(1, after: hour / 2, isCertain: true) }
        cluster.append(by: 1, term: 2)
        #expect(cluster.seconds == 3_596)
    }

    @Test func aClockThatHasJumpedCountsUntilItsLastTrustedReading() {
        cluster.time += hour
        let now: ClockTime = cluster.now(0)
        cluster.watches[0].distrustClock(since: ClockTime(ns: 60 * second), drift: .standard, now: now)
        cluster.append(by: 0, term: 1)
        #expect(cluster.seconds == 59)
    }

    @Test func itNeverGainsOnRealTime() {
        for seed in FuzzRun("leaders of the clock of rates", usually: 1_000) {
            var (random, leader, term): (SplitMix64, Int, UInt64) = (SplitMix64(seed: UInt64(seed)), 0, 1)
            let cluster = Cluster()
            cluster.gains = (0..<3).map { _ in random.pick([-250_000, 250_000]) }
            cluster.append(by: 0, term: 1)
            for _ in 0..<50 {
                let lag: Int64 = cluster.time - cluster.clock.time
                cluster.time += random.pick([second / 100, second, hour])
                if random.chance(oneIn: 3) { (leader, term) = (random.below(3), term + 1) }
                cluster.apply(at: random.below(3))
                cluster.append(by: leader, term: term, seenBy: (0..<3).filter { _ in !random.chance(oneIn: 4) })
                #expect(cluster.time - cluster.clock.time >= lag, "seed \(seed)")
            }
        }
    }
}
