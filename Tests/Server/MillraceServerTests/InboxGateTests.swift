import MillraceAccounts
import MillraceLimiterCore
import Testing

@testable import MillraceServer

@Suite struct InboxGateTests {
    /// A gate whose runtime works on `taken` requests. The loop has just read the inbox, where `waiting` more remain.
    private func committing(taken: Int, waiting: Int) -> InboxGate {
        var gate = InboxGate()
        let first: [Bool] = [gate.add(taken), gate.take(), gate.follow(isCommitting: true) == .nothing]
        let second: [Bool] = [gate.add(waiting), gate.take()]
        #expect(first == [true, true, true] && second == [false, false])
        return gate
    }

    @Test func aLoneCallerNeverWaits() {
        var gate: InboxGate = committing(taken: 1, waiting: 0)
        let steps: [Bool] = [gate.follow(isCommitting: false) == .nothing, gate.add(1), gate.take()]
        #expect(steps == [true, true, true])
    }

    @Test func duringACommitOnlyALargeBatchWakesTheLoop() {
        var gate: InboxGate = committing(taken: 1, waiting: GroupCommit.largeBatch - 1)
        let steps: [Bool] = [gate.holdsForCommit, gate.add(1), gate.take()]
        #expect(steps == [true, true, true])
    }

    @Test(arguments: [InboxGate.fewestCallers - 1, InboxGate.fewestCallers])
    func fewCallersDoNotWaitForEachOther(callers: Int) {
        var gate: InboxGate = committing(taken: 1, waiting: callers - 1)
        let action: InboxGate.Action = gate.follow(isCommitting: false)
        #expect(action == (callers < InboxGate.fewestCallers ? .wake : .setTimer))
    }

    @Test func twoGroupsOfCallersBecomeOne() {
        var gate: InboxGate = committing(taken: 8, waiting: 8)
        let actions: [InboxGate.Action] = [gate.follow(isCommitting: false), gate.follow(isCommitting: false)]
        let steps: [Bool] = [gate.add(7), gate.take(), gate.add(1), gate.take()]
        #expect(actions == [.setTimer, .nothing] && steps == [false, false, true, true])
    }

    @Test func callersThatReturnWhileTheCommitIsAppliedNeedNoTimer() {
        var gate: InboxGate = committing(taken: 8, waiting: 0)
        let steps: [Bool] = [gate.add(8), gate.follow(isCommitting: false) == .wake, gate.take()]
        #expect(steps == [false, true, true])
    }

    @Test func theTimerOpensTheGateIfNobodyReturns() {
        var gate: InboxGate = committing(taken: 8, waiting: 0)
        let action: InboxGate.Action = gate.follow(isCommitting: false)
        gate.release()
        let steps: [Bool] = [gate.take(), gate.follow(isCommitting: false) == .nothing, gate.add(1)]
        #expect(action == .setTimer && steps == [true, true, true])
    }

    @Test func aReleaseLastsUntilTheLoopReadsTheInbox() {
        var gate: InboxGate = committing(taken: 1, waiting: 1)
        gate.release()
        let steps: [Bool] = [gate.follow(isCommitting: true) == .wake, gate.take(), gate.take()]
        #expect(steps == [true, true, false])
    }

    @Test func aRequestToAnOwnerIsNeverHeld() throws {
        let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 1)
        let bucket = RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(0), limit: limit)
        #expect(!InboxGate.mayHold([PendingRequest(bucket: bucket, key: [], cost: 1, number: 1)]))
    }
}
