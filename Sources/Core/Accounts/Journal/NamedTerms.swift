import MillraceJudge
import MillraceLimiterCore

extension JournalLine.Terms {
    /// What the actions of a request have named, as their key has it afterwards; nil if they name no term.
    /// A reset names the block only if the key `wasBlocked`.
    init?(namedBy actions: [KeyRequest.Action], of account: Account, wasBlocked: Bool) {
        let own: KeyTerms = account.terms?.terms ?? KeyTerms()
        var all: [Term] = []
        for action in actions {
            let term: Term? =
                switch action {
                case .plan: .plan(account.plan.flatMap { account.policy?.name(of: $0.plan) })
                case .until: .end(account.planEnd?.end)
                case .quotas: .quotas(own.quotas)
                case .cap: .cap(own.cap)
                case .startDay: .startDay(own.startDay.map(Int64.init))
                case .startMonth: .startMonth(own.startMonth.map(Int64.init))
                case .timeZone: .timeZone(own.timeZone?.name)
                case .block: .blockedUntil(account.block?.until)
                case .reset: wasBlocked ? .blockedUntil(nil) : nil
                case .show, .grant, .credit, .setCredits, .used, .paid, .thenNewWindow, .thenSameWindow, .newWindow,
                    .refund, .erase, .replay:
                    nil
                }
            if let term, !all.contains(term) { all.append(term) }
        }
        guard !all.isEmpty else { return nil }
        self.init(all)
    }
}
