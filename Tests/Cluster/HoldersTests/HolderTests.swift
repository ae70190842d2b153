import MillraceBasics
@testable import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import Raft
import TestSupport
import Testing

/// A node's conversations with owners, event by event.
struct HolderTests {
    private static let second: Int64 = 1_000_000_000

    /// After a takeover a drained bucket starts beyond empty, so an admitted request would be due only later.
    @Test("A request that only looks is answered at once, however far the bucket is ahead")
    func readsAreNeverDelayed() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 1, per: 40 * Self.second, burst: 5))
        test.submit(bucket, cost: 0)
        test.submit(bucket, cost: 1)
        let report = try #require(test.reports().first)
        let axis = AxisTime(ns: 100 * Self.second)
        let tat = axis + 204 * Self.second
        test.answer(
            report, axis: axis.ns,
            report.items[0].waiting.map {
                Verdict(firstTicket: $0.firstTicket, count: 1, outcome: .decided, admitted: 1, axis: axis, tat: tat)
            })
        let decisions = test.decided()
        #expect(decisions.map(\.dueIn) == [0, 4 * Self.second])
    }

    @Test("Requests that have waited for an answer spend its allowance, and only the rest go to the owner")
    func waitingRequestsUseANewAllowance() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 1, per: Self.second, burst: 5))
        test.submit(bucket)
        let report = try #require(test.reports().first)
        for cost: Int64 in [1, 0, 1, 1] { test.submit(bucket, cost: cost) }
        #expect(test.reports().isEmpty)
        let axis = AxisTime(ns: 100 * Self.second)
        let allowance = Allowance(start: axis + Self.second, end: axis + 3 * Self.second)
        test.answer(
            report, axis: axis.ns,
            items: [AnswerItem(range: bucket.range, id: bucket.id, tat: allowance.end, allowance: allowance)])
        let next = try #require(test.reports().first)
        #expect(next.items.flatMap(\.waiting).map { [Int64($0.count), $0.time] } == [[1, 0], [1, Self.second]])
        #expect(test.decided().map(\.outcome) == [.allowed, .allowed])
    }

    /// Found by `simulate run --seed 1225700108 --profile clock`: a node refused a key for six seconds.
    @Test("A bucket's new tat is not compared with the bracket of an earlier epoch")
    func newTatBringsItsBracket() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 1, per: Self.second, burst: 2))
        func hear(epoch: UInt64, axis: Int64, tat: Int64) throws -> Decision? {
            test.submit(bucket)
            // Only a key that is short keeps its refusals.
            test.holder.weigh(bucket.id, clients: 1, now: test.now)
            let tat = AxisTime(ns: tat * Self.second)
            let item = AnswerItem(range: bucket.range, id: bucket.id, tat: tat, mayFall: true, allowance: nil)
            test.answer(try #require(test.reports().first), axis: axis * Self.second, epoch: epoch, items: [item])
            return test.store.decide(bucket, cost: 1, drift: test.directory.drift, now: test.now)
        }
        #expect(try hear(epoch: 1, axis: 10, tat: 12)?.outcome == .limited)
        #expect(try hear(epoch: 2, axis: 20, tat: 20) == nil, "the bucket is full, so the owner must be asked")
    }

    @Test("A quiet key gets a record in the table only if it is exhausted, also if the holder does not remember it")
    func quietKeysTakeNoRoom() throws {
        let test = TestHolder(keys: 2)
        let limit = try Limit(tokens: 1, per: Self.second, burst: 5)
        for key in 0..<20 { test.submit(test.bucket(limit, key: "\(key)")) }
        let report = try #require(test.reports().first)
        let exhausted: BucketID = report.items[7].id
        let items: [AnswerItem] = report.items.dropFirst().map { item in
            let seconds: Int64 = item.id == exhausted ? 15 : 12
            return AnswerItem(
                range: item.range, id: item.id, tat: AxisTime(ns: seconds * Self.second), mayFall: true, allowance: nil)
        }
        test.answer(report, axis: 10 * Self.second, items: items)
        let recorded: [BucketID] = report.items.map(\.id).filter { test.store.table.contains($0) }
        #expect(recorded == [exhausted])
    }

    @Test("A busy key stays with its rule when other rules come and go")
    func busyKeysFollowTheirRules() throws {
        let test = TestHolder()
        let limit = try Limit(tokens: 1, per: Self.second, burst: 5)
        /// Rules from one file share their version.
        func apply(_ names: String...) throws -> RuleDirectory {
            let rules = try names.map { VersionedRule(rule: try Rule(name: $0, limit: limit), version: 1) }
            let directory = RuleDirectory(rules: rules, hash: KeyedHash(secret: (1, 2)), drift: .standard)
            test.holder.directory = directory
            return directory
        }
        func rulesOfBusyKeys(_ directory: RuleDirectory) -> [String?] {
            test.holder.hotKeys(9, now: test.now) { _ in true }.map { directory.ruleName(of: $0.bucket) }
        }
        let (name, key) = (Array("c".utf8), Array("k".utf8))
        let bucket = try apply("b", "c").bucket(rule: name.span.bytes, key: key.span.bytes)!
        test.submit(bucket)
        #expect(try rulesOfBusyKeys(apply("a", "b", "c")) == ["c"])
        #expect(try rulesOfBusyKeys(apply("c", "d")) == ["c"])
        #expect(try rulesOfBusyKeys(apply("d")) == [nil])
        let again = try apply("b", "c")
        test.submit(bucket)
        #expect(rulesOfBusyKeys(again) == ["c"])
    }

    @Test("Tokens are given back once, even if the report is given up and its requests are asked again")
    func givingBackIsNotRepeated() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 1, per: Self.second, burst: 5))
        let request = PendingRequest(bucket: bucket, key: [], cost: 2, purpose: .giveBack, number: 9)
        test.holder.submit(request, sink: 0, now: test.now)
        test.submit(bucket)
        func times() throws -> [Int64] {
            let report = try #require(test.reports().first)
            try CoordinationMessage.report(report).validate()
            return report.items.flatMap(\.waiting).map(\.time)
        }
        #expect(try times() == [2 * Self.second, Self.second])
        test.holder.distrustClock(store: test.store)
        #expect(try times() == [0, Self.second])
    }

    @Test("Requests for one identity under two limits travel as two items, each of which the owner can serve")
    func twoLimits() throws {
        let test = TestHolder()
        let small = test.bucket(try Limit(tokens: 1, per: 1_000_000, burst: 1))
        let large = try Limit(tokens: 1, per: 500_000_000, burst: 1)
        for _ in 0..<2 {
            test.submit(small)
            test.submit(RequestedBucket(id: small.id, range: small.range, limit: large))
        }
        let report = try #require(test.reports().first)
        try CoordinationMessage.report(report).validate()
        #expect(report.items.map { $0.waiting.reduce(0) { $0 + $1.count } } == [2, 2])
    }

    @Test("A report that nobody answers is repeated for as long as its requests wait, and then given up")
    func unansweredReports() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 10, per: Self.second, burst: 10))
        test.submit(bucket)
        let first = try #require(test.reports().first)
        test.pass(900_000_000)
        #expect(test.reports() == [first])
        test.pass(200_000_000)
        #expect(test.decided().map(\.cause) == [.timeout])
        let second = try #require(test.reports().first)
        #expect(second.number == first.number + 1)
        #expect(second.items.allSatisfy { $0.waiting.isEmpty })
        test.pass(500_000_000)
        #expect(test.isIsolated(bucket.range), "it is still silent")
    }

    @Test("A report is repeated quickly at first, because it may be lost, and then less and less often")
    func repeatsSlowDown() throws {
        let test = TestHolder()
        test.submit(test.bucket(try Limit(tokens: 10, per: Self.second, burst: 10)))
        try #require(test.reports().count == 1)
        let repeats = stride(from: 10, to: 1_000, by: 10).filter { _ in
            test.pass(10_000_000)
            return !test.reports().isEmpty
        }
        #expect(repeats == [60, 120, 180, 240, 310, 390, 490, 620, 780, 980])
    }

    /// If a machine was suspended without noticing it, its bracket is as late as its own clock.
    @Test("A reading beyond the bracket replaces it; one below narrows it")
    func contradictedBrackets() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 10, per: Self.second, burst: 10))
        func exchange(axis: Int64) throws -> Holder.Bracket {
            test.submit(bucket)
            test.answer(try #require(test.reports().first), axis: axis)
            return try #require(test.bracket(of: bucket.range))
        }
        let first = try exchange(axis: 50 * Self.second)
        test.pass(Self.second)
        let narrower = try exchange(axis: 51 * Self.second - 1_000_000)
        #expect(narrower.base < first.base && narrower.tag == first.tag)
        test.pass(Self.second)
        let contradicted = try exchange(axis: 54 * Self.second)
        #expect(contradicted.base > first.base + Self.second && contradicted.tag != first.tag)
    }

    /// What was lent or reserved under a replaced bracket cannot go back.
    @Test("A client keeps its bracket while its node's gains on it by no more than the drift")
    func bracketOfAFasterNode() throws {
        let test = TestHolder(.client())
        let bucket = test.bucket(try Limit(tokens: 10, per: Self.second, burst: 10))
        var axis = 50 * Self.second
        func tag(gaining gain: Int64) throws -> UInt16? {
            test.pass(60 * Self.second)
            axis += test.directory.drift.longest(60 * Self.second) + gain
            test.submit(bucket)
            test.answer(try #require(test.reports().first), axis: axis)
            return test.bracket(of: bucket.range)?.tag
        }
        let first = try tag(gaining: 0)
        for _ in 0..<3 { #expect(try tag(gaining: 30_000_000) == first) }
        #expect(try tag(gaining: 50_000_000) != first)
    }

    @Test("An epoch that is not in this node's log is ignored, because later epochs would be refused after it")
    func unknownEpochs() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 10, per: Self.second, burst: 10))
        test.submit(bucket)
        test.answer(try #require(test.reports().first), axis: Self.second, epoch: .max)
        #expect(test.bracket(of: bucket.range) == nil)
        test.submit(bucket)
        test.answer(try #require(test.reports().first), axis: Self.second)
        #expect(test.bracket(of: bucket.range)?.epoch == TestHolder.epoch)
    }

    /// Clients have no log with which they could check an epoch.
    @Test("A client believes an epoch only as long as it is connected to the node that stated it")
    func epochsOfAnEarlierNode() throws {
        let test = TestHolder()
        let bucket = test.bucket(try Limit(tokens: 10, per: Self.second, burst: 10))
        var client = Holder(.client(), seed: 1, requestTimeout: Self.second, isolationAfter: 2 * Self.second)
        func exchange(epoch: UInt64) throws -> Holder.Bracket? {
            client.submit(
                PendingRequest(bucket: bucket, key: [1], cost: 1, number: 1), sink: 0, now: test.now)
            let report = try #require(client.reportsDue(store: test.store, now: test.now).first?.report)
            client.receive(
                Answer(
                    conversation: report.conversation, number: report.number,
                    readings: [AxisReading(range: bucket.range, epoch: epoch, axis: AxisTime(ns: Self.second))],
                    items: [], verdicts: VerdictBatch(first: 1, verdicts: [])), store: test.store, now: test.now)
            return client.bracket(of: bucket.range)
        }
        client.connected(to: NodeProcessID(node: NodeID(1), incarnation: 1), entropy: 1, now: test.now)
        let wrong = try #require(try exchange(epoch: 1 << 60))
        #expect(try exchange(epoch: 5)?.epoch == 1 << 60, "on one connection, epochs only rise")
        client.connected(to: NodeProcessID(node: NodeID(2), incarnation: 1), entropy: 2, now: test.now)
        let right = try #require(try exchange(epoch: 5))
        #expect(right.epoch == 5)
        #expect(right.tag != wrong.tag, "nothing that was held by the wrong epoch can be spent by this one")
        #expect(try exchange(epoch: 4)?.epoch == 5)
    }

    @Test("No answer of an owner makes the arithmetic overflow")
    func extremeAnswers() throws {
        for seed in FuzzRun("holders with extreme answers", usually: 15) {
            var random = SplitMix64(seed: UInt64(seed))
            let test = TestHolder()
            let limits = try [
                Limit(tokens: 1, per: Limit.maximumTolerance, burst: 1), Limit(tokens: 1, per: 1_000, burst: 1 << 50),
                Limit(tokens: 1 << 50, per: 1_000_000, burst: .max), Limit(tokens: 5, per: Self.second, burst: 5),
            ]
            for _ in 0..<40 {
                for _ in 0..<random.below(12) {
                    let limit = random.pick(limits)
                    test.submit(test.bucket(limit), cost: random.pick([0, 1, limit.burst, .max, -1]))
                }
                for report in test.reports() where random.chance(oneIn: 2) {
                    let answer = random.answer(to: report)
                    guard (try? CoordinationMessage.answer(answer).validate()) != nil else { continue }
                    test.holder.receive(answer, store: test.store, now: test.now)
                }
                for limit in limits {
                    let bucket = test.bucket(limit)
                    _ = test.store.table.decide(
                        bucket.id, time: limit.tolerance, tokens: limit.burst, tolerance: limit.tolerance,
                        scaled: test.holder.drift.longest(test.now.ns))
                }
                test.pass(random.pick([10_000_000, 400_000_000]))
                test.store.table.checkInvariants()
            }
        }
    }
}

extension SplitMix64 {
    /// A time that an owner could send, usually an extreme one.
    private mutating func time() -> AxisTime {
        AxisTime(ns: pick([0, 1, -1, 1 << 31, 1 << 60, 1 << 61 - 1, 1 << 62 - 1, AxisTime.never.ns, next63()]))
    }

    private mutating func next63() -> Int64 { Int64(next() >> 3) }

    /// An answer of the right form with random numbers.
    fileprivate mutating func answer(to report: Report) -> Answer {
        var verdicts: [Verdict] = []
        for group in report.items.flatMap(\.waiting) {
            let count = chance(oneIn: 2) ? group.count : 65_536
            let tat = time()
            var verdict = Verdict(
                firstTicket: group.firstTicket, count: count, outcome: chance(oneIn: 4) ? .isolated : .decided,
                admitted: chance(oneIn: 2) ? count : 0, axis: AxisTime(ns: max(0, time().ns) >> 1), tat: tat)
            verdict.refusalTat = chance(oneIn: 2) ? tat : time()
            verdicts.append(verdict)
        }
        return Answer(
            conversation: report.conversation, number: report.number,
            readings: report.items.prefix(RangeID.count).map {
                AxisReading(range: $0.range, epoch: TestHolder.epoch, axis: AxisTime(ns: max(0, time().ns) >> 1))
            },
            items: report.items.map { item in
                let start = time()
                let length = pick([1, 1_000_000, Limit.maximumTolerance])
                return AnswerItem(
                    range: item.range, id: item.id, tat: time(),
                    allowance: chance(oneIn: 2) ? Allowance(start: start, end: start + length) : nil)
            }, verdicts: VerdictBatch(first: 1, verdicts: verdicts))
    }
}
