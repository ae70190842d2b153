import LimiterCore
import Testing

@testable import Slots

/// What a node does with its callers while the log answers nothing.
@Suite struct SlotDeskTests {
    private var desk = SlotDesk(incarnation: 1)
    private let table = SlotTable()
    private let directory = RuleDirectory(rules: [], hash: KeyedHash(secret: (1, 2)), drift: .standard)
    private var next: UInt64 = 0

    private mutating func renew(_ count: Int, at now: ClockTime) -> [SlotAnswer] {
        for _ in 0..<count {
            next += 1
            desk.submit(.renew(SlotID(high: 0, low: next)), number: next, directory: directory, table: table, now: now)
        }
        return desk.takeAnswers().map(\.answer)
    }

    @Test("As many callers wait as there is room for, and the next one hears that the node is overloaded")
    mutating func callers() {
        #expect(renew(SlotDesk.maximumCallers, at: ClockTime(ns: 0)) == [])
        #expect(renew(1, at: ClockTime(ns: 0)) == [.unavailable(.overloaded)])
    }

    @Test("One slot can be renewed 16 times at once, and not once more")
    mutating func repetitions() {
        for number in 1...UInt64(SlotDesk.maximumPerSlot + 1) {
            desk.submit(
                .renew(SlotID(high: 0, low: 1)), number: number, directory: directory, table: table,
                now: ClockTime(ns: 0))
        }
        #expect(desk.takeAnswers().map(\.answer) == [.unavailable(.overloaded)])
    }

    @Test("Without a leader, callers come and go, and what they wanted does not pile up")
    mutating func queue() {
        let half = SlotDesk.maximumQueued / 2
        #expect(renew(half, at: ClockTime(ns: 0)) == [])
        desk.tick(table: table, now: ClockTime(ns: SlotDesk.logTimeout))
        #expect(desk.takeAnswers().count == half && desk.waitingCount == 0)
        #expect(renew(half, at: ClockTime(ns: SlotDesk.logTimeout)) == [])
        #expect(renew(1, at: ClockTime(ns: SlotDesk.logTimeout)) == [.unavailable(.overloaded)])
        // Two batches are on their way now, which makes room for others.
        #expect(desk.flush(now: ClockTime(ns: SlotDesk.logTimeout)).count == SlotDesk.maximumBatches)
        #expect(renew(1, at: ClockTime(ns: SlotDesk.logTimeout)) == [])
    }
}
