import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct AccountBatcherTests {
    /// A node with its batcher. Callers are numbers.
    private struct Node: ~Copyable {
        var ledger = Ledger(rule(quota(2)))
        var batcher = AccountBatcher(process: Ledger.process)
        var now = ClockTime(ns: 0)

        /// Returns how many requests were admitted, if that is known at once.
        mutating func ask(_ caller: Int, key: String = "k", isCurrent: Bool = true) -> UInt32? {
            let context = AccountBatcher.Context(room: ampleRoom, drift: .standard, isCurrent: isCurrent)
            let outcome = batcher.submit(
                .request(ledger.request(key: key)), for: .holder(UInt64(caller)), table: ledger.table, context: context,
                now: now)
            return if case .answer(let answer)? = outcome { answer.admitted } else { nil }
        }

        mutating func flush(isTick: Bool = true) -> [AccountBatch] {
            batcher.flush(applied: ledger.index, now: now, isTick: isTick)
        }

        /// Returns the callers that the batch has answered.
        mutating func commit(_ batch: AccountBatch) -> [Int] {
            guard let outcomes = ledger.apply(batch) else { return [] }
            return batcher.applied(batch.number, outcomes: outcomes, clock: ledger.table.clock, now: now)
                .map { if case .holder(let number) = $0 { Int(number) } else { -1 } }
        }
    }

    @Test(arguments: [false, true]) func anIdleNodeAsksTheLogAboutAPlanThatMayHaveEnded(hasEnd: Bool) throws {
        let log = RateLog(rule(rate(), plans: [try Plan(name: "slow", limit: rate(1))]))
        log.edit(.plan("slow"), .until(hasEnd ? .after(hour) : nil, then: nil))
        var (batcher, read) = (AccountBatcher(process: Ledger.process), log.permit(0))
        read.terms = nil
        let context = AccountBatcher.Context(room: ampleRoom, drift: .standard, isCurrent: true)
        let answer = batcher.answer(&read, from: log.ledger.table, context: context, now: ClockTime(ns: 0))
        #expect((answer == nil) == hasEnd)
    }

    /// Of three returns, two are in flight when their process stops. The log gets `arrived` of those all the same.
    @Test(arguments: 0...2) func leftoversCountOnce(arrived: Int) {
        var node = Node()
        node.ledger.follow([rule(quota(100))])
        let context = AccountBatcher.Context(room: ampleRoom, drift: .standard, isCurrent: true)
        _ = node.ask(1)
        let first = node.flush()[0]
        guard case .answer(let answer)? = node.ledger.apply(first)?[0] else { preconditionFailure("no answer") }
        _ = node.batcher.applied(
            first.number, outcomes: [.answer(answer)], clock: node.ledger.table.clock, now: node.now)
        let charge = AccountBatch(
            proposer: NodeProcessID(node: NodeID(2), incarnation: 1), number: 1, after: 0,
            operations: [.request(node.ledger.request(cost: 9))])
        _ = node.ledger.apply(charge)
        var sent: [AccountBatch] = []
        for tokens: Int64 in [1, 2, 4] {
            let returned = AccountReturn(tokens, of: node.ledger.account("k"), node.ledger.limits(), countedBy: answer)
            _ = node.batcher.submit(
                .putBack(returned), for: .nobody, table: node.ledger.table, context: context, now: node.now)
            sent += node.flush()
        }
        _ = node.ask(2)
        let stored = node.batcher.leftovers(applied: node.ledger.index)
        for batch in sent.prefix(arrived) { _ = node.ledger.apply(batch) }
        var proposed = 0
        // The second process finds the file of the first one again.
        for _ in 0..<2 {
            var leftovers = LeftoverBatches(stored)
            while leftovers.remain(beside: node.ledger.table), proposed < 10 {
                for var batch in leftovers.flush(now: node.now) {
                    batch.deadline = Period.latestTime
                    _ = node.ledger.apply(batch)
                }
                proposed += 1
            }
        }
        let used = node.ledger.table.ruling(
            on: node.ledger.request(cost: 0), at: node.ledger.table.clock, drift: .standard
        )
        .answer.windows[0].used
        #expect(sent.count == 2 && proposed == 3 - arrived && used == 3)
    }

    @Test func aBatchThatWasOvertakenCountsOnceUnderANewNumber() {
        var node = Node()
        _ = node.ask(1)
        let first = node.flush()[0]
        _ = node.ask(2)
        let second = node.flush()[0]
        let early = [node.commit(second), node.commit(first), node.commit(second)]
        #expect(early == [[2], [], []])
        let third = node.flush()[0]
        #expect(node.commit(third) == [1])
        var used: [Int64] = []
        KeyImage(of: node.ledger.table.books.store.keys).counters.forEach { used.append($1.used) }
        #expect(used == [2])
    }

    @Test func betweenTicksOperationsWaitForTheBatchInFlight() {
        var node = Node()
        _ = node.ask(1, key: "a")
        let first = node.flush(isTick: false)[0]
        _ = node.ask(2, key: "b")
        #expect(node.flush(isTick: false).isEmpty)
        _ = node.ask(3, key: "c")
        _ = node.commit(first)
        let second = node.flush(isTick: false)[0]
        #expect(node.commit(second) == [2, 3])
    }

    @Test("A call for three permits enters a nearly full queue whole or not at all", arguments: 0...2)
    func nearlyFullQueue(room: Int) {
        var node = Node()
        let context = AccountBatcher.Context(room: ampleRoom, drift: .standard, isCurrent: true)
        let before = AccountBatcher.maximumQueued - room
        for _ in 0..<before {
            _ = node.batcher.submit(.readClock, for: .nobody, table: node.ledger.table, context: context, now: node.now)
        }
        let calls: [LoggedCall] = [["a", "b", "c"], ["d", "e"]].map { keys in
            LoggedCall(keys.map { node.ledger.named(1, key: $0, id: "call \(keys[0])") })
        }
        let outcomes: [AccountOutcome?] = calls.map {
            node.batcher.submit(.call($0), for: .nobody, table: node.ledger.table, context: context, now: node.now)
        }
        let expected: [AccountOutcome?] = calls.indices.map {
            $0 < room ? nil : .call(LoggedCall.Outcome(.undecided(.overloaded), of: calls[$0]))
        }
        #expect(outcomes == expected && node.batcher.pendingCount == before + room)
    }

    @Test func aBatchHasNoMoreRecordsThanAnEntryMay() {
        var node = Node()
        let context = AccountBatcher.Context(room: ampleRoom, drift: .standard, isCurrent: true)
        let call = LoggedCall(["a", "b", "c"].map { node.ledger.request(key: $0) })
        for _ in 0..<2_000 {
            _ = node.batcher.submit(
                .call(call), for: .nobody, table: node.ledger.table, context: context, now: node.now)
        }
        #expect(node.batcher.flush(applied: 0, now: node.now, isTick: true).map(\.operations.count) == [1_365, 635])
    }

    @Test func aLateCopyFromAnEarlierProcessDoesNotCount() {
        var ledger = Ledger(rule(quota(10)))
        let operations: [AccountOperation] = [.request(ledger.request())]
        let old = AccountBatch(proposer: Ledger.process, number: 5, after: 0, operations: operations)
        var new = AccountBatch(
            proposer: NodeProcessID(node: NodeID(1), incarnation: 8), number: 1, after: 0, operations: operations)
        #expect(ledger.apply(old) != nil)
        #expect(ledger.apply(new) == nil)
        new.after = ledger.index
        #expect(ledger.apply(new) != nil)
        #expect(ledger.apply(old) == nil)
        #expect(ledger.apply(new) == nil)
    }

    @Test func onlyANodeThatKnowsTheTimeRefusesWithoutTheLog() {
        var node = Node()
        for caller in 0..<3 { #expect(node.ask(caller) == nil) }
        let batch = node.flush()[0]
        #expect(node.commit(batch) == [0, 1, 2])
        #expect(node.ask(3) == 0)
        node.now = node.now + 2 * second
        #expect(node.ask(4) == nil)
        let next = node.flush()[0]
        _ = node.commit(next)
        #expect(node.ask(5, isCurrent: false) == nil)
    }

    @Test func aSnapshotEndsTheBatchesThatItContains() {
        var node = Node()
        _ = node.ask(1)
        let batch = node.flush()[0]
        _ = node.ledger.apply(batch)
        let lost = node.batcher.restored(node.ledger.table)
        #expect(lost.map(\.outcome) == [.answer(AccountAnswer(.undecided(.timeout)))])
        node.batcher.repeatBatches()
        #expect(node.flush().isEmpty)
    }

    @Test func theLeaderStampsWhatAMajorityHasReached() {
        let (voters, now) = ([1, 2, 3].map { NodeID($0) }, ClockTime(ns: 5 * second))
        var clocks = WallClocks(now: now)
        clocks.heard(newYear + 3_650 * day, from: voters[0], now: now)
        #expect(clocks.stamp(voters: voters, drift: .standard, now: now) == nil)
        clocks.heard(newYear, from: voters[1], now: now)
        clocks.heard(newYear - day, from: voters[2], now: now)
        clocks.receivedEntries(now: now + second / 2)
        let reading = clocks.stamp(voters: voters, drift: .standard, now: now + second)
        #expect(reading?.wall == newYear + second && reading?.passed == DriftBound.standard.shortest(second / 2))
        #expect(clocks.stamp(voters: voters, drift: .standard, now: now + 3 * second) == nil)
    }

    @Test func noDamagedBatchReachesATrap() throws {
        var ledger = Ledger(rule(quota(50, .calendar(.week)), blockFor: hour))
        var random = SplitMix64(seed: 3)
        let window = try CallerWindow(tokens: 9, end: .after(hour), options: [.isBounded, .saturates, .followsEnd])
        var turn = GivenUpTurn(IdempotencyKey("a"), of: ledger.account("k"), due: .max)
        turn.tokens = GivenUpTurn.Tokens(rate: Reserved(id: 1, life: 0, caller: 0, cost: 1, parts: []), quotas: nil)
        let operations: [AccountOperation] = [
            .request(ledger.request(3, cost: 1 << 59, want: 1 << 59, purpose: .charge)),
            .request(ledger.request(want: 5, window: window)), .lockOut(ledger.account("k"), rule: 1),
            .putBack(
                AccountReturn(account: ledger.account("k"), limits: ledger.limits(), tokens: 1 << 62, time: newYear)),
            .change(KeyRequest(rule: "api", key: [1], action: .grant(1 << 59)), by: .unknown),
        ]
        var applied = 0
        for number in 1...3_000 as ClosedRange<UInt64> {
            var writer = ByteWriter()
            var whole = AccountBatch(proposer: Ledger.process, number: number, after: .max, operations: operations)
            // Every other batch has log format 11.
            if number % 2 == 0 { (whole.operations, whole.deadline) = (operations + [.giveUp(turn)], 1 << 60) }
            writer.write(whole)
            var bytes = writer.bytes
            // The proposer and the number stay, so that later batches count.
            for _ in 0..<2 {
                bytes[28 + Int(random.next(below: UInt64(bytes.count - 28)))] = UInt8(random.next() >> 56)
            }
            var reader = ByteReader(bytes)
            guard let batch = try? reader.readAccountBatch() else { continue }
            if ledger.table.apply(batch, at: number, drift: .standard) != nil { applied += 1 }
        }
        #expect(applied > 500)
        try ledger.restart()
    }
}
