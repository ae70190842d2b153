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
            case .take: if random.chance(oneIn: 6) { group.time = 0 }
            case .charge: (group.time, group.maximumWait) = (group.time + terms.maximumDebt / 2, terms.maximumDebt)
            case .reset: group.time = 0
            case .giveBack: break
            }
            group.mayRefund = !random.chance(oneIn: 4)
            return group
        }

        private mutating func refund(of item: ReportItem) -> Refund {
            let turns: [UInt64] = bench.owner.tenures[bench.range].turns[item.key!.id].map(\.id)
            return Refund(
                key: item.key!.id, bucket: item.id, turn: random.pick(turns + [0, 1]), cost: random.number(),
                epoch: random.chance(oneIn: 2) ? 0 : random.number())
        }
    }

    @Test func noReportEndsAnOwner() {
        for seed in FuzzRun("reports to an owner", usually: 300) {
            var liar = Liar(seed: UInt64(seed))
            #expect(throws: Never.self, "seed \(seed)") { for _ in 0..<100 { try liar.step() } }
        }
    }
}
