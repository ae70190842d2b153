@testable import MillraceClusterState
@testable import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import Raft
import Testing

/// The content of cover batches and the times at which they leave. Each batch is an entry that every node writes and
/// syncs.
struct CoverBatchTests {
    /// An owner of all ranges whose first covers are applied.
    private final class World {
        var owner = Owner(processID: NodeProcessID(node: NodeID(1), incarnation: 7))
        private(set) var state = ReplicatedState.newest()
        private var index: LogIndex = 0
        private var reports: UInt64 = 0
        var now = ClockTime(ns: 1_000)
        var limit = try! Limit(tokens: 100, per: 1_000_000_000, burst: 100)
        var waiting: Int { owner.waitingGroups }
        func isCovered(_ range: Int) -> Bool { owner.isCovered(RangeID(range)) }

        init() {
            apply(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())))
            apply(.assign(RangeID.all.map { Assignment(range: $0, replaces: 0, node: NodeID(1), incarnation: 7) }))
            for command in flush() { apply(command) }
        }

        func apply(_ command: Command) {
            index += 1
            let effects = state.apply(command, at: index)
            owner.applied(effects, state: state, now: now)
        }

        func flush(isTick: Bool = false) -> [Command] {
            owner.flush(state: state, now: now, isTick: isTick).proposals
        }

        /// A request for a token of a bucket with a hundred, one each 10 ms; `exact` ones wait for the log, the others
        /// are granted on slack.
        func ask(_ range: Int, _ key: UInt64, exact: Bool, count: UInt32 = 1) {
            let terms = BucketTerms(
                emissionInterval: limit.emissionInterval, tolerance: limit.tolerance, unit: limit.unit, isExact: exact)
            let id = BucketID(high: key, low: 30)
            let group = WaitingGroup(firstTicket: 1, count: count, time: limit.emissionInterval, maximumWait: 0)
            reports += 1
            var item = ReportItem(
                range: RangeID(range), id: BucketID(high: key, low: 31), terms: terms, waiting: [group])
            item.key = KeyIdentity(id: id, rule: 0, version: 0)
            _ = owner.receive(
                Report(
                    conversation: 5, number: reports, verdictsSeen: .max / 2,
                    items: [item]),
                from: NodeID(2), state: state, now: now)
        }
    }

    private func covers(_ commands: [Command]) -> [Cover] {
        commands.flatMap { command -> [Cover] in
            if case .covers(let covers, _) = command { covers } else { [] }
        }
    }

    @Test("Between ticks, bounds wait for the batch in flight, and then leave together")
    func growing() {
        let world = World()
        world.ask(3, 1, exact: true)
        let first = world.flush()
        for key in 2...5 as ClosedRange<UInt64> {
            world.ask(3, key, exact: true)
            #expect(world.flush().isEmpty)
        }
        for command in first { world.apply(command) }
        #expect(covers(world.flush()).map(\.bounds.count) == [4])
        for key in 10..<74 as Range<UInt64> { world.ask(3, key, exact: true) }
        #expect(covers(world.flush()).map(\.bounds.count) == [64], "a large batch does not wait")
    }

    @Test("If there is no room for all bounds, the ranges take turns")
    func turns() {
        let world = World()
        world.owner.maximumBounds = 2
        for key in 0..<10 { for range in [3, 20, 40, 63] { world.ask(range, UInt64(key), exact: true) } }
        var bounds: [Int: Int] = [:]
        for _ in 0..<4 {
            let proposals = world.flush()
            for cover in covers(proposals) { bounds[cover.range.index, default: 0] += cover.bounds.count }
            for command in proposals { world.apply(command) }
        }
        #expect(bounds == [3: 2, 20: 2, 40: 2, 63: 2])
        // All bounds are covered in the end.
        for _ in 0..<16 { for command in world.flush() { world.apply(command) } }
        #expect(world.waiting == 0)
    }

    @Test("A bound that is not urgent waits for the next batch")
    func company() {
        let world = World()
        // 26 of 100 tokens are more than the slack allows without a record. So this waits, and its bound is proposed at
        // once.
        world.ask(3, 1, exact: false, count: 26)
        let first = world.flush()
        #expect(covers(first).flatMap(\.bounds).count == 1)
        for command in first { world.apply(command) }
        #expect(world.waiting == 0)
        // The bucket is drained further, so the owner asks for the next bound ahead of need. That can wait.
        world.ask(3, 1, exact: false, count: 14)
        #expect(world.waiting == 0)
        let none = world.flush()
        #expect(none.isEmpty)
        // Another request cannot wait.
        world.ask(9, 2, exact: true)
        let both = world.flush()
        #expect(both.count == 1)
        #expect(covers(both).filter { !$0.bounds.isEmpty }.map(\.range.index).sorted() == [3, 9])
    }

    @Test("If no batch leaves, it gets one of its own after a short time")
    func noCompany() {
        let world = World()
        world.ask(3, 1, exact: false, count: 26)
        for command in world.flush() { world.apply(command) }
        world.ask(3, 1, exact: false, count: 14)
        var ticks = 0
        var proposals: [Command] = []
        while proposals.isEmpty, ticks < 100 {
            ticks += 1
            proposals = world.flush(isTick: true)
            world.now = world.now + 10_000_000
        }
        #expect(ticks == 1 + Int(DueCovers.batchingTime / 10_000_000))
        #expect(covers(proposals).flatMap(\.bounds).count == 1)
    }

    @Test("While callers of slow buckets wait for the log, the next token of each is covered ahead of need")
    func preparedTokens() throws {
        let world = World()
        world.limit = try Limit(tokens: 30, per: 60_000_000_000, burst: 16)
        /// Lets the batching time pass, commits what is proposed, and returns the bounds in it.
        func commit() -> [Bound] {
            var proposals = world.flush(isTick: true)
            world.now = world.now + DueCovers.batchingTime
            proposals += world.flush(isTick: true)
            for command in proposals { world.apply(command) }
            return covers(proposals).flatMap(\.bounds)
        }
        // Nobody has waited, so a first request writes nothing. The second one is beyond the slack.
        world.ask(3, 1, exact: false)
        #expect(commit().isEmpty)
        world.ask(3, 1, exact: false)
        #expect(world.waiting == 1)
        #expect(commit().count == 1)
        // Another caller never waits, and its bound is a tenth of the burst ahead of what it has used.
        let start = world.owner.axis(of: RangeID(3), at: world.now)!
        for used in 1...Int64(10) {
            world.ask(3, 2, exact: false)
            #expect(world.waiting == 0)
            #expect(commit().map { $0.time - start } == [used * 2_000_000_000 + 3_200_000_000])
        }
        // After a while without a wait, first requests write nothing again.
        world.now = world.now + Tenure.preparingTime
        world.owner.needCover(RangeID(3))
        _ = commit()
        world.ask(3, 3, exact: false)
        #expect(world.waiting == 0)
        #expect(commit().isEmpty)
    }

    @Test("A batch that leaves anyway also renews ranges that would soon need a batch")
    func alongside() {
        let world = World()
        let horizon = ClusterParameters().horizon
        for range in [1, 2, 3] { world.ask(range, 1, exact: false) }
        world.now = world.now + horizon / 5
        let none = world.flush(isTick: true)
        #expect(none.isEmpty)
        // The next tick would renew these three. One batch serves them and the waiting request.
        world.ask(9, 2, exact: true)
        let proposals = world.flush()
        #expect(proposals.count == 1)
        #expect(covers(proposals).map(\.range.index) == [1, 2, 3, 9])
        for command in proposals { world.apply(command) }
        world.now = world.now + horizon / 5
        let more = world.flush(isTick: true)
        #expect(more.isEmpty)
    }

    @Test func idleRangesWriteNothing() {
        let world = World()
        for seconds in [1, 61, 7_200] as [Int64] {
            world.now = world.now + seconds * 1_000_000_000
            #expect(world.flush(isTick: true).isEmpty)
        }
    }

    @Test("A range whose cover is in flight needs no second one, unless the first is of another tenure")
    func underWay() {
        let world = World()
        world.owner.needCover(RangeID(3))
        let first = world.flush()
        #expect(covers(first).map(\.range.index) == [3])
        world.owner.needCover(RangeID(3))
        let second = world.flush(isTick: true)
        #expect(second.isEmpty)
        // It also needs none after the cover has arrived.
        for command in first { world.apply(command) }
        let third = world.flush()
        #expect(third.isEmpty)

        world.owner.needCover(RangeID(3))
        let old = world.flush()
        let epoch = world.state.epoch(of: RangeID(3))
        world.apply(.assign([Assignment(range: RangeID(3), replaces: epoch, node: NodeID(2), incarnation: 9)]))
        let away = world.state.epoch(of: RangeID(3))
        world.apply(.assign([Assignment(range: RangeID(3), replaces: away, node: NodeID(1), incarnation: 7)]))
        let new = world.flush(isTick: true)
        #expect(covers(new).map(\.range.index) == [3])
        for command in old + new { world.apply(command) }
        #expect(world.isCovered(3))
    }
}
