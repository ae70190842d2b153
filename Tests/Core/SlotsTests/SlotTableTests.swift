import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSlots

/// The slots as the log has them.
@Suite struct SlotTableTests {
    /// Applies operations one after the other, as entries of a log.
    private struct Log {
        var table = SlotTable()
        var index: UInt64 = 0
        var slots: [String: Int] = ["render": 2]

        mutating func apply(_ operation: SlotOperation) -> [SlotEvent] {
            index += 1
            return table.apply(operation, at: index) { [slots] in slots[$0] }
        }

        mutating func take(
            _ number: UInt64, client: UInt64 = 0, weight: UInt8 = 1, rule: String = "render",
            origin: UInt64 = 1
        ) -> [SlotEvent] {
            apply(
                .take(
                    SlotClaim(
                        id: id(number), rule: rule, pool: BucketID(high: 7, low: 0),
                        client: (hash: client, weight: weight), lease: 30_000_000_000, origin: origin)))
        }

        mutating func changeRules(_ slots: [String: Int]) -> [SlotEvent] {
            self.slots = slots
            index += 1
            return table.rulesChanged(at: index) { slots[$0] }
        }
    }

    private static func id(_ number: UInt64) -> SlotID { SlotID(high: 0, low: number) }
    private func id(_ number: UInt64) -> SlotID { SlotTableTests.id(number) }

    @Test("There are as many callers as slots, and the next one waits")
    func limits() {
        var log = Log()
        #expect(log.take(1) == [.granted(id(1))])
        #expect(log.take(2) == [.granted(id(2))])
        #expect(log.take(4) == [.queued(id(4))])
        #expect(log.apply(.giveBack(id(1))) == [.ended(id(1)), .granted(id(4))])
        // The lowest free slot, with a higher generation than before.
        #expect(log.table.grant(of: id(4)) == .init(slot: 0, generation: 4 * SlotTable.callersPerGrant, since: 4))
        #expect(log.take(5, rule: "nothing") == [.refused(id(5), .noSlots)])
    }

    @Test("It says who holds a key's slots, and how many of a rule's callers wait")
    func use() {
        var log = Log()
        for (number, client) in [(1, 8), (2, 9), (3, 9), (4, 7), (5, 7)] as [(UInt64, UInt64)] {
            _ = log.take(number, client: client)
        }
        _ = log.apply(.giveBack(id(1)))
        let use: SlotUse = log.table.use(of: BucketID(high: 7, low: 0))
        #expect(use.parties == [.init(id: 7, held: 1, waiting: 1), .init(id: 9, held: 1, waiting: 1)])
        #expect(use.held == 2 && use.waiting == 2 && log.table.usage(ofRule: "render") == (2, 2))
        for number in 2...5 { _ = log.apply(.giveBack(id(UInt64(number)))) }
        #expect(log.table.usage(ofRule: "render") == (0, 0))
    }

    @Test("As many callers wait for a key as there is room for, and one more is refused")
    func maximumWaiting() {
        var log = Log()
        _ = log.take(1)
        _ = log.take(2)
        let last = UInt64(SlotTable.maximumWaiting) + 2
        for number in 3...last { #expect(log.take(number, client: number) == [.queued(id(number))]) }
        #expect(log.take(last + 1) == [.refused(id(last + 1), .full)])
        #expect(log.apply(.giveBack(id(1))) == [.ended(id(1)), .granted(id(3))])
        #expect(log.take(last + 1) == [.queued(id(last + 1))])
    }

    @Test("Giving back twice frees one slot, and repeated proposals change nothing")
    func repetitions() {
        var log = Log()
        _ = log.take(1)
        _ = log.take(2)
        #expect(log.take(2) == [.renewed(id(2))])
        #expect(log.apply(.giveBack(id(1))) == [.ended(id(1))])
        #expect(log.apply(.giveBack(id(1))) == [.unknown(id(1))])
        #expect(log.take(3) == [.granted(id(3))])
        #expect(log.take(4) == [.queued(id(4))])
    }

    @Test("A lease ends only if nobody has renewed it since the leader saw it begin")
    func leases() {
        var log = Log()
        _ = log.take(1)
        _ = log.take(2)
        #expect(log.apply(.renew(id(1))) == [.renewed(id(1))])
        #expect(log.apply(.expire(id(1), since: 1)) == [])
        #expect(log.apply(.expire(id(2), since: 2)) == [.ended(id(2))])
        #expect(log.apply(.renew(id(2))) == [.unknown(id(2))])
        #expect(log.apply(.expire(id(1), since: 3)) == [.ended(id(1))])
    }

    @Test("Clients share the slots by weight, and one alone gets all")
    func shares() {
        var log = Log()
        log.slots["render"] = 8
        var next: UInt64 = 1
        // Client 1 comes first and takes everything.
        for _ in 0..<20 {
            _ = log.take(next, client: 1)
            next += 1
        }
        #expect(log.table.usage(of: BucketID(high: 7, low: 0)) == (8, 12))
        for _ in 0..<20 {
            _ = log.take(next, client: 2)
            _ = log.take(next + 1, client: 3, weight: 2)
            next += 2
        }
        func counts() -> [UInt64: Int] {
            var counts: [UInt64: Int] = [:]
            log.table.forEachGrant { claim, _ in counts[claim.client, default: 0] += 1 }
            return counts
        }
        // Those with a slot finish in turn.
        for _ in 0..<8 {
            var oldest: SlotID?
            log.table.forEachGrant { claim, _ in oldest = min(oldest ?? claim.id, claim.id) }
            _ = log.apply(.giveBack(oldest!))
        }
        #expect(counts() == [1: 2, 2: 2, 3: 4])
    }

    @Test("With fewer slots than callers, nobody new gets one until enough have finished")
    func fewerSlots() {
        var log = Log()
        log.slots["render"] = 5
        for i in 1...5 as ClosedRange<UInt64> { _ = log.take(i) }
        #expect(log.changeRules(["render": 3]) == [])
        #expect(log.take(6) == [.queued(id(6))])
        #expect(log.apply(.giveBack(id(1))) == [.ended(id(1))])
        #expect(log.apply(.giveBack(id(2))) == [.ended(id(2))])
        #expect(log.apply(.giveBack(id(5))) == [.ended(id(5)), .granted(id(6))])
        #expect(log.table.grant(of: id(6))?.slot == 0)
    }

    @Test("With fewer slots, those with the highest numbers end with their leases")
    func loweredLimit() {
        var log = Log()
        log.slots["render"] = 4
        for i in 1...4 as ClosedRange<UInt64> { _ = log.take(i) }
        _ = log.changeRules(["render": 1])
        #expect(log.apply(.renew(id(1))) == [.renewed(id(1))])
        for i in 2...4 as ClosedRange<UInt64> { #expect(log.apply(.renew(id(i))) == [.unknown(id(i))]) }
        // Until then, they have them.
        #expect(log.table.usage(of: BucketID(high: 7, low: 0)).held == 4)
        for i in 2...4 as ClosedRange<UInt64> { #expect(log.apply(.expire(id(i), since: i)) == [.ended(id(i))]) }
    }

    @Test("A client that fills the queue makes room for others")
    func greed() {
        var log = Log()
        _ = log.take(1)
        _ = log.take(2)
        let last = UInt64(SlotTable.maximumWaiting) + 2
        for number in 3...last { #expect(log.take(number, client: 1) == [.queued(id(number))]) }
        #expect(log.take(last + 1, client: 1) == [.refused(id(last + 1), .full)])
        #expect(log.take(last + 2, client: 2) == [.refused(id(last), .full), .queued(id(last + 2))])
        #expect(log.apply(.giveBack(id(1))) == [.ended(id(1)), .granted(id(3))])
        #expect(log.apply(.giveBack(id(2))) == [.ended(id(2)), .granted(id(last + 2))])
    }

    @Test("A client is within its share until it has as many slots as its weight gives it")
    func withinShare() {
        var log = Log()
        log.slots["render"] = 4
        func claim(_ client: UInt64, _ weight: UInt8) -> SlotClaim {
            SlotClaim(
                id: id(99), rule: "render", pool: BucketID(high: 7, low: 0), client: (hash: client, weight: weight),
                lease: 30_000_000_000, origin: 1)
        }
        #expect(log.table.isWithinShare(claim(1, 1), of: 4))
        for i in 1...5 as ClosedRange<UInt64> { _ = log.take(i, client: 1) }
        #expect(!log.table.isWithinShare(claim(1, 1), of: 4))
        #expect(log.table.isWithinShare(claim(2, 1), of: 4))
        _ = log.apply(.giveBack(id(1)))
        _ = log.apply(.giveBack(id(2)))
        _ = log.take(6, client: 2)
        #expect(log.table.isWithinShare(claim(2, 2), of: 4), "2 of 3 parts of 4 slots are more than 2")
        #expect(!log.table.isWithinShare(claim(2, 1), of: 2), "1 of 2 parts of 2 slots is one, and it has that")
    }

    @Test("A rule that is deleted and added again still knows who has a slot")
    func deletedRule() {
        var log = Log()
        _ = log.take(1)
        _ = log.take(2)
        _ = log.take(3)
        #expect(log.changeRules([:]) == [.refused(id(3), .noSlots)])
        #expect(log.changeRules(["render": 2]) == [])
        #expect(log.take(4) == [.queued(id(4))])
        #expect(log.changeRules(["render": 3]) == [.granted(id(4))])
    }

    @Test("Claims of a dead process no longer wait, and what it has stays taken")
    func deadProcess() {
        var log = Log()
        _ = log.take(1, origin: 8)
        _ = log.take(2, origin: 9)
        _ = log.take(3, origin: 8)
        _ = log.take(4, origin: 9)
        #expect(log.table.origins == [8, 9])
        #expect(log.apply(.forget(origin: 8)) == [.refused(id(3), .forgotten)])
        #expect(log.apply(.giveBack(id(2))) == [.ended(id(2)), .granted(id(4))])
        #expect(log.table.grant(of: id(1)) != nil && log.table.origins.isEmpty)
    }

    @Test(
        "Random operations: never too many, no slot twice, and a snapshot continues as the table would",
        arguments: Tier.sample(0..<30 as Range<UInt64>, first: 2))
    func random(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        var log = Log()
        var generations: [Int: UInt64] = [:]
        var most = 2
        for step in 0..<600 {
            let number = 1 + random.next(below: 40)
            let before = log.table
            var events: [SlotEvent]
            switch random.next(below: 12) {
            case 0...5:
                events = log.take(
                    UInt64(step) + 100, client: random.next(below: 3), weight: UInt8(1 + random.next(below: 3)),
                    origin: random.next(below: 3))
            case 6, 7:
                let ids = log.table.entries.keys.sorted()
                events = log.apply(
                    .giveBack(ids.isEmpty ? id(number) : ids[Int(random.next(below: UInt64(ids.count)))]))
            case 8:
                let ids = log.table.entries.keys.sorted()
                guard let id = ids.last else { continue }
                events = log.apply(.expire(id, since: log.table.grant(of: id)?.since ?? 3))
            case 9: events = log.apply(.forget(origin: random.next(below: 3)))
            case 10: events = log.apply(.renew(id(number)))
            default:
                most = Int(1 + random.next(below: 6))
                events = log.changeRules(["render": most])
            }
            var slots: [Int] = []
            log.table.forEachGrant { slots.append($1.slot) }
            #expect(Set(slots).count == slots.count)
            #expect(log.table.usage(of: BucketID(high: 7, low: 0)).held == slots.count)
            for case .granted(let id) in events {
                #expect(slots.count <= most)
                guard let grant = log.table.grant(of: id) else { continue }
                #expect(grant.generation > generations[grant.slot] ?? 0)
                generations[grant.slot] = grant.generation
            }
            // Nobody waits while a slot is free.
            let (held, waiting) = log.table.usage(of: BucketID(high: 7, low: 0))
            #expect(waiting == 0 || held >= most)

            var writer = ByteWriter()
            writer.write(before)
            var reader = ByteReader(writer.bytes)
            let copy = try reader.readSlotTable()
            try reader.finish()
            #expect(copy == before)
            var again = ByteWriter()
            again.write(copy)
            #expect(again.bytes == writer.bytes)
            if seed % 2 == 0 { log.table = try roundTrip(log.table) }
        }
    }

    private func roundTrip(_ table: SlotTable) throws -> SlotTable {
        var writer = ByteWriter()
        writer.write(table)
        var reader = ByteReader(writer.bytes)
        return try reader.readSlotTable()
    }

    @Test("A snapshot whose next claim would be the last that can be counted is refused")
    func countOfClaims() throws {
        var reader = ByteReader([UInt8](repeating: 0xFF, count: 8) + [0, 0, 0, 0])
        #expect(throws: DecodingFailure.self) { try reader.readSlotTable() }
    }

    @Test("Identifiers survive as text, and nothing else is one")
    func identifiers() {
        let id = SlotID(high: 0xAB, low: .max)
        #expect(id.description == "00000000000000abffffffffffffffff" && SlotID(id.description) == id)
        for text in [
            "", "ab", "00000000000000ABffffffffffffffff", "+000000000000000ffffffffffffffff", id.description + "0",
        ] {
            #expect(SlotID(text) == nil)
        }
    }

    @Test("An offer to a dead process is free again unless it was accepted, also after a snapshot")
    func offers() throws {
        var log = Log()
        let granted = log.take(1) + log.take(2)
        log.table.makeOffers(of: granted, proposedBy: 2)
        _ = log.apply(.renew(id(1)))
        var writer = ByteWriter()
        writer.write(log.table)
        var reader = ByteReader(writer.bytes)
        log.table = try reader.readSlotTable()
        _ = log.take(3, origin: 2)
        #expect(log.apply(.forget(origin: 1)) == [.refused(id(2), .forgotten), .granted(id(3))])
        #expect(log.table.grant(of: id(1)) != nil && log.table.origins.isEmpty)
    }

    @Test(
        "Shares follow the weights where they are not whole slots, and snapshots change no grant",
        arguments: [1, 3, 5], [[1, 1, 2], [1, 100], [2, 3, 7]] as [[UInt8]])
    func unevenShares(slots: Int, weights: [UInt8]) throws {
        var (log, restored) = (Log(slots: ["render": slots]), Log(slots: ["render": slots]))
        var clients: [Int] = []
        var working: [SlotID] = []
        func both(_ step: (inout Log) -> [SlotEvent]) {
            let events = step(&log)
            if step(&restored) != events { Issue.record("the replicas differ at entry \(log.index)") }
            for case .granted(let id) in events { working.append(id) }
        }
        func ask(_ client: Int) {
            both { $0.take(UInt64(clients.count), client: UInt64(client), weight: weights[client]) }
            clients.append(client)
        }
        // The lightest client has the most callers.
        for client in weights.indices { for _ in 0..<slots + (client == 0 ? 8 : 2) { ask(client) } }
        var used = weights.map { _ in 0.0 }
        for step in 0..<500 {
            if step >= 100 { for id in working { used[clients[Int(id.low)]] += 1 / Double(400 * slots) } }
            let done = working.removeFirst()
            both { $0.apply(.giveBack(done)) }
            ask(clients[Int(done.low)])
            if step % 37 == 0 { restored.table = try roundTrip(restored.table) }
        }
        let total = Double(weights.reduce(0, +))
        for (share, weight) in zip(used, weights) { #expect(abs(share - Double(weight) / total) < 0.008) }
    }

    @Test("A stream of new, heavier clients does not starve a light one")
    func newClients() {
        var log = Log(slots: ["render": 1])
        for number in 1...20 as ClosedRange<UInt64> { _ = log.take(number) }
        var (working, turns) = (id(1), 0)
        for number in 100..<120 as Range<UInt64> {
            _ = log.take(number, client: number, weight: 2)
            for case .granted(let next) in log.apply(.giveBack(working)) { working = next }
            if working.low < 100 { turns += 1 }
        }
        #expect(turns >= 3)
    }
}
