import MillraceBasics
@testable import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

struct DeadlinesTests {
    @Test("Tickets are due in the order of their deadlines, and then of their numbers")
    func order() {
        for seed in 0..<50 as Range<UInt64> {
            var random = SplitMix64(seed: seed)
            var deadlines = Deadlines()
            var expected: [(deadline: Int64, ticket: UInt64)] = []
            for ticket in 0..<200 as Range<UInt64> {
                let deadline = random.within(0...50)
                deadlines.insert(ticket, at: ClockTime(ns: deadline))
                expected.append((deadline, ticket))
                guard random.chance(oneIn: 4) else { continue }
                let now = random.within(0...50)
                let next = expected.indices.min { expected[$0] < expected[$1] }!
                let isDue = expected[next].deadline <= now
                #expect(deadlines.takeDue(at: ClockTime(ns: now)) == (isDue ? expected[next].ticket : nil))
                if isDue { expected.remove(at: next) }
            }
            for (_, ticket) in expected.sorted(by: <) { #expect(deadlines.takeDue(at: ClockTime(ns: 50)) == ticket) }
            #expect(deadlines.takeDue(at: ClockTime(ns: 50)) == nil)
        }
    }

    /// After a failover, the oldest requests get the newest tickets. A sorted list would take minutes here.
    @Test("As many requests as may wait can be asked again at once", .timeLimit(.minutes(1)), .long)
    func atTheLimit() {
        var deadlines = Deadlines()
        for ticket in 0..<UInt64(Holder.maximumWaiting) {
            deadlines.insert(ticket, at: ClockTime(ns: -Int64(ticket)))
        }
        var count = 0
        while deadlines.takeDue(at: ClockTime(ns: 0)) != nil { count += 1 }
        #expect(count == Holder.maximumWaiting)
    }
}
