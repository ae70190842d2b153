import MillraceLimiterCore
import MillraceSlots
import Testing

/// What a node answers when two things happen to the same slot at once.
@Suite struct SlotRaceTests {
    private var batcher = SlotBatcher(incarnation: 1)
    private var table = SlotTable()
    private let directory: RuleDirectory
    private var now = ClockTime(ns: 0)
    private var index: UInt64 = 0
    private let first = SlotID(high: 0, low: 1)
    private let second = SlotID(high: 0, low: 2)

    /// The first caller has the only slot.
    init() throws {
        let rule = try Rule(name: "r", limit: .unlimited).limiting(to: Concurrency(slots: 1, lease: 1_000_000_000))
        directory = RuleDirectory(
            rules: [VersionedRule(rule: rule, version: 1)], hash: KeyedHash(secret: (1, 2)), drift: .standard)
        take(first, 1)
        _ = commit()
    }

    private mutating func take(_ id: SlotID, _ number: UInt64) {
        submit(.take(id, rule: "r", key: [1], client: "", wait: 60_000_000_000), number)
    }

    private mutating func submit(_ request: SlotRequest, _ number: UInt64) {
        batcher.submit(request, number: number, directory: directory, table: table, now: now)
    }

    private mutating func apply(_ operations: [SlotOperation], batch: UInt64? = nil) {
        index += 1
        var events: [SlotEvent] = []
        for operation in operations { events += table.apply(operation, at: index) { _ in 1 } }
        batcher.applied(events, batch: batch, at: index, table: table, now: now)
    }

    private mutating func commit() -> [UInt64: SlotAnswer] {
        for (number, operations) in batcher.flush(now: now) { apply(operations, batch: number) }
        return Dictionary(uniqueKeysWithValues: batcher.takeAnswers().map { ($0.number, $0.answer) })
    }

    @Test mutating func aRenewalInTheEntryThatEndsTheLeaseFails() {
        now = now + 2_000_000_000
        batcher.lead(processes: nil, table: table, now: now)
        submit(.renew(first), 2)
        #expect(commit() == [2: .unknown])
    }

    @Test mutating func aClaimThatIsGivenBackNoLongerWaits() {
        take(second, 2)
        _ = commit()
        submit(.giveBack(second), 3)
        #expect(commit() == [2: .unknown, 3: .givenBack])
    }

    @Test mutating func aSlotThatEndsBeforeItsCallerHearsOfItIsTakenAgain() {
        take(second, 2)
        _ = commit()
        now = now + 900_000_000
        apply([.giveBack(first)])
        apply([.expire(second, since: index)])
        #expect(commit() == [:])
        #expect(commit()[2] != nil)
        #expect(table.grant(of: second) != nil)
    }
}
