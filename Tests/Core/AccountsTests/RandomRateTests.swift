import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Random calls for one key in the log, and damaged bytes.
struct RandomRateTests {
    /// Callers that take, wait, reserve and borrow. They note when they really use their tokens.
    private struct Callers {
        let log = RateLog(rule(rate(), quota(1_000_000)))
        private(set) var uses: [(time: Int64, tokens: Int64)] = []
        private var random: SplitMix64
        private var now: Int64 = 0
        private var open: [(answer: AccountAnswer, since: Int64, reservation: UInt64?)] = []

        init(seed: UInt64) {
            random = SplitMix64(seed: seed)
            log.snapshotInterval = 40
        }

        mutating func step() {
            let cost: Int64 = random.pick([1, 5, 20, 60])
            switch random.below(8) {
            case 0:
                let time: Int64 = random.pick([second / 10, second / 2, 3 * second])
                log.wait(time)
                now += time
            case 1, 2: keep(log.take(cost, within: 8 * second))
            case 3: keep(log.take(1, want: cost))
            case 4:
                let id: UInt64 = random.next()
                keep(log.call([log.permit(cost)], reserving: id)[0], reservation: id)
            case 5: uses.append((now, Int64(log.takeAll())))
            default: if !open.isEmpty { end(random.below(open.count)) }
            }
        }

        mutating func endAll() { while !open.isEmpty { end(0) } }

        private mutating func keep(_ answer: AccountAnswer, reservation: UInt64? = nil) {
            if answer.admitted > 0 { open.append((answer, now, reservation)) }
        }

        private mutating func end(_ i: Int) {
            let (answer, since, reservation) = open.remove(at: i)
            if let reservation {
                uses.append((since, random.pick([0, answer.counted / 2])))
                return log.end(reservation, actual: uses.last!.tokens)
            }
            let due: Int64 = since + answer.rate!.dueIn
            if due > now, random.chance(oneIn: 2) { return log.giveUp(answer) }
            uses.append((due, answer.counted))
            guard answer.lent > 0 else { return }
            uses.append((random.pick([since, min(now, since + answer.life)]), random.pick([0, answer.lent])))
            log.endLoan(of: answer, unspent: answer.lent - uses.last!.tokens)
        }
    }

    @Test func noMorePassesThanTheRateAllowsAndTheBillIsExact() {
        for seed in FuzzRun("calls for a rate in the log", usually: 200) {
            var callers = Callers(seed: UInt64(seed))
            for _ in 0..<100 { callers.step() }
            callers.endAll()
            var (tat, highest): (Int64, Int64) = (0, 0)
            for use in callers.uses.sorted(by: { $0.time < $1.time }) {
                tat = max(tat, use.time) + use.tokens * second / 10
                highest = max(highest, tat - use.time)
            }
            let spent: Int64 = callers.uses.reduce(0) { $0 + $1.tokens }
            #expect(highest <= 10 * second && spent >= 50, "seed \(seed)")
            #expect(callers.log.billed() == spent, "seed \(seed)")
        }
    }

    // MARK: Damaged bytes

    /// A log with a loan, a reservation, turns and shares, and operations that touch them all.
    private func busyLog() throws -> (RateLog, [AccountOperation]) {
        let log = RateLog(rule(rate(), quota(1_000), plans: [try Plan(name: "slow", limit: rate(1))]))
        log.call([log.permit(40)], reserving: 7)
        let (loan, turn) = (log.take(4, want: 10), log.take(60, within: hour))
        var requests: [AccountRequest] = (0..<7).map { log.permit(5, plan: $0 == 6 ? "slow" : nil) }
        for i in 0..<2 { (requests[i].terms!.borrower, requests[i].want) = (UInt64(i + 1), 9) }
        (requests[2].terms!.maximumWait, requests[2].terms!.inherited) = (hour, second)
        (requests[3].purpose, requests[3].count, requests[4].purpose) = (.charge, 3, .giveBack)
        requests[5].limits = .ownRate(0, BucketTerms(rate(1 << 40, burst: 1 << 50)))
        log.apply(requests.prefix(3).map { .request($0) })
        let returned = AccountReturn(3, of: requests[0].account, requests[0].limits, countedBy: loan)
        let ends: [AccountOperation] = [
            .giveUp(log.turn(of: turn)), .putBack(returned), .end(reservation: 7, actual: .all(1)),
        ]
        return (log, ends + requests[..<5].map { .request($0) } + [.call(LoggedCall(Array(requests[5...])))])
    }

    private func batch(_ operations: [AccountOperation]) -> AccountBatch {
        var batch = AccountBatch(proposer: Ledger.process, number: 100, after: 100, operations: operations)
        var reading = RefillClock.Reading(run: 3, elapsed: second)
        reading.estimates = [RefillClock.Estimate(run: 2, time: second, isCertain: true)]
        (batch.clock, batch.deadline) = (ClockReading(wall: newYear, passed: 1), hour)
        batch.clock.refill = reading
        return batch
    }

    /// Applies a batch to a snapshot. Returns false if either cannot be read.
    private func apply(_ entry: [UInt8], to snapshot: [UInt8], by rules: [Rule]) throws -> Bool {
        var ledger = Ledger()
        var (state, reader) = (ByteReader(snapshot), ByteReader(entry))
        guard (try? ledger.table.read(from: &state)) != nil, let batch = try? reader.readAccountBatch() else {
            return false
        }
        ledger.follow(rules)
        _ = ledger.table.apply(batch, at: 101, drift: .standard)
        try ledger.restart()
        return true
    }

    @Test(arguments: [false, true]) func damagedBytesCauseAnErrorAtWorst(isSnapshot: Bool) throws {
        let (log, operations) = try busyLog()
        var (writer, random, taken) = (ByteWriter(), SplitMix64(seed: 1), 0)
        writer.write(batch(operations))
        var reader = ByteReader(writer.bytes)
        let decoded: AccountBatch = try reader.readAccountBatch()
        #expect(decoded == batch(operations))
        let (whole, rules): ([[UInt8]], [Rule]) = ([writer.bytes, log.ledger.bytes], log.ledger.rules)
        for _ in FuzzRun("rates in the log", usually: 3_000) {
            var bytes: [[UInt8]] = whole
            random.change(&bytes[isSnapshot ? 1 : 0])
            if try apply(bytes[0], to: bytes[1], by: rules) { taken += 1 }
        }
        #expect(taken > FuzzRun.share(of: 300))
    }

    @Test func answersKeepTheirRatesOnTheirWayToAClient() throws {
        let (log, operations) = try busyLog()
        var rates: Int = 0
        for answer in log.apply(operations).flatMap(\.answers) {
            var writer = ByteWriter()
            writer.write(answer)
            var reader = ByteReader(writer.bytes)
            let decoded: AccountAnswer = try reader.readAccountAnswer()
            #expect(decoded == answer)
            if decoded.rate != nil { rates += 1 }
        }
        #expect(rates == 7)
    }
}
