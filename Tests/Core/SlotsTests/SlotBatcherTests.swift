import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSlots

/// What a node does with its callers while the log answers nothing.
@Suite struct SlotBatcherTests {
    private var batcher = SlotBatcher(incarnation: 1)
    private let table = SlotTable()
    private let directory = RuleDirectory(rules: [], hash: KeyedHash(secret: (1, 2)), drift: .standard)
    private var next: UInt64 = 0

    private mutating func renew(_ count: Int, at now: ClockTime) -> [SlotAnswer] {
        for _ in 0..<count {
            next += 1
            batcher.submit(
                .renew(SlotID(high: 0, low: next)), number: next, directory: directory, table: table, now: now)
        }
        return batcher.takeAnswers().map(\.answer)
    }

    @Test("As many callers wait as there is room for, and the next one hears that the node is overloaded")
    mutating func callers() {
        #expect(renew(SlotBatcher.maximumCallers, at: ClockTime(ns: 0)) == [])
        #expect(renew(1, at: ClockTime(ns: 0)) == [.unavailable(.overloaded)])
    }

    private func directory(slots: Int) throws -> RuleDirectory {
        let rules = try ["greedy", "modest"].map { name in
            VersionedRule(
                rule: try Rule(name: name, limit: .unlimited).limiting(to: Concurrency(slots: slots)), version: 1)
        }
        return RuleDirectory(rules: rules, hash: KeyedHash(secret: (1, 2)), drift: .standard)
    }

    private mutating func take(_ rule: String, in directory: RuleDirectory, table: SlotTable) {
        next += 1
        let request = SlotRequest.take(
            SlotID(high: 1, low: next), rule: rule, key: [1], client: "", wait: Rule.maximumDelay)
        batcher.submit(request, number: next, directory: directory, table: table, now: ClockTime(ns: 0))
    }

    @Test("Only half of the places are for callers that wait for an hour, so others can still renew their slots")
    mutating func patientCallers() throws {
        let directory = try directory(slots: 1)
        for _ in 0...SlotBatcher.maximumPatientCallers { take("greedy", in: directory, table: table) }
        batcher.tick(table: table, now: ClockTime(ns: SlotBatcher.logTimeout))
        #expect(batcher.takeAnswers().map(\.number) == [next])
        #expect(batcher.waitingCount == SlotBatcher.maximumPatientCallers)
        #expect(renew(1, at: ClockTime(ns: SlotBatcher.logTimeout)) == [])
    }

    @Test("The last places in the table are kept for rules that have few", .long)
    mutating func greedyRule() throws {
        let directory = try directory(slots: 1)
        var table = SlotTable()
        func add(_ i: Int) {
            let claim = SlotClaim(
                id: SlotID(high: 2, low: UInt64(i)), rule: "greedy", pool: BucketID(high: 1, low: UInt64(i)),
                client: (hash: 1, weight: 1), lease: 1_000_000_000, origin: 1)
            _ = table.apply(.take(claim), at: 1) { _ in 1 }
        }
        for i in 1..<SlotTable.maximumClaims - SlotBatcher.keptClaims { add(i) }
        take("greedy", in: directory, table: table)
        #expect(batcher.takeAnswers().isEmpty)
        add(0)
        take("modest", in: directory, table: table)
        take("greedy", in: directory, table: table)
        #expect(batcher.takeAnswers().map { "\($0.number) \($0.answer == .refused(.tooMany))" } == ["3 true"])
    }

    @Test("One slot can be renewed 16 times at once, and not once more")
    mutating func repetitions() {
        for number in 1...UInt64(SlotBatcher.maximumPerSlot + 1) {
            batcher.submit(
                .renew(SlotID(high: 0, low: 1)), number: number, directory: directory, table: table,
                now: ClockTime(ns: 0))
        }
        #expect(batcher.takeAnswers().map(\.answer) == [.unavailable(.overloaded)])
    }

    @Test("Without a leader, callers come and go, and what they wanted does not pile up")
    mutating func queue() {
        let half = SlotBatcher.maximumQueued / 2
        #expect(renew(half, at: ClockTime(ns: 0)) == [])
        batcher.tick(table: table, now: ClockTime(ns: SlotBatcher.logTimeout))
        #expect(batcher.takeAnswers().count == half && batcher.waitingCount == 0)
        #expect(renew(half, at: ClockTime(ns: SlotBatcher.logTimeout)) == [])
        #expect(renew(1, at: ClockTime(ns: SlotBatcher.logTimeout)) == [.unavailable(.overloaded)])
        // Two batches are on their way now, which makes room for others.
        #expect(batcher.flush(now: ClockTime(ns: SlotBatcher.logTimeout)).count == SlotBatcher.maximumBatches)
        #expect(renew(1, at: ClockTime(ns: SlotBatcher.logTimeout)) == [])
    }
}
