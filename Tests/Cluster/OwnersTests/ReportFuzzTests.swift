import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHolders
@testable import MillraceOwners

/// Valid reports with extreme numbers, which refer to what the owner has handed out, while their key's limit changes.
/// The owner must not trap, and holders must accept its answers.
struct ReportFuzzTests {
    private static let second: Int64 = 1_000_000_000

    /// A holder that settles and refunds whatever it likes, as often as it likes.
    private struct Liar {
        let bench = OwnerBench(seconds: 1, burst: 10)
        var random: SplitMix64
        private var reading: AxisReading?
        private var spans: [(span: AxisSpan, terms: BucketTerms)] = []

        init(seed: UInt64) { random = SplitMix64(seed: seed) }

        mutating func step() throws {
            switch random.below(24) {
            case 0..<4: bench.terms = terms()
            case 4..<7: bench.wait(seconds: random.pick([0.001, 0.03, 0.3, 3, 3_600]))
            case 7 where random.chance(oneIn: 2): bench.assign()
            case 7: bench.handOverIfReady()
            default: try report()
            }
        }

        private mutating func terms() -> BucketTerms {
            let interval = random.pick([1, 1_000_000, second, 86_400 * second, 1 << 57, Limit.maximumTolerance])
            let burst = min(random.pick([1, 8, 1_000, .max]), Limit.maximumTolerance / interval)
            return BucketTerms(
                emissionInterval: interval, tolerance: burst * interval,
                unit: random.chance(oneIn: 4) ? .max / burst : 1, isExact: random.chance(oneIn: 4))
        }

        private mutating func report() throws {
            let current = bench.terms
            defer { bench.terms = current }
            var settlement: Settlement?
            if let reading, !spans.isEmpty, random.chance(oneIn: 3) {
                let (span, terms) = random.pick(Array(spans.suffix(3)))
                bench.terms = terms
                let count = random.pick([1, 2, Settlement.maximumSpans])
                settlement = Settlement(asOf: reading, spans: (0..<count).map { _ in settled(span) })
            }
            let groups = (0..<random.below(3)).map { group(ticket: UInt64($0 + 1) << 32) }
            let answer = bench.report { item in
                (item.settlement, item.waiting) = (settlement, ShortList(groups))
                (item.used, item.want) = (max(0, random.number()), max(0, random.number()))
                (item.reportsSpent, item.refused) = (random.chance(oneIn: 2), random.number())
                if random.chance(oneIn: 4) { item.refunds = [refund(of: item)] }
                #expect(throws: Never.self) {
                    try Report(conversation: 1, number: 1, verdictsSeen: 0, items: [item]).validate()
                }
            }
            try answer.validate()
            reading = answer.readings.first
            guard let item = answer.items.first, item.tat.ns > 0 else { return }
            let last = AxisSpan(start: item.tat - bench.terms.tolerance, end: item.tat)
            spans.append((item.allowance ?? last, bench.terms))
        }

        private mutating func settled(_ span: AxisSpan) -> SettledSpan {
            SettledSpan(start: span.start, end: span.end, used: random.pick([0, 0, 1, span.length / 2, span.length]))
        }

        private mutating func group(ticket: UInt64) -> WaitingGroup {
            let terms = bench.terms
            var group = WaitingGroup(
                firstTicket: ticket, count: random.pick([1, 1, 9]),
                purpose: random.pick([.take, .take, .take, .take, .take, .charge, .giveBack, .reset]),
                time: random.pick([terms.emissionInterval, terms.tolerance]),
                maximumWait: random.pick([0, 0, Rule.maximumDelay]), priority: random.pick(Priority.allCases))
            switch group.purpose {
            case .take:
                group.gathers = random.chance(oneIn: 2)
                if random.chance(oneIn: 6) { group.time = 0 }
            case .charge: (group.time, group.maximumWait) = (group.time + terms.maximumDebt / 2, terms.maximumDebt)
            case .reset: group.time = 0
            case .giveBack: break
            }
            (group.mayRefund, group.awaitsCalls) = (!random.chance(oneIn: 4), random.chance(oneIn: 4))
            group.quotaLeft = random.pick([nil, nil, nil, .min, 0, group.time, .max])
            group.refusedTime = random.pick([nil, nil, .min, 0, 1_000_000, .max])
            group.reservation = random.pick([0, 0, 1, 2])
            if random.chance(oneIn: 4) { group.claim = IdempotencyKey("\(random.below(4))") }
            return group
        }

        private mutating func refund(of item: ReportItem) -> Refund {
            Refund(
                key: item.key!.id, bucket: item.id, reservation: random.pick([0, 1, 2]), cost: random.number(),
                unused: random.number(), takenAt: AxisTime(ns: random.number()), drainTime: random.number(),
                epoch: random.number())
        }
    }

    @Test func noReportEndsAnOwner() {
        for seed in FuzzRun("reports to an owner", usually: 300) {
            var liar = Liar(seed: UInt64(seed))
            #expect(throws: Never.self, "seed \(seed)") { for _ in 0..<100 { try liar.step() } }
        }
    }

    @Test("A permit's span counts once, however often it is settled", arguments: [false, true])
    func repeatedSpans(changesRate: Bool) throws {
        let bench = OwnerBench(seconds: 1, burst: 1)
        let interval = Limit.maximumTolerance / 4
        bench.terms = BucketTerms(emissionInterval: interval, tolerance: 4 * interval, unit: 1, isExact: false)
        let first = bench.terms
        #expect(bench.take(1) == 1)
        #expect(bench.take(2) { ($0.gathers, $0.mayRefund) = (true, true) } == 1)
        let look = WaitingGroup(firstTicket: 1, count: 1, time: 0, maximumWait: 0)
        let end = try #require(bench.report { $0.waiting = [look] }.verdicts.verdicts.last).tat
        if changesRate {
            bench.terms = OwnerBench.terms(seconds: 1_000, burst: 4)
            #expect(bench.take(1) == 1)
        }
        let (last, reading) = (bench.terms, try #require(bench.report { _ in }.readings.first))
        bench.terms = first
        let span = SettledSpan(start: end - 2 * interval, end: end, used: 0)
        bench.report {
            $0.settlement = Settlement(asOf: reading, spans: Array(repeating: span, count: Settlement.maximumSpans))
        }
        bench.terms = last
        #expect(bench.used == (changesRate ? 2 : 1))
    }
}
