import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// The ``KeyLoans`` of all keys. A key stays until its last loan would have ended.
struct OpenLoans: Sendable {
    private var accounts: [BucketID: KeyLoans] = [:]

    private static let maximumAccounts: Int = 65_536

    var hasRoom: Bool { accounts.count < OpenLoans.maximumAccounts }

    subscript(account: BucketID) -> KeyLoans? {
        get { accounts.isEmpty ? nil : accounts[account] }
        set { if newValue != nil || !accounts.isEmpty { accounts[account] = newValue } }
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
            writer.write(each: account.value.open) { writer, loan in
                for number in [loan.time, loan.tokens, loan.until] { writer.write(varying: number) }
            }
        }
    }

    /// One call may add its keys to a table that had room for the first.
    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: 2 * OpenLoans.maximumAccounts, bytesEach: 24)) {
            let (account, until): (BucketID, Int64) = (try reader.readBucketID(), try reader.read())
            let loans: [KeyLoans.Loan] = try reader.readEach(limit: KeyLoans.maximumCount, bytesEach: 3) {
                (reader: inout ByteReader) throws(DecodingFailure) -> KeyLoans.Loan in
                try KeyLoans.Loan(time: reader.readVarying(), tokens: reader.readVarying(), until: reader.readVarying())
            }
            accounts[account] = KeyLoans(open: loans, until: until)
        }
    }
}
