import MillraceLimiterCore
import MillraceLimiterModel
import MillraceModelRuns
import MillraceNodeRuntime
import MillraceSimulator
import Testing

/// A wrong clock is noticed, and can be repaired.
struct WrongClockTests {
    @Test func aLeapOfAYearLosesNothing() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(100)))
        run.take(40)
        let before = run.change(.block(seconds: hour)).state
        run.moveWallClocks(by: 365 * day)
        #expect(run.look() == before && run.offset == -365 * day)
        for _ in 0..<2 { run.perform(.restart([0, 1, 2])) }
        #expect(run.look() == before && run.offset == -365 * day)
        run.moveWallClocks(by: -365 * day)
        #expect(run.look() == before && run.offset == 0)
    }

    @Test(arguments: [3, -1])
    func aJumpAtAllNodesKeepsTheRefillBeforeIt(days: Int) {
        let run = ModelRun(Model.Rule("r", rate: Model.Rate(1, per: 10, burst: 20)))
        run.take(20)
        for step in [.wait(seconds: 50), ScriptStep.wrongClocks(days: days)] { run.perform(step) }
        #expect(run.take(4).status == .ok)
    }

    @Test func durationsKeepRunningAfterTheWallClocksWereAhead() {
        let run = ModelRun(Model.Rule("r", quotas: quota(1, in: 10)))
        for step in [hour, -hour] { run.moveWallClocks(by: step) }
        #expect([run.take(1).status, run.take(1).status] == [.ok, .refused] && run.offset == hour)
        run.perform(.wait(seconds: 15))
        run.perform(.restart([0, 1, 2]))
        #expect(run.take(1).status == .ok)
    }

    @Test func aCallersAbsoluteTimeCountsFromTheWallClock() throws {
        let run = ModelRun(Model.Rule("r", quotas: monthly(1)))
        for step in [hour, -hour] { run.moveWallClocks(by: step) }
        let window = try CallerWindow(tokens: 5, end: .at(Int64((run.now + 60) * 1e9)), options: .isBounded)
        let key = Array("k".utf8)
        let bucket = run.cluster.nodes[0].process!.directory!.bucket(window: window, key: key.span.bytes)
        let answers = (0..<50).flatMap { _ in
            run.cluster.answers(to: [Call(taking: 1, from: bucket, key: key)], at: 0)
        }
        #expect(answers.count { $0.decision.isAllowed } == 5)
    }

    @Test func goingBackAddsEarlyWindowsToTheRightOne() throws {
        let run = ModelRun(
            Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.day))] + monthly(500) + quota(200, in: 3 * day)))
        run.take(30)
        let first = try #require(run.look())
        for step in [day, -day] { run.moveWallClocks(by: step) }
        run.take(20)
        let blockEnd = run.now + hour
        run.change(.block(seconds: hour))
        run.setClock()
        run.perform(.restart([0, 1, 2]))
        let state = try #require(run.look())
        #expect(run.offset == 0 && state.quotas.map(\.used) == [50, 50, 50])
        #expect(state.quotas.prefix(2).map(\.end) == first.quotas.prefix(2).map(\.end))
        #expect(abs(try #require(state.blockedUntil) - blockEnd) < 1)
    }

    @Test func aReservationComesBackToJoinedWindows() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.day))]))
        run.take(60)
        run.reserve(20, as: 1)
        for step in [day, -day] { run.moveWallClocks(by: step) }
        run.take(15)
        run.setClock()
        run.call(.commit(id: 1, actual: 5), at: 1)
        #expect(run.look()?.quotas.map(\.used) == [80])
    }

    @Test(arguments: [0, 120]) func aGrantComesBackWithItsWindow(used: Int) {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.day))]))
        run.change(.grant(50))
        run.take(used)
        run.visitTomorrow()
        #expect(run.look()?.quotas.map { [$0.used, $0.limit] } == [[used + 1, 150]])
        #expect([run.take(149 - used).status, run.take(1).status] == [.ok, .refused])
    }

    @Test func creditsHavePaidForJoinedWindowsOnce() {
        let run = ModelRun(Model.Rule("r", quotas: [Model.Quota(100, per: .calendar(.day))]))
        run.change(.credit(50))
        run.take(120)
        run.visitTomorrow()
        #expect(run.call(.usage(rule: "r", key: "k")).lines == [[121, 20, 1]])
        run.take(2)
        #expect(run.call(.usage(rule: "r", key: "k")).lines == [[123, 22, 1]] && run.look()?.credits == 28)
    }

    @Test func theRightWindowKeepsItsCalendar() {
        let rule = Model.Rule("r", quotas: monthly(100), plans: ["b": Model.Plan(quotas: monthly(100, startDay: 15))])
        let run = ModelRun(rule, start: december29 + 2 * 86_400)
        run.take(100)
        let end = run.change(.plan("b")).state?.quotas.first?.end
        run.visitTomorrow()
        #expect(
            run.look()?.quotas == [
                Model.State.Quota(limit: 100, used: 101, previousUsed: 0, end: end, reserved: 0, exempt: 0)
            ])
        #expect(run.take(1).status == .refused)
    }

    @Test func anOperatorCanFollowALeap() {
        let run = ModelRun(Model.Rule("r", quotas: monthly(100)))
        run.take(100)
        run.moveWallClocks(by: 20 * day)
        #expect(run.take(1).status == .refused)
        run.setClock()
        #expect(run.take(100).status == .ok)
        run.perform(.wait(seconds: 30 * day))
        #expect(run.take(100).status == .ok && run.offset == 0)
    }
}

extension ModelRun {
    /// How far the cluster's clock is ahead of the wall clocks, to the minute.
    fileprivate var offset: Double { (Double(cluster.nodes[1].process!.runtime.clockOffset) / 60e9).rounded() * 60 }

    fileprivate func moveWallClocks(by seconds: Double) {
        for node in 0..<3 { cluster.jumpWallClock(of: node, by: Int64(seconds * 1e9)) }
        cluster.run(for: 3_000_000_000)
        _ = look()
    }

    /// The cluster follows a leap of a day, counts one token, and is set back.
    fileprivate func visitTomorrow() {
        for step in [day, -day] { moveWallClocks(by: step) }
        #expect(take(1).status == .ok)
        setClock()
    }

    fileprivate func setClock() {
        let result = cluster.completion(at: 2) { runtime, now in runtime.setClockToWall(now: now) }
        if case .applied = result {} else { Issue.record("\(result)") }
    }
}
