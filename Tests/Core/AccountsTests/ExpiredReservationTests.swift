import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// A reservation of 30 tokens has expired.
struct ExpiredReservationTests {
    private let log = RateLog(shop().journaling())

    private func expire(billsProgress: Bool = true, progress: Int64 = 0) {
        log.reserve(billsProgress: billsProgress)
        if progress > 0 { log.progress(.all(progress)) }
        log.wait(64 * second)
        log.apply([.readClock])
    }

    @Test func aJobThatRunsAgainSharesTheReservationOfItsSlowWorker() {
        expire()
        let again: AccountAnswer = log.reserve(Invoked(attempt: 2), as: 2, billsProgress: true)
        #expect(again.fate == .expired && again.firstResult == 1)
        #expect(log.undo() == .replayed)
        for id: UInt64 in [1, 2, 1] { log.end(id, actual: 12) }
        #expect(log.bill == ["- 12 0 0"])
    }

    @Test(arguments: [(true, 0), (true, 5), (true, 20), (false, 0)] as [(Bool, Int64)])
    func aLateCommitBillsItsNumberOnce(billsProgress: Bool, progress: Int64) {
        expire(billsProgress: billsProgress, progress: progress)
        log.end(1, actual: 12)
        #expect(log.apply([.end(reservation: 1, actual: .all(12))]) == [.notEnded(.notOpen(.settled))])
        #expect(log.bill == ["- 12 0 0"] && log.undo() == .committed)
    }

    /// Before format 16, the rest counts in the new window.
    @Test(arguments: [(15, [[7, 7], [0, 5]]), (16, [[7, 12], [0, 12]])] as [(Int, [[Int64?]])])
    func theLabelsOfALateCommitReachItsRows(format: Int, figures: [[Int64?]]) throws {
        log.use(format: format)
        expire(progress: 5)
        log.change(.newWindow)
        let labels = try CallNote(ofCommit: [(Array("model".utf8), Array("small".utf8))])
        log.apply([.end(reservation: 1, actual: .all(12), labels: labels)])
        let lines: [JournalLine] = log.journal().entries.map(\.line).filter { $0.kind == .commit }
        #expect(lines.map { [$0.figures?.tokens, $0.figures?.usedAfter] } == figures)
        #expect(lines.allSatisfy { $0.note?.contents.labels.count == 1 })
    }

    @Test func oneRequestBeginsNoTwoWindowsOfAKey() {
        expire(progress: 5)
        let actions: [KeyRequest.Action] = [.newWindow, .used(40, per: nil), .newWindow]
        let request = KeyRequest(rule: "api", items: actions.map { .init(key: Array("k".utf8), action: $0) })
        log.apply([.change(request, by: .unknown)])
        #expect(log.bill == ["- 5 0 0"])
    }

    @Test func itDoesSoAfterManyOtherExpiries() {
        expire()
        log.snapshotInterval = 1_000
        var part = Reserved.Part(account: log.ledger.account("other"), rule: 0, cost: 0)
        part.time = 1
        for first in stride(from: UInt64(2), to: 5_000, by: 1_000) {
            log.apply(
                (first..<first + 1_000).map {
                    .call(LoggedCall([], reserving: Reserved(id: $0, life: 1, caller: 9, cost: 0, parts: [part])))
                })
            log.wait(second)
        }
        log.end(1, actual: 12)
        #expect(log.ledger.table.holds.expiredCount > 4_096 && log.bill == ["- 12 0 0"])
    }

    @Test func afterAnHourItsCallerLearnsWhatWasBilled() {
        expire(progress: 5)
        log.wait(hour)
        #expect(log.apply([.end(reservation: 1, actual: .all(12))]) == [.notEnded(.expired(billed: [5]))])
    }

    @Test func itBringsNoErasedNameBack() {
        expire()
        log.edit(.erase)
        log.end(1, actual: 12)
        #expect(log.state == nil && !log.page().isIncomplete)
    }

    @Test(arguments: [true, false]) func anUndoHasTheLastWord(billsProgress: Bool) {
        log.take(50)
        expire(billsProgress: billsProgress)
        #expect(log.undo() == .undone)
        log.end(1, actual: 12)
        #expect(log.bill == ["- 50 0 0"])
    }
}
