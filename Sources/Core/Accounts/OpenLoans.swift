import LimiterCore

/// The allowances of accounts that have not come back. They tell a refused caller whether to try again soon.
///
/// No stored result depends on them, so snapshots leave them out. Where this replica does not know an account's loans,
/// any number of its tokens may be borrowed.
struct OpenLoans: Sendable {
    struct Loan: Sendable {
        /// The ``AccountAnswer/time`` at which it was lent; `.max` if it stands for several.
        var time: Int64
        var tokens: Int64
        /// The steady time from which it no longer comes back.
        var until: Int64
    }

    /// An account stays until its last loan would have ended.
    private var accounts: [BucketID: (loans: [Loan], until: Int64)] = [:]
    private var nextSweep: Int64 = 0

    static let maximumAccounts: Int = 65_536
    static let maximumPerAccount: Int = 64

    /// The tokens of an account's loans since `start`.
    func tokens(of account: BucketID, since start: Int64, at clock: ClusterClock) -> Int64 {
        guard let known = accounts[account], clock.steady < known.until else { return .max }
        return known.loans.reduce(0) { sum, loan in
            loan.time >= start && clock.steady < loan.until ? (Amount(sum) + loan.tokens).value : sum
        }
    }

    /// Notes a loan. The account's earlier ones may be out until `earlierUntil`.
    mutating func add(_ loan: Loan, to account: BucketID, earlierUntil: Int64, at clock: ClusterClock) {
        let known: (loans: [Loan], until: Int64)? = accounts[account]
        guard known != nil || accounts.count < OpenLoans.maximumAccounts else { return }
        var loans: [Loan] = known?.loans.filter { clock.steady < $0.until } ?? []
        if earlierUntil > known?.until ?? 0 || loans.count >= OpenLoans.maximumPerAccount {
            loans = [Loan(time: .max, tokens: .max, until: earlierUntil)]
        }
        accounts[account] = (loans + [loan], max(loan.until, earlierUntil))
    }

    /// Ends the loan of this time. A holder returns tokens of an answer only when it has given up its allowance.
    mutating func end(lentAt time: Int64, of account: BucketID) {
        if !accounts.isEmpty { accounts[account]?.loans.removeAll { $0.time == time } }
    }

    mutating func sweep(at clock: ClusterClock) {
        guard clock.steady >= nextSweep, !accounts.isEmpty else { return }
        nextSweep = clock.steady + AccountAnswer.maximumLife
        accounts = accounts.filter { clock.steady < $0.value.until }
    }
}
