import MillraceAccounts
import MillraceLimiterCore
import Testing

@testable import MillraceServer

@Suite struct InboxGateTests {
    @Test func aLoneRequestWakesTheLoop() {
        var gate = InboxGate()
        let wakes: [Bool] = [gate.follow(isCommitting: false), gate.add(1)]
        #expect(wakes == [false, true])
    }

    @Test func duringACommitOnlyALargeBatchWakesTheLoop() {
        var gate = InboxGate()
        let wakes: [Bool] = [gate.follow(isCommitting: true), gate.add(GroupCommit.largeBatch - 1), gate.add(1)]
        #expect(wakes == [false, false, true])
    }

    @Test func requestsThatArriveWhileTheCommitIsAppliedAreNotForgotten() {
        var gate = InboxGate()
        let wakes: [Bool] = [gate.follow(isCommitting: true), gate.add(1), gate.follow(isCommitting: false)]
        #expect(wakes == [false, false, true])
    }

    @Test func aRequestToAnOwnerIsNeverHeld() throws {
        let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 1)
        let bucket = RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(0), limit: limit)
        #expect(!InboxGate.mayHold([PendingRequest(bucket: bucket, key: [], cost: 1, number: 1)]))
    }
}
