import MillraceLimiterCore
import Testing

@testable import MillraceSlots

/// The slots that an embedded client keeps.
@Suite struct SlotCacheTests {
    private var slotCache = SlotCache()
    private let now = ClockTime(ns: 0)
    private let place = SlotCache.Place(rule: "render", key: "caf\u{e9}", client: "")

    private mutating func grant(_ slot: Int) -> SlotCache.Lease {
        let id = SlotID(high: 1, low: UInt64(slot))
        slotCache.expect(id)
        return SlotCache.Lease(id: id, slot: slot, generation: 0, place: place, end: now + 1_000_000_000, now: now)
    }

    @Test("A wanted slot goes back, however many were wanted after they had gone", arguments: [true, false])
    mutating func wanted(isWanted: Bool) {
        for i in 0...UInt64(SlotCache.maximumCount) { _ = slotCache.want(SlotID(high: 0, low: i)) }
        let lease = grant(0)
        if isWanted { _ = slotCache.want(lease.id) }
        #expect(slotCache.keep(lease, now: now) == !isWanted)
    }

    @Test mutating func aKeyWithOtherBytesGetsNoKeptSlot() {
        _ = slotCache.keep(grant(0), now: now)
        #expect(slotCache.take(.init(rule: "render", key: "cafe\u{301}", client: ""), now: now) == nil)
        #expect(slotCache.take(place, now: now)?.generation == 1)
    }

    @Test mutating func generationsNeverReachThoseOfTheNextGrant() {
        var lease = grant(0)
        while slotCache.keep(lease, now: now), let next = slotCache.take(place, now: now) { lease = next }
        #expect(lease.generation == SlotTable.callersPerGrant - 1)
    }

    @Test mutating func aFullShelfKeepsNoMore() {
        for slot in 0...SlotCache.maximumCount { _ = slotCache.keep(grant(slot), now: now) }
        #expect(slotCache.takeOverdue(now: now + SlotCache.time).count == SlotCache.maximumCount)
    }
}
