@testable import MillraceClusterState
@testable import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import Raft
import Testing

/// What an owner sends again, and how often.
struct ConversationsTests {
    private static let millisecond: Int64 = 1_000_000
    private let terms = BucketTerms(emissionInterval: 1_000, tolerance: 100_000, unit: 1, isExact: false)

    private func report(_ number: UInt64, items: Int = 3, seen: UInt64 = 0) -> Report {
        let items = (0..<items).map { i in
            ReportItem(range: RangeID(0), id: BucketID(high: 1, low: UInt64(i)), terms: terms)
        }
        return Report(conversation: 7, number: number, verdictsSeen: seen, items: items)
    }

    /// Answers a new report with as many items.
    private func answer(_ report: Report, in conversations: inout Conversations<NodeID>) -> Answer {
        conversations.answer(
            report, readings: [],
            items: report.items.map { AnswerItem(range: $0.range, id: $0.id, tat: .never, allowance: nil) })
    }

    private func verdict(_ ticket: UInt64) -> Verdict {
        Verdict(.timeout, for: WaitingGroup(firstTicket: ticket, count: 1, time: 1_000, maximumWait: 0))
    }

    private func isRepeated(_ report: Report, at time: Int64, in conversations: inout Conversations<NodeID>) -> Bool {
        guard case .repeated = conversations.heard(report, from: NodeID(2), now: ClockTime(ns: time)) else {
            return false
        }
        return true
    }

    @Test("An answer is repeated at most every 25 ms, so a flood of small reports causes no flood of large answers")
    func repeatsAreLimited() {
        var conversations = Conversations<NodeID>(maximumCount: 4)
        let first = report(1)
        guard case .new = conversations.heard(first, from: NodeID(2), now: ClockTime(ns: 0)) else {
            Issue.record("the first report is not new")
            return
        }
        _ = answer(first, in: &conversations)
        let repeats = (0..<100).count { isRepeated(first, at: $0 * Self.millisecond, in: &conversations) }
        #expect(repeats == 4)
        #expect(isRepeated(first, at: 150 * Self.millisecond, in: &conversations), "holders repeat after 50 ms")
        #expect(!isRepeated(report(1, items: 0), at: 250 * Self.millisecond, in: &conversations), "not the same report")
    }

    @Test("Verdicts that were sent before are repeated at most every 25 ms, and the holder gets all in the end")
    func verdictsAreNotRepeatedAllTheTime() {
        var conversations = Conversations<NodeID>(maximumCount: 4)
        var sent: [Int] = []
        for number in 1...100 as ClosedRange<UInt64> {
            let report = report(number, items: 0)
            let now = ClockTime(ns: Int64(number) * Self.millisecond)
            _ = conversations.heard(report, from: NodeID(2), now: now)
            if number <= 10 { conversations.give(verdict(number), to: 7) }
            let batch = answer(report, in: &conversations).verdicts
            #expect(batch.last == min(10, number) || batch.verdicts.isEmpty)
            sent.append(batch.verdicts.count)
        }
        #expect(sent.count { $0 == 10 } == 3)
        #expect(sent.reduce(0, +) < 50)
    }
}
