import MillraceBasics
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge
@testable import MillraceLimiterCore
@testable import MillraceTables

extension PagedTable {
    fileprivate var allPages: [[Cell]] { (pages.chunks + halves.chunks).joined().filter { !$0.isEmpty } }
}

/// A usual customer has one cell, and its usual call follows a precedent. Neither may change an answer or a snapshot.
struct CellTests {
    @Test func aCustomerWithARateAndAQuotaTakesOneCell() throws {
        let log = RateLog(rule(rate(), quota(1_000)))
        log.apply((0..<500).map { .request(log.permit(3, key: "3f2504e0-4f89-11d3-9a0c-0305e82c3\(100 + $0)")) })
        // One shape and one bill serve all of them.
        var places: [Int] = [log.ledger.table.used.places]
        try log.ledger.restart()
        places.append(log.ledger.table.used.places)
        let counters: Int = log.ledger.table.counts.counters
        #expect(places == [502, 502] && counters == 500)
        #expect(MemoryLayout<(BucketID, CustomerCell)>.stride == 56)

        // January is kept for 400 days.
        log.wait(435 * day)
        for _ in 0..<200 { _ = log.ledger.apply(.readClock) }
        let later = (log.ledger.table.used.places, log.ledger.table.counts.counters)
        let bytesOfNames: Int = log.ledger.table.books.store.keys.customers.names.capacity
        #expect(later == (0, 0) && bytesOfNames == 0)
    }

    /// The rest of a customer's 128 bytes is for the log since the last snapshot.
    @Test func aCustomerTakesAtMost88BytesAlsoWhileASnapshotIsEncoded() {
        let log = RateLog(rule(rate(), quota(1_000)))
        var keys: KeyStore { log.ledger.table.books.store.keys }
        func pages() -> Set<UnsafeRawPointer?> {
            Set(keys.customers.cells.shards.flatMap(\.allPages).map { $0.withUnsafeBytes(\.baseAddress) })
        }
        let names: [String] = (0..<4_000).map { "customer:\(100_000 + $0)" }
        for name in names { _ = log.ledger.apply(.request(log.permit(1, key: name))) }
        let ofCells: Int = keys.customers.cells.shards.reduce(0) { $0 + 56 * $1.capacity + 48 * $1.allPages.count }
        #expect(ofCells + keys.customers.names.capacity <= 88 * names.count)

        // The node goes on with its own pages, although somebody has kept a copy of the image.
        let image: AccountImage = log.ledger.table.image()
        let stray: AccountImage = image
        var writer = ByteWriter()
        image.encode(into: &writer)
        let before: Set<UnsafeRawPointer?> = pages()
        for name in names.prefix(500) { _ = log.ledger.apply(.request(log.permit(1, key: name))) }
        let copied: Int = pages().subtracting(before).count
        #expect(copied == 0)

        var again = ByteWriter()
        stray.encode(into: &again)
        let isUnchanged: Bool = again.bytes == writer.bytes
        #expect(isUnchanged)
    }

    @Test func aNumberThatOutgrowsItsCellIsKeptWhole() {
        let log = RateLog(rule(quota(1 << 40)))
        let used: [Int64] = [1, 1, 1 << 32 - 3, 1, 1, 0].map { log.take($0).windows[0].used }
        #expect(used == [0, 1, 2, 1 << 32 - 1, 1 << 32, 1 << 32 + 1])
    }

    @Test func aBucketOutlivesTheCounterInItsCell() {
        let slow: Limit = try! Limit(tokens: 1, per: day, burst: 10)
        let log = RateLog(rule(slow, quota(100, .calendar(.minute))))
        log.take(10)
        log.wait(2 * day)
        for _ in 0..<200 { log.apply([]) }
        #expect(log.takeAll() == 2)
    }

    private static func rules(_ random: inout SplitMix64) throws -> [Rule] {
        let unit: CalendarUnit = random.pick([.day, .day, .month])
        let period: Period = .calendar(unit, startDay: unit == .month ? random.pick([1, 3]) : 1)
        let plans: [Plan] = try [
            Plan(name: "pro", limit: rate(20, burst: 200), quotas: [quota(random.pick([900, 5_000]), period)]),
            Plan(name: "free", isUnlimited: true),
        ]
        let own: Quota = try Quota(tokens: 400, per: period, countsRefused: random.below(8) == 0)
        let limit: Limit = random.pick([rate(), rate(), rate(3, burst: 40), .unlimited])
        let rule: Rule = rule(limit, own, plans: plans, blockFor: random.pick([nil, nil, 5 * second]))
        return [rule.keeping(random.pick([nil, nil, 1, 40]), notifyAt: random.pick([[], [5, 20]]))]
    }

    private static func call(in log: RateLog, key: String, _ random: inout SplitMix64) -> AccountRequest {
        let plan: String? = random.below(12) == 0 ? random.pick(["pro", "free"]) : key.count % 2 == 0 ? "pro" : nil
        var request: AccountRequest = log.permit(random.pick([1, 1, 2, 7, 30, 101]), key: key, plan: plan)
        switch random.below(30) {
        case 0: request.want = 10
        case 1: request.terms!.maximumWait = 5 * second
        case 2: request.purpose = random.pick([.charge, .giveBack])
        case 3: request.count = 3
        case 4: request.mayOpen = false
        case 5: request.key = random.pick([nil, KeyBytes([1])])
        case 6..<12: request.id = log.ledger.named(1, id: "\(random.below(40))").id
        default: break
        }
        return request
    }

    /// A request that wants a loan gets the full ruling, and so little is left that it gets no loan.
    @Test func anIncrementStoresWhatTheFullRulingStores() throws {
        var short = Ledger()
        var full = Ledger()
        var (random, increments) = (SplitMix64(seed: 1), 0)
        for _ in 0..<500 {
            let window = try CallerWindow(
                tokens: random.pick([3, 7]), end: .after(random.pick([second, 5 * second])),
                options: random.pick([[], .isBounded, [.isBounded, .opensOnLook], [.isBounded, .extends]]))
            let (cost, key, time): (Int64, String, Int64) = (
                random.pick([1, 1, 2, 8]), random.pick(["a", "b"]), random.pick([0, second / 3, 4 * second])
            )
            short.wait(time)
            full.wait(time)
            let request: AccountRequest = short.request(cost: cost, key: key, window: window)
            if short.shortWay(for: request) != nil { increments += 1 }
            let answers: [AccountAnswer] = [
                short.ask(cost: cost, key: key, window: window),
                full.ask(cost: cost, key: key, want: 1, window: window),
            ]
            let haveSameBytes: Bool = short.bytes == full.bytes
            try #require(answers[0] == answers[1] && haveSameBytes)
        }
        #expect(increments > 100)
    }

    /// The log's second replica begins each batch from a snapshot, so it has no precedents, and the two must agree.
    @Test func precedentsAdmitWhatTheFullRulingAdmits() throws {
        var followed: (known: Int, new: Int) = (0, 0)
        for seed in FuzzRun("precedents", usually: 12) {
            var random = SplitMix64(seed: UInt64(seed))
            let log = RateLog()
            log.follow(try CellTests.rules(&random))
            for step in 0..<300 {
                // Keys come and go, and some are too long for a cell.
                let key = String(repeating: "k", count: 25 + step / 12 + random.below(5))
                switch random.below(60) {
                case 0: log.follow(try CellTests.rules(&random))
                case 1: log.wait(random.pick([hour, day - log.ledger.wall % day - second / 2, 20 * day]))
                case 2..<12: log.wait(random.pick([second / 10, second, 12 * second]))
                case 12, 13:
                    let action: KeyRequest.Action = random.pick([
                        .plan("pro"), .plan(nil), .block(second), .grant(9), .credit(9), .reset, .refund(9), .newWindow,
                        .until(.after(random.pick([second, 13 * second, day])), then: "pro"), .erase,
                    ])
                    log.apply([.change(KeyRequest(rule: "api", key: Array(key.utf8), action: action), by: .unknown)])
                default:
                    let request: AccountRequest = CellTests.call(in: log, key: key, &random)
                    if let isNewKey = log.ledger.shortWay(for: request) {
                        if isNewKey { followed.new += 1 } else { followed.known += 1 }
                    }
                    log.ask(request)
                }
            }
        }
        #expect(followed.known > FuzzRun.share(of: 300) && followed.new > FuzzRun.share(of: 30), "\(followed)")
    }

    @Test func customersWithCalendarsDaysAndTeamsFollowPrecedentsToo() throws {
        var followed: (alone: Int, together: Int) = (0, 0)
        for seed in FuzzRun("precedents of customers", usually: 6) {
            var random = SplitMix64(seed: UInt64(seed))
            let log = RateLog(rule(rate(20, burst: 200), quota(900), plans: shopPlans).keeping(by: .day, notifyAt: [5]))
            for key in ["a", "b", "c", "d"] { log.edit(.plan("pro"), .startDay(random.pick([1, 5])), key: key) }
            for _ in 0..<300 {
                let keys: [String] = (0..<random.pick([1, 1, 2, 3])).map { _ in random.pick(["a", "b", "c", "d", "e"]) }
                let permits: [AccountRequest] = keys.map { log.permit(random.pick([1, 2, 7, 101]), key: $0) }
                switch random.below(40) {
                case 0: log.wait(random.pick([hour, day - log.ledger.wall % day - second / 2, 20 * day]))
                case 1..<8: log.wait(random.pick([second / 10, 12 * second]))
                case 8:
                    let action: KeyRequest.Action = random.pick([
                        .startDay(9), .startDay(nil), .credit(9), .quotas([quota(30)]), .reset, .refund(9), .erase,
                    ])
                    log.edit(action, key: keys[0])
                default:
                    let follows: Bool = permits.allSatisfy { log.ledger.shortWay(for: $0) != nil }
                    if keys.count == 1 { log.ask(permits[0]) } else { log.call(permits) }
                    if follows, keys.count == 1 { followed.alone += 1 } else if follows { followed.together += 1 }
                }
            }
        }
        #expect(followed.alone > FuzzRun.share(of: 100) && followed.together > FuzzRun.share(of: 50), "\(followed)")
    }
}
