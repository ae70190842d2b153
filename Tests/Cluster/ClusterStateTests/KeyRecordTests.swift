import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState

/// What the log does from format 11 on: bounds that fall, outages, and rules without a chain of versions.
struct KeyRecordTests {
    private static let range = RangeID(5)
    private static let id = BucketID(high: 1, low: 64)
    private static let second: Int64 = 1_000_000_000

    private final class Log {
        var state = ReplicatedState()
        private let request = RequestID(incarnation: 9, number: 1)
        var epoch: UInt64 { state.epoch(of: range) }
        var bound: Int64 { state.bound(of: id, in: range).ns / second }
        var stamp: Int64 { state.stamp(of: range).ns / second }

        init(_ format: Format = .newest) {
            var parameters = ClusterParameters()
            parameters.boundsPerRange = 16
            append(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: parameters)))
            append(.upgrade(to: format))
            let members = (1...3).map { ClusterMember(node: NodeID($0), address: Address(host: "h\($0)", port: 1)) }
            append(.members(members.map { .add($0) }, request))
            assign()
        }

        @discardableResult
        func append(_ command: Command) -> [Effect] { state.apply(command, at: state.applied + 1) }

        func assign() { append(.assign([Assignment(range: range, replaces: epoch, node: NodeID(1), incarnation: 1)])) }

        func cover(_ bounds: [Bound], first: UInt64, at seconds: Int64 = 1, axisLag: AxisLag? = nil) {
            let stamp = AxisTime(ns: seconds * second)
            var cover = Cover(
                range: range, epoch: epoch, stamp: stamp, horizon: stamp + second, bounds: bounds, firstBound: first)
            cover.axisLag = axisLag
            append(.covers([cover], request))
        }

        func set(_ seconds: Int64, first: UInt64) {
            cover([Bound(id: id, time: AxisTime(ns: seconds * second))], first: first)
        }

        func measure(_ seconds: Int64, by node: UInt32, isCertain: Bool = false, epoch: UInt64? = nil) {
            let stamp = Stamp(range: range, epoch: epoch ?? self.epoch, axis: AxisTime(ns: seconds * second))
            append(.outage([stamp], by: NodeID(node), isCertain: isCertain, request))
        }

        func put(burst: Int64) throws -> Bool {
            let rule = try Rule(name: "r", limit: Limit(tokens: 1, per: 86_400 * second, burst: burst))
            return append(.rules([.put(rule)], request)).contains(.rulesChanged)
        }
    }

    @Test func aLateCopyOfALoweringDoesNotUndoARaise() {
        let log = Log()
        log.set(100, first: 0)
        log.set(50, first: 1)
        #expect(log.bound == 50)
        log.set(80, first: 2)
        log.set(50, first: 1)
        log.set(100, first: 0)
        #expect(log.bound == 80)
    }

    @Test func boundsThatOvertakeOthersCountWhenTheyAreRepeated() {
        let log = Log()
        log.set(80, first: 1)
        #expect(log.bound < 0)
        log.set(50, first: 0)
        log.set(80, first: 1)
        #expect(log.bound == 80)
        log.assign()
        log.set(90, first: 0)
        #expect(log.bound == 90)
    }

    @Test func noBoundIsForgotten() throws {
        let log = Log()
        let ids = (1...100 as ClosedRange<UInt64>).map { BucketID(high: $0, low: SplitMix64.mix($0) << 6) }
        log.cover(ids.map { Bound(id: $0, time: AxisTime(ns: 500 * Self.second)) }, first: 0)
        let restored = try ReplicatedState(snapshot: log.state.snapshot())
        #expect(restored.boundCount(of: Self.range) == 100)
        #expect(restored.boundFloors(of: Self.range).allSatisfy { $0 == .never })
        log.cover([], first: 100, at: 520)
        #expect(log.state.boundCount(of: Self.range) == 0)
    }

    @Test func onlyLegacyTenuresLeaveTheWideSlackBehind() {
        let log = Log(.slots)
        log.cover([], first: 0, at: 10)
        log.append(.upgrade(to: .newest))
        log.cover([], first: 0, at: 20)
        log.assign()
        log.cover([], first: 0, at: 30)
        log.assign()
        let (wide, floor) = (log.state[Self.range].wideFloor, log.state.floor(of: Self.range))
        #expect(wide.ns == 21 * Self.second && floor.ns == 31 * Self.second)
    }

    @Test func wallClocksCountAsFarAsAMajorityAgrees() {
        let log = Log()
        log.cover([], first: 0, at: 0)
        log.measure(1_000_000, by: 1)
        log.measure(2_000_000, by: 1)
        log.measure(3_000_000, by: 7)
        #expect(log.stamp == 0)
        log.measure(60, by: 2)
        #expect(log.stamp == 60)
    }

    @Test func aMachineThatKeptRunningIsBelievedInItsEpoch() {
        let log = Log()
        let earlier = log.epoch
        log.cover([], first: 0)
        log.measure(60, by: 3, isCertain: true)
        #expect(log.stamp == 60)
        log.assign()
        log.cover([], first: 0, at: 60)
        log.measure(90, by: 2, isCertain: true, epoch: earlier)
        #expect(log.stamp == 60)
    }

    @Test func aReadingOfAnEarlierAxisCountsLessTheAxisLag() throws {
        let log = Log()
        let first = log.epoch
        log.assign()
        let second = log.epoch
        log.assign()
        log.cover([], first: 0, axisLag: AxisLag(since: second, time: 7 * Self.second))
        log.cover([], first: 0)
        log.state = try ReplicatedState(snapshot: log.state.snapshot())
        log.measure(900, by: 1, isCertain: true, epoch: first)
        log.measure(90, by: 2, isCertain: true, epoch: second)
        #expect(log.stamp == 83)
    }

    @Test func anOutageEndsATenureThatHasNoCoverYet() {
        let log = Log()
        let earlier = log.epoch
        log.cover([], first: 0)
        log.assign()
        log.measure(90, by: 2, isCertain: true, epoch: earlier)
        log.set(100, first: 0)
        #expect(log.stamp == 90 && log.bound < 0)
        #expect(log.state.owner(of: Self.range) == nil)
    }

    @Test(arguments: [false, true]) func anOldLogMeasuresOnTheAxisOfItsLastCover(isMoving: Bool) throws {
        let log = Log(.slots)
        log.cover([], first: 0)
        if isMoving { log.assign() }
        log.append(.upgrade(to: .newest))
        log.measure(90, by: 2, isCertain: true)
        #expect(log.stamp == (isMoving ? 1 : 90))
    }

    @Test func aRuleThatWasLockedChangesAnyNumberOfTimesAfterTheUpgrade() throws {
        let log = Log(.slots)
        let accepted = try (1...40).count { try log.put(burst: $0) }
        #expect(accepted == 1 + VersionedRule.maximumPrevious)
        log.append(.upgrade(to: .newest))
        #expect(try (41...140).allSatisfy { try log.put(burst: $0) })
        let previous = try ReplicatedState(snapshot: log.state.snapshot()).rules[0].previous
        // All legacy versions are still known, since their records are carried over at first use.
        #expect(previous.filter { $0.refilled > .never }.map(\.limit.burst) == Array((1...33).reversed()))
        #expect(previous.count == 33 + VersionedRule.maximumRecent)
    }

    @Test func timeIsConvertedTokenByToken() {
        func tag(_ interval: Int64, unit: Int64 = 1) -> LimitTag {
            LimitTag(limit: 1, emissionInterval: interval, unit: unit)
        }
        #expect(tag(1_000).convert(7_000, to: tag(300)) == 2_100)
        #expect(tag(3).convert(1, to: tag(4)) == 2)
        #expect(tag(100, unit: 10).convert(500, to: tag(1_000)) == 50_000)
        #expect(tag(1, unit: .max).convert(.max, to: tag(.max)) == Limit.maximumTolerance)
        #expect(tag(1).convert(-5, to: tag(9)) == 0)
    }
}
