@testable import MillraceClusterState
@testable import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import Raft
import Testing

/// A node's conversations with its clients, event by event. `EmbeddedClientTests` check the promise in virtual time.
struct LenderTests {
    /// A store with one table.
    private final class Store: AllowanceStore {
        var table = AllowanceTable(capacity: 64)
        func withTable<Result>(for id: BucketID, _ body: (inout AllowanceTable) -> Result) -> Result { body(&table) }
        func withEachTable(_ body: (inout AllowanceTable) -> Void) { body(&table) }
    }

    /// A node that holds an allowance of 40 tokens, of 1 ms each, for one bucket whose owner is another node.
    private final class Node {
        let store = Store()
        var holder = Holder(.node(ofCluster: 3), seed: 1, requestTimeout: 1_000_000_000, isolationAfter: 2_000_000_000)
        var lender = Lender()
        let directory: RuleDirectory
        let bucket: RequestedBucket
        let start: Int64 = 5_000_000_000
        static let version: UInt64 = 11
        static let token: Int64 = 1_000_000

        init() throws {
            let rule = try Rule(name: "r", limit: Limit(tokens: 1_000, per: 1_000_000_000, burst: 1_000))
            directory = RuleDirectory(
                rules: [VersionedRule(rule: rule, version: Node.version)], hash: KeyedHash(secret: (1, 2)),
                drift: DriftBound(partsPerBillion: 500_000))
            bucket = directory.bucket(rule: Array("r".utf8).span.bytes, key: Array("k".utf8).span.bytes)!
            holder.directory = directory
            var state = ReplicatedState()
            let all = RangeID.all.map { Assignment(range: $0, replaces: 0, node: NodeID(2), incarnation: 7) }
            let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
            holder.applied(state.apply(.genesis(genesis), at: 1), state: state, now: ClockTime(ns: 0))
            holder.applied(state.apply(.assign(all), at: 2), state: state, now: ClockTime(ns: 0))
            // One request of its own, which the owner admits and answers with an allowance.
            holder.submit(
                PendingRequest(bucket: bucket, key: Array("k".utf8), cost: 1, number: 1), sink: 0, now: ClockTime(ns: 1)
            )
            let report = holder.reportsDue(store: store, now: ClockTime(ns: 2))[0].report
            let allowance = Allowance(
                start: AxisTime(ns: start + 900 * Node.token), end: AxisTime(ns: start + 940 * Node.token))
            holder.receive(
                Answer(
                    conversation: report.conversation, number: report.number,
                    readings: [AxisReading(range: bucket.range, epoch: 2, axis: AxisTime(ns: start))],
                    items: [AnswerItem(range: bucket.range, id: bucket.id, tat: allowance.end, allowance: allowance)],
                    verdicts: VerdictBatch(
                        first: 1,
                        verdicts: [
                            Verdict(
                                firstTicket: 1, count: 1, outcome: .decided, admitted: 1, axis: AxisTime(ns: start),
                                tat: AxisTime(ns: start + Node.token))
                        ])), store: store, now: ClockTime(ns: 3))
            _ = holder.takeDecided()
        }

        func item(
            used: Int64 = 0, want: Int64 = 0, _ waiting: [WaitingGroup] = [], version: UInt64 = Node.version
        ) -> ReportItem {
            var item = ReportItem(
                range: bucket.range, id: bucket.id, terms: bucket.terms, used: used, want: want, waiting: waiting)
            item.name = ItemName(rule: Array("r".utf8), version: version, key: Array("k".utf8))
            return item
        }

        func report(_ number: UInt64, _ items: [ReportItem], conversation: UInt64 = 9) -> Answer? {
            lender.receive(
                Report(conversation: conversation, number: number, verdictsSeen: 0, items: items),
                from: ClientID(conversation),
                holder: &holder, store: store, applied: 20, now: ClockTime(ns: 10))
        }

        var held: Int64 {
            store.table.held(bucket.id, scaled: DriftBound(partsPerBillion: 500_000).longest(10)) / Node.token
        }
    }

    private func group(_ first: UInt64, _ count: UInt32, tokens: Int64 = 1) -> WaitingGroup {
        WaitingGroup(firstTicket: first, count: count, time: tokens * Node.token, maximumWait: 0)
    }

    @Test func aLentSpanLeavesTheNodesTable() throws {
        let node = try Node()
        #expect(node.held == 40)
        let answer = try #require(node.report(1, [node.item(want: 10 * Node.token)]))
        let lent = try #require(answer.items.first?.allowance)
        #expect(lent.end - lent.start == 10 * Node.token)
        #expect(lent.start.ns == node.start + 900 * Node.token)
        #expect(node.held == 30)
        // The answer has the node's bracket, which is wider than the owner's reading.
        #expect(answer.readings.count == 1 && answer.readings[0].epoch == 2)
        #expect(answer.readings[0].axis.ns >= node.start)
    }

    @Test func aRepeatedReportGetsTheSameAnswer() throws {
        let node = try Node()
        let first = node.report(1, [node.item(want: 10 * Node.token)])
        let again = node.report(1, [node.item(want: 10 * Node.token)])
        #expect(first != nil && first == again)
        #expect(node.held == 30)
        _ = node.report(2, [])
        #expect(node.report(1, [node.item(want: 10 * Node.token)]) == nil)
        #expect(node.held == 30)
    }

    @Test func waitingRequestsComeFirst() throws {
        let node = try Node()
        let answer = try #require(node.report(1, [node.item(want: 100 * Node.token, [group(1, 35)])]))
        #expect(answer.verdicts.verdicts.map(\.admitted) == [35])
        let lent = try #require(answer.items.first?.allowance)
        #expect(lent.end - lent.start == 5 * Node.token)
        #expect(node.held == 0)
    }

    @Test func theOwnerIsAskedIfTheNodeCannotDecide() throws {
        let node = try Node()
        let answer = try #require(node.report(1, [node.item([group(1, 50)])]))
        #expect(answer.verdicts.verdicts.map(\.admitted) == [40])
        #expect(node.lender.waitingCount == 10)
        let toOwner = node.holder.reportsDue(store: node.store, now: ClockTime(ns: 100_000_000))
        #expect(toOwner.count == 1)
        let forwarded = try #require(toOwner.first?.report.items.first)
        #expect(forwarded.waiting.map(\.count) == [10])
        #expect(forwarded.name == nil)
    }

    @Test func aClientIsToldToRepeatARequestForAnUnknownRule() throws {
        let node = try Node()
        let answer = try #require(node.report(1, [node.item([group(1, 3)], version: 21)]))
        #expect(answer.verdicts.verdicts.map(\.outcome) == [.notOwner])
        #expect(node.held == 40)
    }

    @Test func aRequestUnderAnEarlierVersionCountsUnderThePresentOne() throws {
        let node = try Node()
        let earlier = RuleDirectory(
            rules: [VersionedRule(rule: node.directory.rules[0].rule, version: 5)], hash: node.directory.hash,
            drift: node.directory.drift)
        var item = node.item([group(1, 3)], version: 5)
        item.id = earlier.bucket(rule: Array("r".utf8).span.bytes, key: Array("k".utf8).span.bytes)!.id
        #expect(node.report(1, [item])?.verdicts.verdicts.isEmpty == true)
        let forwarded = node.holder.reportsDue(store: node.store, now: ClockTime(ns: 100_000_000))
        #expect(forwarded.isEmpty && node.held == 37)
    }

    /// Otherwise the owner would keep lending a flood what is now reserved for critical requests.
    @Test func usageIsReportedWithAReserveThatWasAddedSince() throws {
        let node = try Node()
        let rule = try node.directory.rules[0].rule.reserving(percentForCritical: 50)
        node.holder.directory = RuleDirectory(
            rules: [VersionedRule(rule: rule, version: Node.version)], hash: node.directory.hash,
            drift: node.directory.drift)
        _ = node.report(1, [node.item(used: 3)])
        let forwarded = node.holder.reportsDue(store: node.store, now: ClockTime(ns: 100_000_000))
        #expect(forwarded.first?.report.items.first?.terms.criticalReserve == 500 * Node.token)
    }

    /// The node would hold an allowance by the wrong limit, and admit others from it.
    @Test func aWrongLimitIsNotBelieved() throws {
        let node = try Node()
        var (larger, faster, other) = (node.item([group(1, 3)]), node.item([group(1, 3)]), node.item([group(1, 3)]))
        larger.terms.tolerance *= 1_000
        faster.terms.emissionInterval /= 1_000
        other.name?.key = [1]
        for (i, item) in [larger, faster, other].enumerated() {
            let answer = node.report(UInt64(i + 1), [item], conversation: UInt64(20 + i))
            #expect(answer?.verdicts.verdicts.map(\.outcome) == [.notOwner], "\(item)")
        }
        #expect(node.held == 40)
    }

    @Test func aClientCanHaveTheMaximumNumberOfWaitingRequests() throws {
        let node = try Node()
        node.store.table.discardAll()
        let most = UInt32(Lender.maximumWaitingPerClient)
        let answer = try #require(node.report(1, [node.item([group(1, most)])]))
        #expect(answer.verdicts.verdicts.isEmpty)
        let more = try #require(node.report(2, [node.item([group(UInt64(most) + 1, 1)])]))
        #expect(more.verdicts.verdicts.map(\.outcome) == [.overloaded])
        // Another client is not affected.
        let other = try #require(node.report(1, [node.item([group(1, 1)])], conversation: 10))
        #expect(other.verdicts.verdicts.isEmpty)
        #expect(node.lender.waitingCount == Int(most) + 1)
    }

    /// However many clients ask, others find a place, and half of the places are left to the node's own callers.
    @Test func greedyClientsLeavePlacesToOthers() throws {
        let node = try Node()
        node.store.table.discardAll()
        func isRefused(_ conversation: UInt64, _ count: UInt32) throws -> Bool {
            node.lender.tick()
            let answer = try #require(node.report(1, [node.item([group(1, count)])], conversation: conversation))
            return answer.verdicts.verdicts.map(\.outcome) == [.overloaded]
        }
        let most = UInt32(Lender.maximumWaitingPerClient)
        // After the third client as many places are free as each of them has.
        #expect(
            try (10..<18).map { try isRefused($0, most) } == [false, false, false, true, true, true, true, true])
        #expect(node.lender.waitingCount == Lender.maximumWaiting - Int(most))
        #expect(try isRefused(20, most / 2 + 1))
        #expect(try !isRefused(21, most / 2))
        #expect(try !isRefused(22, 1))
        #expect(node.lender.waitingCount < Lender.maximumWaiting)
    }

    @Test func aNewConversationReplacesTheLongestSilentOne() throws {
        let node = try Node()
        for conversation in 1...UInt64(Lender.maximumClients) { _ = node.report(1, [], conversation: conversation) }
        #expect(node.lender.conversationCount == Lender.maximumClients)
        _ = node.report(1, [], conversation: 5_000)
        #expect(node.lender.conversationCount == Lender.maximumClients)
        // The first one is forgotten: its report is new once more.
        #expect(node.report(1, [node.item(want: Node.token * 2)], conversation: 1)?.items.first?.allowance != nil)
    }

    @Test func clientsGetDecisionsWithTheSameNumbersAsNodes() throws {
        // The client hears the owner's decision with the same numbers as the node.
        for (outcome, retry) in [(Decision.Outcome.allowed, Int64(-1)), (.limited, 3 * Node.token)] {
            let node = try Node()
            node.store.table.discardAll()
            var client = Holder(.client(), seed: 3, requestTimeout: 1_000_000_000, isolationAfter: 2_000_000_000)
            client.directory = node.directory
            client.connected(to: NodeProcessID(node: NodeID(1), incarnation: 1), entropy: 1, now: ClockTime(ns: 0))
            client.submit(
                PendingRequest(bucket: node.bucket, key: Array("k".utf8), cost: 4, number: 8), sink: 0,
                now: ClockTime(ns: 1))
            let report = client.reportsDue(store: node.store, now: ClockTime(ns: 1))[0]
                .report
            _ = node.lender.receive(
                report, from: ClientID(1), holder: &node.holder, store: node.store,
                applied: 20, now: ClockTime(ns: 10))
            var decision: Decision =
                outcome == .allowed
                ? .admitted(limit: 1_000) : .refused(by: .rate, wait: .nanoseconds(retry), limit: 1_000)
            decision.resetAfter = outcome == .allowed ? 500 * Node.token : 999 * Node.token
            decision.remaining = outcome == .allowed ? 500 : 1
            node.lender.decided(
                Holder.Decided(sink: Holder.clientSink, number: 1, decision: decision), now: ClockTime(ns: 15))
            guard case .verdicts(let conversation, let batch) = node.lender.takePending().first?.message else {
                Issue.record("no verdict")
                continue
            }
            client.receive(verdicts: batch, conversation: conversation, store: node.store, now: ClockTime(ns: 20))
            let decided = client.takeDecided()
            #expect(decided.map(\.decision) == [decision])
            #expect(decided.map(\.number) == [8])
        }
    }

    @Test("Allowances are divided by weight, and the node asks with the weight of all that go short")
    func weights() throws {
        func first(_ weight: UInt32, of others: [UInt32]) throws -> Int64 {
            let node = try Node()
            for (i, other) in others.enumerated() {
                var item = node.item()
                (item.weight, item.refused) = (other, 1)
                _ = node.report(1, [item], conversation: 100 + UInt64(i))
            }
            var item = node.item(want: 40 * Node.token)
            item.weight = weight
            let answer = try #require(node.report(1, [item]))
            let allowance = try #require(answer.items.first?.allowance)
            return (allowance.end - allowance.start) / Node.token
        }
        #expect(try first(1, of: []) == 40)
        #expect(try first(1, of: [1]) == 20)
        #expect(try first(3, of: [1]) == 30)
        #expect(try first(1, of: [3, 4]) == 5)
        #expect(try first(100, of: [100, 100, 100]) == 10)

        let node = try Node()
        let at = ClockTime(ns: 20)
        #expect(node.holder.weight(of: node.bucket.id, now: at) == 1)
        var item = node.item()
        (item.weight, item.refused) = (5, 1)
        _ = node.report(1, [item])
        #expect(node.holder.weight(of: node.bucket.id, now: at) == 5)
        item.weight = 100
        _ = node.report(1, [item], conversation: 10)
        #expect(node.holder.weight(of: node.bucket.id, now: at) == 105)
        // A client that gets what it wants does not count.
        item = node.item(want: Node.token)
        item.weight = 50
        _ = node.report(1, [item], conversation: 11)
        #expect(node.holder.weight(of: node.bucket.id, now: at) == 105)
        #expect(node.holder.weight(of: node.bucket.id, now: ClockTime(ns: 1_000_000_010)) == 1)
    }

    @Test("A client that is ahead cannot use the closed part at the owner either")
    func aheadAndForwarded() throws {
        let node = try Node()
        var unsatisfied = node.item()
        unsatisfied.refused = 1
        _ = node.report(1, [unsatisfied], conversation: 50)
        _ = node.report(1, [node.item(want: 20 * Node.token)])
        let answer = try #require(node.report(2, [node.item([group(1, 30)])]))
        #expect(node.lender.waitingCount > 0)
        let report = try #require(
            node.holder.reportsDue(store: node.store, now: ClockTime(ns: 60_000_000)).first)
        #expect(report.report.items[0].waiting.map(\.closed) == [20 * Node.token])
        #expect(answer.verdicts.verdicts.isEmpty)
    }
}
