package import MillraceAccounts
import MillraceBasics
package import MillraceLimiterCore

// An undo, and the progress of a reservation, correct what an earlier call has counted. Each is one log operation.

extension Holder {
    func undo(_ request: PendingRequest) -> Undo {
        let keys: [Undo.Key] = request.joint!.permits.map { permit in
            Undo.Key(
                account: directory?.account(of: permit.bucket, key: permit.key).id ?? permit.bucket.id,
                rule: permit.bucket.ruleHash)
        }
        return Undo(of: request, keys: keys)
    }

    /// Sends a call's one operation, or answers the call once the log has.
    mutating func correct(by operation: AccountOperation, for call: OpenCall, now: ClockTime) {
        if let failure = call.verdict { return answer(call, failure, JointAnswer()) }
        guard let end = call.end else { return send(operation, for: call, now: now) }
        answer(call, Decision(outcome: .allowed, limit: 0), end)
    }

    /// Takes the log's answer to an undo.
    package mutating func receive(_ outcome: UndoOutcome, to number: UInt64, now: ClockTime) {
        var joint = JointAnswer()
        joint.undo = outcome
        takeEnd(number, now: now) { $1?.end = joint }
    }

    /// Takes the log's answer to the progress of an open reservation.
    package mutating func receive(_ outcome: ProgressOutcome, to number: UInt64, now: ClockTime) {
        var joint = JointAnswer()
        joint.progress = outcome
        takeEnd(number, now: now) { $1?.end = joint }
    }

    /// Drops the cached refusals of a call's keys, since its tokens have come back.
    package mutating func expectTokens(of undo: Undo, store: some AllowanceStore, now: ClockTime) {
        for key in undo.keys { forgetRefusals(of: key.account, store: store, now: now) }
    }

    mutating func forgetRefusals(of account: BucketID, store: some AllowanceStore, now: ClockTime) {
        if accounts.open[account]?.loan?.view.answer.lent == 0 { forgetLoan(of: account, store: store, now: now) }
    }
}
