package import MillraceAccounts
package import MillraceLimiterCore

extension Holder {
    /// Returns the allowances of the commands' keys, so that the log knows their counts. Returns false if an answer
    /// that is on its way may bring a new one.
    package mutating func returnLoans(for commands: [PlainCommand], store: some AllowanceStore, now: ClockTime) -> Bool
    {
        guard !accounts.open.isEmpty else { return true }
        for command in commands { forgetLoan(of: command.key, store: store, now: now) }
        return commands.allSatisfy { accounts.open[$0.key].map { $0.operations + $0.callOperations } ?? 0 == 0 }
    }
}
