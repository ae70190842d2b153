import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Testing

/// An empty bucket in the log refills a token a minute, whatever happens to the nodes.
struct RefillTests {
    private let hour: Int64 = 3_600 * second

    private func script(refills: OutageRefill = .always) throws -> Script {
        let script = Script([try rule("r", 100, per: 6_000 * second).counted(by: .log)], refills: refills)
        #expect(script.take(100).outcome == .allowed)
        script.cluster.run(for: 100 * millisecond)
        return script
    }

    /// Ends all processes for an hour and half a minute.
    private func outage(of script: Script, reboots: Bool) {
        for i in 0..<3 { script.cluster.crash(i, parts: 3) }
        if reboots { for i in 0..<3 { script.cluster.reboot(i) } }
        script.cluster.run(for: hour + 30 * second)
    }

    @Test func anIdleHourBeforeAChangeOfLeaderCounts() throws {
        let script = try script()
        script.cluster.deliverMessages()
        script.cluster.skip(hour + 30 * second)
        script.cluster.crash(script.cluster.leader!)
        script.cluster.run(for: 2 * second)
        #expect(script.takeAll() == 60)
    }

    @Test(arguments: OutageRefill.allCases, [false, true])
    func anOutageCountsIfTheOperatorLetsIt(refills: OutageRefill, reboots: Bool) throws {
        let script = try script(refills: refills)
        outage(of: script, reboots: reboots)
        script.cluster.startAll()
        let counts: Bool = refills == .always || refills == .sameBoot && !reboots
        #expect(script.takeAll() == (counts ? 60 : 0))
        // No later leader adds the outage, or adds it again.
        script.cluster.crash(script.cluster.leader!)
        script.cluster.run(for: 2 * second)
        #expect(script.takeAll() == 0)
    }

    /// The node first hears of the new leader's run from a batch that is eight seconds old. Only the next batch tells
    /// it how far that run has come, and after the reboot, the majority needs its word.
    @Test func aNodeThatHasCaughtUpStoresTheTimeAgain() throws {
        let script = Script([try rule("r", 100, per: 100 * second).counted(by: .log)])
        let (cluster, late) = (script.cluster, try #require(script.cluster.leader))
        cluster.crash(late, parts: 3)
        cluster.run(for: 2 * second)
        #expect(script.take(100).outcome == .allowed)
        cluster.run(for: 8 * second)
        cluster.start(late)
        cluster.run(for: 4 * second)
        for i in 0..<3 {
            cluster.crash(i, parts: 3)
            cluster.reboot(i)
        }
        cluster.run(for: 20 * second)
        for i in [late, (late + 1) % 3] { cluster.start(i) }
        cluster.run(for: second)
        // Of the 33 seconds, a reboot costs one.
        #expect((31...33).contains(script.take(0).remaining))
    }

    @Test(arguments: 0..<3) func oneWallClockThatLeapsRefillsNothing(node: Int) throws {
        let script = try script()
        outage(of: script, reboots: true)
        script.cluster.jumpWallClock(of: node, by: day)
        script.cluster.startAll()
        #expect(script.takeAll() == 60)
    }
}
