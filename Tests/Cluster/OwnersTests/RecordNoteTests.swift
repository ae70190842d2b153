import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceClusterState
@testable import MillraceOwners

/// A note beside a bound takes the place of a quiet key's record, and no caller can tell.
struct RecordNoteTests {
    private static let second: Int64 = 1_000_000_000

    private final class Bench {
        var state = ReplicatedState()
        var owner = Owner(processID: NodeProcessID(node: NodeID(1), incarnation: 7))
        var now = ClockTime(ns: 0)
        let range = RangeID(5)
        let terms = BucketTerms(emissionInterval: 100 * second, tolerance: 500 * second, unit: 1, isExact: false)
        let sweeps: Bool
        private var number: UInt64 = 0
        private var seen: UInt64 = 0
        private(set) var verdicts: [Verdict] = []

        init(sweeps: Bool = true) {
            self.sweeps = sweeps
            apply(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())))
            apply(.upgrade(to: .newest))
            assign()
        }

        var records: Int { owner.tenures[range].buckets.count }
        var notes: Int { state[range].bounds.notes.count }

        func apply(_ command: Command) {
            owner.applied(state.apply(command, at: state.applied + 1), state: state, now: now)
        }

        func assign() {
            apply(
                .assign([Assignment(range: range, replaces: state.epoch(of: range), node: NodeID(1), incarnation: 7)]))
            tick()
        }

        /// Lets time pass, and commits what the owner proposes.
        func tick(milliseconds: Int64 = 3) {
            now = now + milliseconds * 1_000_000
            for round in 0..<3 {
                let (messages, proposals) = owner.flush(state: state, now: now, isTick: round == 0)
                for case .verdicts(_, let batch) in messages.map(\.message) { take(batch) }
                for command in proposals { apply(command) }
            }
            if sweeps { for _ in 0..<4 { owner.sweep(state: &state, now: now) } }
        }

        private func take(_ batch: VerdictBatch) {
            for (i, verdict) in batch.verdicts.enumerated() where batch.first + UInt64(i) > seen {
                verdicts.append(verdict)
                seen = batch.first + UInt64(i)
            }
        }

        func ask(_ key: UInt64, tokens: Int64 = 1, _ purpose: Purpose = .take) {
            number += 1
            var item = ReportItem(range: range, id: BucketID(high: key, low: key << 6 | 1), terms: terms)
            item.key = KeyIdentity(id: BucketID(high: key, low: key << 6), rule: 0, version: 0)
            item.waiting = [
                WaitingGroup(
                    firstTicket: number, count: 1, purpose: purpose, time: tokens * 100 * second, maximumWait: 0)
            ]
            let report = Report(conversation: 1, number: number, verdictsSeen: seen, items: [item])
            take(owner.receive(report, from: NodeID(2), state: state, now: now)!.verdicts)
        }

        /// The `tat` that a look finds.
        func tat(_ key: UInt64) -> AxisTime {
            ask(key, tokens: 0)
            return verdicts.last!.tat
        }
    }

    @Test("Quiet keys keep no record, and still count as live")
    func noRecords() {
        let bench = Bench()
        for key in 1...40 as ClosedRange<UInt64> { bench.ask(key) }
        bench.owner.sweep(state: &bench.state, now: bench.now)
        #expect(bench.records == 40, "their bounds are not in the log yet")
        for _ in 0..<3 { bench.tick() }
        #expect(bench.verdicts.count { $0.admitted == 1 } == 40)
        #expect(bench.records == 0 && bench.notes == 40)
        _ = bench.tat(1)
        #expect(bench.owner.bucketCount(state: bench.state) == 40)
        #expect(bench.owner.bucketCount(state: bench.state) == 40)
        bench.assign()
        #expect(bench.records == 0 && bench.notes == 0)
        #expect(bench.owner.bucketCount(state: bench.state) == 40, "a new tenure has only their bounds")
        bench.tick(milliseconds: 102_000)
        #expect(bench.owner.bucketCount(state: bench.state) == 0)
    }

    @Test("An owner that takes notes gives the same verdicts as one that keeps all records", arguments: 0..<4)
    func twin(seed: Int) {
        let benches = [Bench(sweeps: true), Bench(sweeps: false)]
        var mostNotes = 0
        for bench in benches {
            var random = SplitMix64(seed: UInt64(seed))
            for _ in 0..<150 {
                let key = UInt64(1 + random.below(6))
                switch random.below(20) {
                case 0: bench.assign()
                case 1...4: bench.ask(key, tokens: random.within(1...2), .giveBack)
                case 5...7: bench.ask(key, tokens: 0)
                default: bench.ask(key, tokens: random.within(1...2))
                }
                bench.tick()
                bench.tick(milliseconds: random.pick([1, 300, 3_000, 9_000]))
                mostNotes = max(mostNotes, bench.notes)
            }
        }
        #expect(mostNotes >= 3)
        // Any `tat` up to the axis means a full bucket.
        let answers = benches.map {
            $0.verdicts.map { [Int64($0.admitted), max($0.tat, $0.axis).ns, max($0.refusalTat, $0.axis).ns] }
        }
        #expect(answers[0] == answers[1])
    }

    @Test("A later tenure of the same process ignores the notes, since another owner may have used the look-ahead")
    func laterTenure() {
        let bench = Bench()
        bench.ask(1)
        bench.tick()
        let bound = bench.state[bench.range].bounds.all()[0].time
        #expect(bench.notes == 1)
        let epoch = bench.state.epoch(of: bench.range)
        bench.apply(.assign([Assignment(range: bench.range, replaces: epoch, node: NodeID(1), incarnation: 7)]))
        #expect(bench.tat(1) == bound + bench.state.parameters.margin)
        bench.tick()
        #expect(bench.notes == 0 && bench.records == 0)
    }

    @Test("A release gives the look-ahead of a noted key back")
    func release() {
        let bench = Bench()
        bench.ask(1)
        bench.tick()
        let tat = bench.verdicts[0].tat
        #expect(bench.records == 0)
        bench.owner.release(bench.range, state: bench.state, now: bench.now)
        bench.tick()
        bench.assign()
        #expect(bench.tat(1) == tat)
    }

    @Test("Snapshots have no notes")
    func snapshots() {
        let benches = [Bench(sweeps: true), Bench(sweeps: false)]
        for bench in benches {
            bench.ask(1)
            bench.tick()
        }
        #expect(benches.map(\.notes) == [1, 0])
        #expect(benches[0].state.snapshot() == benches[1].state.snapshot())
    }
}
