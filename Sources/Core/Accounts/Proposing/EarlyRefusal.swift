import MillraceJudge
import MillraceLimiterCore

/// Refuses a call with an automatic id from a node's own replica, so that a flood at a meter costs no commits.
///
/// The replica may lack an earlier attempt that has counted. Then it also lacks that attempt's tokens, so the key was
/// short without them. And a client undoes a refused call whose earlier attempt has had no answer.
struct EarlyRefusal {
    /// The cluster's clock now at the earliest.
    let clock: ClusterClock
    /// How long the node's last batch took, in nanoseconds.
    let delay: Int64
    let drift: DriftBound

    /// What the replica says of one permit.
    private enum Finding {
        case fits
        /// The log would refuse it too, and store nothing.
        case refused(AccountAnswer)
        case unsure
    }

    /// Nil if only the log can decide.
    func answer(to request: borrowing AccountRequest, in table: borrowing AccountTable) -> AccountAnswer? {
        if case .refused(let answer) = finding(about: request, in: table) { answer } else { nil }
    }

    /// The same for several permits, or a reservation.
    func outcome(of call: LoggedCall, in table: borrowing AccountTable) -> LoggedCall.Outcome? {
        // The sum of one key's permits may earn a penalty that none earns alone.
        let keys = CallKeys(ofPermits: call.permits.count) { call.permits[$0].account }
        guard keys.different == keys.count else { return nil }
        var isRefused: Bool = false
        for permit in call.permits {
            switch finding(about: permit, in: table) {
            case .fits: break
            case .refused: isRefused = true
            case .unsure: return nil
            }
        }
        guard isRefused else { return nil }
        var now: Moment = table.books.now
        now.clock = clock
        var (accounts, permits): ([Account], [Permit]) = ([], [])
        for request in call.permits {
            let account: Account = table.books.load(request.account, under: request.limits, at: clock)
            permits.append(table.calls.permit(for: request, of: account, at: now))
            permits[accounts.count].key = accounts.count
            accounts.append(account)
        }
        let decision: Judge.Decision = Judge(at: now, drift: drift).decide(permits, isAlone: false, on: &accounts)
        guard case .refused = decision.result else { return nil }
        return LoggedCall.Outcome(permits: decision.answers, reservation: call.reservation == nil ? nil : .withheld)
    }

    private func finding(about request: borrowing AccountRequest, in table: borrowing AccountTable) -> Finding {
        guard request.purpose == .take, request.terms != nil else { return .unsure }
        guard table.isNewOnShortWay(request, at: clock) == nil else { return .fits }
        let ruling: Ruling = table.ruling(on: copy request, at: clock, drift: drift)
        if ruling.answer.result == .admitted { return .fits }
        // Under a shadow rule, a refused call passes. Borrowed tokens may be on their way back.
        guard case .refused = ruling.answer.result, ruling.isReadOnly, request.terms?.need == .required,
            ruling.answer.borrowed == 0, ruling.answer.rate?.lent ?? 0 == 0
        else { return .unsure }
        return ruling.answer(to: request, delay: delay).map(Finding.refused) ?? .unsure
    }
}
