import MillraceLimiterCore
import Testing

@testable import MillraceSlots

/// The slots that a node keeps.
@Suite struct SpareSlotTests {
    private var batcher = SlotBatcher(incarnation: 1)
    private var table = SlotTable()
    private let directory: RuleDirectory
    private var now = ClockTime(ns: 0)
    private var number: UInt64 = 0
    private let earlier = SlotID(high: 0, low: 2)

    /// Two callers have followed each other, so the node keeps one of the two slots.
    init() throws {
        let rule = try Rule(name: "r", limit: .unlimited).limiting(to: Concurrency(slots: 2, lease: 1_000_000_000))
        directory = RuleDirectory(
            rules: [VersionedRule(rule: rule, version: 1)], hash: KeyedHash(secret: (1, 2)), drift: .standard)
        for caller in 1...2 {
            _ = take(caller)
            commit()
            _ = submit(.giveBack(SlotID(high: 0, low: UInt64(caller))))
            commit()
            #expect(table.count == caller - 1)
        }
    }

    private mutating func take(_ caller: Int, client: String = "") -> SlotAnswer? {
        submit(.take(SlotID(high: 0, low: UInt64(caller)), rule: "r", key: [1], client: client, wait: 0))
    }

    /// Returns the answer if it needs no commit.
    private mutating func submit(_ request: SlotRequest) -> SlotAnswer? {
        number += 1
        let spare = SlotID(high: 1, low: number)
        batcher.submit(request, number: number, spare: spare, directory: directory, table: table, now: now)
        return batcher.takeAnswers().first?.answer
    }

    @discardableResult private mutating func commit() -> [SlotAnswer] {
        while let (batch, operations) = batcher.flush(now: now).first {
            var events: [SlotEvent] = []
            for operation in operations { events += table.apply(operation, at: batch) { _ in 2 } }
            batcher.applied(events, batch: batch, at: batch, table: table, now: now)
        }
        return batcher.takeAnswers().map(\.answer)
    }

    @Test mutating func theNextCallerNeedsNoMessageAndTheEarlierOneCannotFreeItsSlot() {
        now = now + 50_000_000
        guard case .granted(_, _, let lease, let id?) = take(3) else {
            Issue.record("the node has kept no slot")
            return
        }
        #expect(batcher.isSettled && lease < 950_000_000 && lease > 900_000_000)
        _ = submit(.giveBack(earlier))
        #expect(commit() == [.unknown])
        #expect(table.grant(of: id) != nil)
        #expect(take(4) == nil)
    }

    @Test mutating func aSpareGoesBackWhenAnotherClientTakesTheLastFreeSlot() {
        #expect(take(3, client: "other") == nil)
        commit()
        #expect(table.count == 1 && table.grant(of: SlotID(high: 0, low: 3)) != nil)
    }

    @Test(arguments: [true, false]) mutating func aSpareGoesBackInTime(hasClockJumped: Bool) {
        if hasClockJumped { batcher.distrustClock(now: now) } else { now = now + SlotCache.time }
        batcher.tick(table: table, now: now)
        commit()
        #expect(table.count == 0)
    }

    @Test mutating func aQueueTurnsCallersAwayOnlyAfterOneHasWaitedInVain() {
        for caller in 3...5 { _ = take(caller) }
        commit()
        #expect(take(6) == nil, "another node may be about to give back a spare")
        commit()
        now = now + SlotCache.time
        batcher.tick(table: table, now: now)
        #expect(batcher.takeAnswers().map(\.answer) == [.refused(.full), .refused(.full)])
        #expect(take(7) == .refused(.full))
    }

    private func claim(_ client: Int) -> SlotClaim {
        SlotClaim(
            id: earlier, rule: "r", pool: BucketID(high: 1, low: 0), client: (hash: UInt64(client), weight: 1),
            lease: Concurrency.defaultLease, origin: 1)
    }

    @Test(arguments: [
        (SpareSlots.maximumPlaces, 2_000, SpareSlots.maximumCount), (SpareSlots.maximumPlaces + 1, 2_000, 0),
        (1, 3, 1), (1, 20, 5),
    ])
    func limits(places: Int, slots: Int, kept: Int) {
        var spares = SpareSlots()
        for client in 0..<places { _ = spares.replace(claim(client), by: earlier, slots: 2, now: now) }
        _ = spares.take(for: claim(0), table: table, now: now)
        for _ in 0...SpareSlots.maximumCount { _ = spares.replace(claim(0), by: earlier, slots: slots, now: now) }
        #expect(spares.takeAll().count == kept)
    }
}
