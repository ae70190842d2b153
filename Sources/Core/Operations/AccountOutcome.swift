public import MillraceLimiterCore

/// What an operation has come to.
public enum AccountOutcome: Hashable, Sendable {
    /// To a request, and to other operations that have nothing more to say or have failed.
    case answer(AccountAnswer)
    /// To a call, also if it has failed.
    case call(LoggedCall.Outcome)
    /// To a change. If it is done, it has no state yet.
    case changed(KeyAnswer)
    /// To the end of a reservation or a turn; nil if the turn was not open, or stays so.
    indirect case ended(EndedReservation?)
    /// To the end, the progress or the renewal of a reservation, if that has changed nothing.
    case notEnded(IneffectiveEnd)
    case progressed(ProgressOutcome)
    /// To a renewal, with the nanoseconds until its reservation expires.
    case renewed(lifeLeft: Int64)
    case undone(UndoOutcome)
    indirect case journal(JournalAnswer)
    /// To plain commands that were executed, one for each.
    case plain([PlainResult])
    /// To a request of another node. Only that node needs the answer.
    case unheard
}

extension AccountOutcome {
    /// The outcome of an operation that nobody could decide.
    package init(_ cause: Decision.Cause, of operation: AccountOperation) {
        if case .call(let call) = operation {
            self = .call(LoggedCall.Outcome(.undecided(cause), of: call))
        } else {
            self = .answer(AccountAnswer(.undecided(cause)))
        }
    }

    /// The allowances that come with it, each as it goes back unspent.
    package func loans(of operation: AccountOperation) -> [AccountReturn] {
        let answers: [(AccountRequest, AccountAnswer)] =
            switch (operation, self) {
            case (.request(let request), .answer(let answer)): [(request, answer)]
            case (.call(let call), .call(let outcome)): Array(zip(call.permits, outcome.permits))
            default: []
            }
        return answers.filter { $1.lent > 0 }.map { AccountReturn($1.lent, of: $0.account, $0.limits, countedBy: $1) }
    }
}
