import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct HoldsTests {
    @Test func theTotalsAreThoseOfAWalkThroughAllReservations() {
        var (holds, random) = (Holds(), SplitMix64(seed: 1))
        var open: [(reserved: Reserved, deadline: Int64)] = []
        let (account, counter) = (BucketID(high: 1, low: 1), BucketID(high: 2, low: 2))
        for now in 1...3_000 as ClosedRange<Int64> {
            switch random.below(20) {
            case 0..<11:
                var part = Reserved.Part(account: account, rule: 1, cost: Int64(random.below(9)))
                (part.time, part.counters, part.credits) = (now - Int64(random.below(3)), [counter], part.cost / 2)
                let reserved = Reserved(id: UInt64(now), life: 0, caller: 0, cost: part.cost, parts: [part, part])
                open.append((reserved, now + Int64(random.below(400))))
                let isAdded: Bool = holds.add(reserved, until: open.last!.deadline)
                #expect(isAdded)
            case 11 where now % 7 == 0:
                holds.update(of: account) { $0.apply(.forgetCounter(counter, since: now - 20), to: account) }
                for i in open.indices { open[i].reserved.apply(.forgetCounter(counter, since: now - 20), to: account) }
            default:
                if !open.isEmpty {
                    _ = holds.settle(open.remove(at: random.below(open.count)).reserved.id, remembers: true)
                }
            }
            var moment = Moment()
            moment.clock.steady = now
            _ = holds.takeExpired(at: moment)
            open.removeAll { $0.deadline <= now }
            let start: Int64 = now - Int64(random.below(300))
            let counting = open.filter { $0.reserved.parts[0].counters == [counter] }
            let inWindow = counting.filter { $0.reserved.parts[0].time >= start }
            let parts: [Reserved.Part] = inWindow.flatMap(\.reserved.parts)
            let sums: (Int64, Int64) = (parts.reduce(0) { $0 + $1.cost }, parts.reduce(0) { $0 + $1.credits })
            #expect(holds.held(in: counter, since: start) == sums)
            #expect(holds.firstDeadline(in: counter, since: start) == inWindow.map(\.deadline).min())
            #expect(holds.hasAny(in: counter, before: start) == (counting.count > inWindow.count))
        }
    }
}
