import LimiterCore
import Testing

@testable import Slots

/// The slots that an embedded client keeps.
@Suite struct SlotShelfTests {
    private var shelf = SlotShelf()
    private let now = ClockTime(ns: 0)
    private let place = SlotShelf.Place(rule: "render", key: "caf\u{e9}", client: "")

    private mutating func grant(_ slot: Int) -> SlotShelf.Lease {
        let id = SlotID(high: 1, low: UInt64(slot))
        shelf.expect(id)
        return SlotShelf.Lease(id: id, slot: slot, generation: 0, place: place, end: now + 1_000_000_000, now: now)
    }

    @Test("A wanted slot goes back, however many were wanted after they had gone", arguments: [true, false])
    mutating func wanted(isWanted: Bool) {
        for i in 0...UInt64(SlotShelf.maximumCount) { _ = shelf.want(SlotID(high: 0, low: i)) }
        let lease = grant(0)
        if isWanted { _ = shelf.want(lease.id) }
        #expect(shelf.keep(lease, now: now) == !isWanted)
    }

    @Test mutating func aKeyWithOtherBytesGetsNoKeptSlot() {
        _ = shelf.keep(grant(0), now: now)
        #expect(shelf.take(.init(rule: "render", key: "cafe\u{301}", client: ""), now: now) == nil)
        #expect(shelf.take(place, now: now)?.generation == 1)
    }

    @Test mutating func generationsNeverReachThoseOfTheNextGrant() {
        var lease = grant(0)
        while shelf.keep(lease, now: now), let next = shelf.take(place, now: now) { lease = next }
        #expect(lease.generation == SlotTable.callersPerGrant - 1)
    }

    @Test mutating func aFullShelfKeepsNoMore() {
        for slot in 0...SlotShelf.maximumCount { _ = shelf.keep(grant(slot), now: now) }
        #expect(shelf.takeOverdue(now: now + SlotShelf.time).count == SlotShelf.maximumCount)
    }
}
