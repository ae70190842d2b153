@testable import MillraceClusterState
@testable import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import Raft
import Testing

/// An owner whose node got a snapshot instead of entries, so no entry tells it that its covers were applied.
struct RestoredOwnerTests {
    private static let range = RangeID(3)
    private static let id = BucketID(high: 1, low: 30)

    /// An owner whose first cover is in flight, and the log's state before that cover. The cover has a bound.
    private final class World {
        var owner = Owner(processID: NodeProcessID(node: NodeID(1), incarnation: 7))
        var state = ReplicatedState.newest()
        var index: LogIndex = 0
        var now = ClockTime(ns: 1_000)

        init() {
            let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
            index += 1
            let formed = state.apply(.genesis(genesis), at: index)
            owner.applied(formed, state: state, now: now)
            let assignment = Assignment(range: range, replaces: 0, node: NodeID(1), incarnation: 7)
            index += 1
            let assigned = state.apply(.assign([assignment]), at: index)
            owner.applied(assigned, state: state, now: now)
        }

        var isCovered: Bool { owner.isCovered(range) }
        var isServing: Bool { owner.isServing(range) }
        var coversInFlight: Int { owner.coversInFlight }
        var waiting: Int { owner.waitingGroups }

        func flush(isTick: Bool = false) -> [Command] { owner.flush(state: state, now: now, isTick: isTick).proposals }

        /// The entries that others applied while this node only got the snapshot.
        func adopt(_ commands: [Command]) throws {
            var ahead = try ReplicatedState(snapshot: state.snapshot())
            index += 1
            for command in commands {
                index += 1
                _ = ahead.apply(command, at: index)
            }
            state = try ReplicatedState(snapshot: ahead.snapshot())
            owner.restored(state: state, now: now)
        }
    }

    @Test func aCoverInTheSnapshotCounts() throws {
        let world = World()
        let proposals = world.flush()
        #expect(proposals.count == 1 && world.coversInFlight == 1)
        #expect(!world.isCovered)
        try world.adopt(proposals)
        #expect(world.isCovered)
        #expect(world.coversInFlight == 0)
        let more = world.flush()
        #expect(more.isEmpty)
        // The same holds after each further snapshot: the owner does not wait for covers that were applied.
        world.owner.needCover(Self.range)
        world.now = world.now + 100_000_000
        let next = world.flush()
        #expect(next.count == 1)
        try world.adopt(next)
        #expect(world.coversInFlight == 0)
    }

    @Test func aCoverThatIsMissingInTheSnapshotIsProposedAgain() throws {
        let world = World()
        let first = world.flush()
        try world.adopt([])
        #expect(!world.isCovered)
        let again = world.flush()
        #expect(again.count == 1 && again != first)
        // Both covers are applied in the end. The owner does not wait for the old one.
        try world.adopt(first + again)
        #expect(world.isCovered && world.coversInFlight == 0)
    }

    /// The horizon of the previous tenure does not count: nothing is granted before a cover of the own epoch.
    @Test func anEarlierTenuresCoverDoesNotCount() throws {
        let world = World()
        try world.adopt(world.flush())
        #expect(world.isCovered)
        let away = Assignment(range: Self.range, replaces: 2, node: NodeID(2), incarnation: 9)
        try world.adopt([.assign([away])])
        #expect(!world.isServing)
        let epoch = world.state.epoch(of: Self.range)
        try world.adopt([.assign([Assignment(range: Self.range, replaces: epoch, node: NodeID(1), incarnation: 7)])])
        #expect(world.isServing && !world.isCovered)
        // This cover has the same horizon as the previous tenure's, so the owner cannot tell them apart and asks again.
        try world.adopt(world.flush())
        #expect(!world.isCovered)
        world.now = world.now + 1
        try world.adopt(world.flush())
        #expect(world.isCovered)
    }

    @Test func boundsThatAreMissingAreProposedAgain() throws {
        let world = World()
        try world.adopt(world.flush())
        // A request beyond the slack of an exact bucket waits for the log.
        let limit = try Limit(tokens: 10, per: 1_000_000_000, burst: 10)
        let terms = BucketTerms(
            emissionInterval: limit.emissionInterval, tolerance: limit.tolerance, unit: limit.unit, isExact: true)
        let group = WaitingGroup(firstTicket: 1, count: 1, time: limit.emissionInterval, maximumWait: 0)
        var item = ReportItem(range: Self.range, id: BucketID(high: 2, low: 30), terms: terms, waiting: [group])
        item.key = KeyIdentity(id: Self.id, rule: 0, version: 0)
        let answer = world.owner.receive(
            Report(conversation: 5, number: 1, verdictsSeen: 0, items: [item]), from: NodeID(2), state: world.state,
            now: world.now)
        #expect(answer?.verdicts.verdicts.isEmpty == true && world.waiting == 1)
        let lost = world.flush()
        try world.adopt([])
        #expect(world.waiting == 1)
        let again = world.flush(isTick: true)
        guard case .covers(let covers, _) = again.first, case .covers(let before, _) = lost.first else {
            Issue.record("no covers in \(again)")
            return
        }
        let bounds = covers.flatMap(\.bounds)
        #expect(!bounds.isEmpty && bounds == before.flatMap(\.bounds))
        // The next snapshot has the bound, so the request passes.
        try world.adopt(again)
        #expect(world.waiting == 0)
    }
}
