import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceClusterState
@testable import MillraceOwners

/// An owner whose proposals reach the log only when a test says so.
struct KeyRecordOwnerTests {
    private static let second: Int64 = 1_000_000_000

    private final class Bench {
        var state = ReplicatedState()
        var owner = Owner(processID: NodeProcessID(node: NodeID(1), incarnation: 7))
        var now = ClockTime(ns: 0)
        var bucket: RequestedBucket
        let key: KeyIdentity
        private var number: UInt64 = 0
        private(set) var admitted: Int64 = 0

        /// `earlier` makes the entries of a log of format 10, before its switch.
        init(after earlier: (RequestedBucket) -> [Command] = { _ in [] }) throws {
            let directory = RuleDirectory(rules: [], hash: KeyedHash(secret: (1, 2)), drift: .standard)
            let name = Array("k".utf8)
            bucket = directory.bucket(
                limit: try Limit(tokens: 1, per: 100 * second, burst: 1_000), key: name.span.bytes)
            key = directory.identity(of: bucket, key: name.span.bytes)
            commit([.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters()))])
            for command in [.upgrade(to: .slots)] + earlier(bucket) { _ = state.apply(command, at: state.applied + 1) }
            commit([.upgrade(to: .newest)])
            assign()
        }

        /// The tokens that the log covers.
        var covered: Int64 { state.bound(of: key.id, in: bucket.range).ns / (100 * second) }

        func assign() {
            let epoch = state.epoch(of: bucket.range)
            commit([.assign([Assignment(range: bucket.range, replaces: epoch, node: NodeID(1), incarnation: 7)])])
            commit(proposals())
        }

        func commit(_ commands: [Command]) {
            for command in commands {
                owner.applied(state.apply(command, at: state.applied + 1), state: state, now: now)
            }
        }

        func proposals(after milliseconds: Int64 = 0) -> [Command] {
            now = now + milliseconds * 1_000_000
            let (messages, proposals) = owner.flush(state: state, now: now, isTick: milliseconds > 0)
            for case .verdicts(_, let batch) in messages.map(\.message) { count(batch) }
            return proposals
        }

        private var seen: UInt64 = 0
        private func count(_ batch: VerdictBatch) {
            for (i, verdict) in batch.verdicts.enumerated() where batch.first + UInt64(i) > seen {
                admitted += Int64(verdict.admitted)
                seen = batch.first + UInt64(i)
            }
        }

        func ask(_ count: UInt32) {
            number += 1
            var item = ReportItem(range: bucket.range, id: bucket.id, terms: bucket.terms)
            // Otherwise the bound of so slow a rate would not look ahead.
            (item.key, item.want) = (key, 1)
            item.waiting = [
                WaitingGroup(firstTicket: number << 16, count: count, time: 100 * second, maximumWait: 0)
            ]
            let report = Report(conversation: 1, number: number, verdictsSeen: seen, items: [item])
            let answer = owner.receive(report, from: NodeID(2), state: state, now: now)!
            self.count(answer.verdicts)
        }

        /// Asks for one token of each of these keys, and returns how many are admitted. `terms` gives a key's limit,
        /// and `last` the rule of the last key.
        func admitted(of keys: Range<UInt64>, rule: UInt64 = 0, last: UInt64? = nil, terms: (UInt64) -> BucketTerms)
            -> Int64
        {
            let before = admitted
            number += 1
            let items = keys.map { i in
                var item = ReportItem(range: bucket.range, id: BucketID(high: i + 1, low: 1), terms: terms(i))
                let rule = i == keys.last ? last ?? rule : rule
                item.key = KeyIdentity(id: BucketID(high: i + 1, low: 2), rule: rule, version: 0)
                item.waiting = [
                    WaitingGroup(firstTicket: number << 16 + i, count: 1, time: item.terms.tolerance, maximumWait: 0)
                ]
                return item
            }
            let report = Report(conversation: 1, number: number, verdictsSeen: seen, items: items)
            count(owner.receive(report, from: NodeID(2), state: state, now: now)!.verdicts)
            for _ in 0..<3 { commit(proposals()) }
            return admitted - before
        }

        /// The tokens that are used, according to a look.
        var used: Int64? {
            number += 1
            var item = ReportItem(range: bucket.range, id: bucket.id, terms: bucket.terms)
            item.key = key
            item.waiting = [WaitingGroup(firstTicket: number << 16, count: 1, time: 0, maximumWait: 0)]
            let report = Report(conversation: 2, number: number, verdictsSeen: 0, items: [item])
            let verdict = owner.receive(report, from: NodeID(3), state: state, now: now)?.verdicts.verdicts.last
            return verdict.map { ($0.tat - $0.axis + second) / (100 * second) }
        }

        func spend(_ count: UInt32) {
            ask(count)
            for _ in 0..<3 { commit(proposals()) }
        }

        /// The proposals that have bounds, in the next three seconds. It stops at the first.
        func nextBounds() -> [Command] {
            for _ in 0..<60 {
                let next = proposals(after: 50)
                for case .covers(let covers, _) in next where covers.contains(where: { !$0.bounds.isEmpty }) {
                    return next
                }
                commit(next)
            }
            return []
        }
    }

    @Test func aBoundIsNotUsedWhileItsLoweringIsOnItsWay() throws {
        let bench = try Bench()
        for _ in 0..<3 { bench.spend(40) }
        bench.commit(bench.nextBounds().filter { _ in bench.covered <= 120 })
        #expect(bench.admitted == 120 && bench.covered > 120)
        let lowering = bench.nextBounds()
        bench.ask(1)
        let raise = bench.proposals()
        #expect(bench.admitted == 120)
        // The raise overtakes the lowering, and does not count.
        bench.commit(raise + lowering)
        let repeated = bench.proposals()
        #expect(bench.admitted == 120 && bench.covered == 120)
        bench.commit(repeated + lowering)
        _ = bench.proposals()
        #expect(bench.admitted == 121 && bench.covered == 121)
    }

    @Test func aLostBatchIsRepeatedAsSoonAsTheNextOneIsApplied() throws {
        let bench = try Bench()
        for _ in 0..<3 { bench.spend(40) }
        bench.commit(bench.nextBounds().filter { _ in bench.covered <= 120 })
        #expect(!bench.nextBounds().isEmpty)
        bench.ask(1)
        bench.commit(bench.proposals(after: 10))
        #expect(bench.admitted == 120)
        bench.commit(bench.proposals())
        _ = bench.proposals()
        #expect(bench.admitted == 121)
    }

    @Test func theBoundOfAQuietSlowKeyIsExact() throws {
        let bench = try Bench()
        for _ in 0..<3 { bench.spend(1) }
        #expect(bench.state.bound(of: bench.key.id, in: bench.bucket.range).ns % (100 * Self.second) < 20_000_000)
    }

    @Test func requestsThatArriveTogetherNeedOneRound() throws {
        let bench = try Bench()
        for _ in 0..<50 { bench.ask(1) }
        bench.commit(bench.proposals())
        _ = bench.proposals()
        #expect(bench.admitted == 50 && bench.covered == 50)
    }

    @Test func theBoundOfRequestsThatTimedOutFallsAgain() throws {
        let bench = try Bench()
        bench.spend(1)
        bench.ask(30)
        let late = bench.proposals()
        _ = bench.proposals(after: 1_100)
        bench.commit(late)
        #expect(bench.covered == 31)
        bench.commit(bench.nextBounds())
        #expect(bench.admitted == 1 && bench.covered == 1)
    }

    private func once(every seconds: UInt64) -> BucketTerms {
        let time = Int64(seconds) * Self.second
        return BucketTerms(emissionInterval: time, tolerance: time, unit: 1, isExact: false)
    }

    private static let roomFor90Records = Command.budget(
        keys: 90 * KeyBudget.busyBytes / KeyBudget.unit * RangeID.count)

    @Test func aFloodOfLimitsLeavesRoomForRules() throws {
        let bench = try Bench()
        bench.commit([.budget(keys: 650 * RangeID.count)])
        // All but 16 of these keys also take 384 bytes for their limits. The last 64th is only for rules.
        #expect(bench.admitted(of: 0..<700) { once(every: 1_000 + $0) } == 464)
        #expect(bench.admitted(of: 700..<705, rule: 9) { _ in once(every: 1_000) } == 5)
    }

    @Test func keysOfAnEarlierOwnerKeepTheirPlacesInAFlood() throws {
        let bench = try Bench()
        bench.commit([Self.roomFor90Records])
        #expect(bench.admitted(of: 0..<40, rule: 9) { _ in once(every: 1_000) } == 40)
        bench.assign()
        for _ in 0..<200 { bench.commit(bench.proposals(after: 100)) }
        // These keys need no bounds, so the log does not count them. They get eight ninths of what 40 bounds leave.
        let fast = BucketTerms(try Limit(tokens: 1_000, per: Self.second, burst: 100))
        #expect(bench.admitted(of: 100..<200, rule: 7) { _ in fast } == 72)
        #expect(bench.admitted(of: 40..<41, rule: 8) { _ in once(every: 1_000) } == 1)
        #expect(bench.admitted(of: 0..<40, rule: 9) { _ in once(every: 1_000) } == 0)
    }

    @Test func aChangeOfRateMakesNoRoomAndTakesNone() throws {
        let bench = try Bench()
        bench.commit([Self.roomFor90Records])
        #expect(bench.admitted(of: 0..<100, rule: 9) { _ in once(every: 1_000) } == 80)
        #expect(bench.admitted(of: 100..<200, rule: 9) { _ in once(every: 2_000) } == 0)
        // Keys are converted, and one of another rule comes while their bounds are on their way.
        #expect(bench.admitted(of: 19..<100, rule: 9, last: 8) { _ in once(every: 3_000) } == 1)
    }

    @Test func keysThatHaveRefilledMakeRoomAlthoughNobodyAsks() throws {
        let bench = try Bench()
        bench.commit([Self.roomFor90Records])
        #expect(bench.admitted(of: 0..<100) { _ in once(every: 6) } == 80)
        for _ in 0..<250 { bench.commit(bench.proposals(after: 100)) }
        #expect(bench.admitted(of: 100..<200) { _ in once(every: 6) } == 80)
    }

    @Test(arguments: Tier.sample([(100, 100), (8_200, 0)] as [(UInt64, Int)]))
    func onlyASmallTableListsQuietKeysInItsRelease(keys: UInt64, listed: Int) throws {
        let bench = try Bench()
        for first in stride(from: 0, to: keys, by: 4_000) {
            _ = bench.admitted(of: first..<min(keys, first + 4_000)) { _ in once(every: 1_000) }
        }
        bench.owner.release(bench.bucket.range, state: bench.state, now: bench.now)
        var tats: [Int] = []
        for case .release(let chunk) in bench.proposals() { tats.append(chunk.tats.count) }
        #expect(bench.admitted == keys && tats == [listed])
    }

    @Test func aReleaseCostsNoMarginIfTheBoundIsExact() throws {
        let bench = try Bench()
        bench.spend(1)
        bench.spend(1)
        #expect(bench.state.bound(of: bench.key.id, in: bench.bucket.range).ns == 200 * Self.second)
        bench.owner.release(bench.bucket.range, state: bench.state, now: bench.now)
        bench.commit(bench.proposals())
        let start = bench.state.bound(of: bench.key.id, in: bench.bucket.range) + ClusterParameters().margin
        #expect(start.ns == 200 * Self.second)
    }

    /// The entries of an owner of the second release that has admitted 300 tokens of a bucket, and stopped in order.
    private func legacyUsage(of bucket: RequestedBucket) -> [Command] {
        let tat = Bound(id: bucket.id, time: AxisTime(ns: 30_000 * Self.second) - ClusterParameters().margin)
        let release = ReleaseChunk(
            range: bucket.range, epoch: 3, chunk: (0, of: 1), stamp: AxisTime(ns: 0), tats: [tat], floors: [])
        return [legacyAssignment(of: bucket), .release(release)]
    }

    private func legacyAssignment(of bucket: RequestedBucket) -> Command {
        .assign([Assignment(range: bucket.range, replaces: 0, node: NodeID(2), incarnation: 8)])
    }

    @Test func anUpgradeKeepsTheUsageAndCostsNothing() throws {
        let bench = try Bench(after: legacyUsage)
        #expect(bench.used == 300)
        bench.spend(1)
        #expect(bench.covered == 301)
    }

    @Test func otherNumbersDoNotHideTheUsageFromBeforeAnUpgrade() throws {
        let bench = try Bench(after: legacyUsage)
        let usual = bench.bucket
        let other = try Limit(tokens: 1, per: 50 * Self.second, burst: 5_000)
        bench.bucket = RequestedBucket(id: BucketID(high: 5, low: usual.id.low), range: usual.range, limit: other)
        bench.spend(1)
        bench.bucket = usual
        bench.spend(1)
        #expect(bench.admitted == 2 && bench.used == 301)
    }

    @Test func aLegacyTenureThatCrashedMayHaveUsedATenthOfTheBurst() throws {
        let bench = try Bench { bucket in
            let zero = AxisTime(ns: 0)
            let cover = Cover(range: bucket.range, epoch: 3, stamp: zero, horizon: zero + Self.second, bounds: [])
            return [legacyAssignment(of: bucket), .covers([cover], RequestID(incarnation: 8, number: 1))]
        }
        #expect(bench.used == 100)
    }
}
