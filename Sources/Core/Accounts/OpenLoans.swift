import MillraceBasics
import MillraceLimiterCore

/// Tokens that accounts have counted and may get back. A refusal for lack of them is not final.
struct OpenLoans: Sendable {
    struct Loan: Sendable {
        /// The ``AccountAnswer/time`` at which it was counted; `.max` if it stands for several.
        var time: Int64
        var tokens: Int64
        /// From when on it no longer comes back.
        var until: Int64
    }

    typealias Account = (loans: [Loan], until: Int64)

    /// An account stays until its last loan would have ended.
    private var accounts: [BucketID: Account] = [:]

    static let maximumAccounts: Int = 65_536
    static let maximumPerAccount: Int = Pledges.maximumLoans
    /// The same before log format 14.
    private static let formerMaximum: Int = 64

    subscript(account: BucketID) -> Account? {
        get { accounts.isEmpty ? nil : accounts[account] }
        set { accounts[account] = newValue }
    }

    func contains(_ account: BucketID) -> Bool { !accounts.isEmpty && accounts.index(forKey: account) != nil }

    /// Whether it could note another loan of an account by itself.
    func hasRoom(for account: BucketID, at now: Int64) -> Bool {
        guard let loans = accounts[account]?.loans else { return accounts.count < OpenLoans.maximumAccounts }
        return loans.count < OpenLoans.maximumPerAccount || loans.contains { $0.until <= now }
    }

    /// The tokens of an account's loans since `start`; nil if it knows of none.
    func tokens(of account: BucketID, since start: Int64 = 0, at now: Int64) -> Int64? {
        guard !accounts.isEmpty, let known = accounts[account], now < known.until else { return nil }
        return known.loans.reduce(0) { sum, loan in
            loan.time >= start && now < loan.until ? (Amount(sum) + loan.tokens).value : sum
        }
    }

    /// When the last of an account's loans ends; 0 if it has none.
    func lastEnd(of account: BucketID) -> Int64 { accounts[account]?.loans.lazy.map(\.until).max() ?? 0 }

    /// Notes a loan. The account's earlier ones may be out until `earlierUntil`, also if it does not know them.
    mutating func add(
        _ loan: Loan, to account: BucketID, earlierUntil: Int64 = 0, at now: Int64, _ semantics: Semantics
    ) {
        let known: Account? = accounts[account]
        guard known != nil || accounts.count < OpenLoans.maximumAccounts else { return }
        var loans: [Loan] = known?.loans.filter { now < $0.until } ?? []
        let until: Int64 = max(earlierUntil, known?.until ?? 0)
        let maximum: Int = semantics.losesCountOfLoans ? OpenLoans.formerMaximum : OpenLoans.maximumPerAccount
        if until > known?.until ?? 0 || loans.count >= maximum {
            loans = [Loan(time: .max, tokens: .max, until: until)]
        }
        accounts[account] = (loans + [loan], max(loan.until, until))
    }

    /// Ends the loan of this time. A holder returns tokens of an answer only when it has given up its allowance.
    mutating func end(lentAt time: Int64, of account: BucketID) {
        if !accounts.isEmpty { accounts[account]?.loans.removeAll { $0.time == time } }
    }

    /// Sweeps about once a second, at the same entries on all replicas.
    mutating func sweep(from before: Int64, to now: Int64) {
        if !accounts.isEmpty, before >> 30 != now >> 30 { accounts = accounts.filter { now < $0.value.until } }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: accounts.sorted { $0.key < $1.key }) { writer, account in
            writer.write(account.key)
            writer.write(account.value.until)
            writer.write(each: account.value.loans) { writer, loan in
                for number in [loan.time, loan.tokens, loan.until] { writer.write(varying: number) }
            }
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: OpenLoans.maximumAccounts, bytesEach: 24)) {
            let (account, until): (BucketID, Int64) = (try reader.readBucketID(), try reader.read())
            let loans: [Loan] = try reader.readEach(limit: OpenLoans.maximumPerAccount, bytesEach: 3) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Loan in
                try Loan(
                    time: reader.readVarying(upTo: .max), tokens: reader.readVarying(upTo: .max),
                    until: reader.readVarying(upTo: .max))
            }
            accounts[account] = (loans, until)
        }
    }
}
