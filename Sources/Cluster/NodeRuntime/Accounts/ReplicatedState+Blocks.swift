import MillraceAccounts
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A key of a rule without accounts can be blocked, too. Then it must ask its account, and gets no allowances.

extension ReplicatedState {
    /// Whether a key of a rule without accounts must ask its account all the same.
    func mayBeBlocked(_ bucket: RequestedBucket, key: KeyBytes, at holder: borrowing Holder) -> Bool {
        guard accounts.hasBlocks, bucket.ruleHash != 0, !bucket.isInLog,
            let id = holder.identity(of: bucket, key: key)?.id
        else { return false }
        return accounts.mayBeBlocked(id)
    }

    func mayBeBlocked(_ request: PendingRequest, at holder: borrowing Holder) -> Bool {
        guard let joint = request.joint else { return mayBeBlocked(request.bucket, key: request.keyBytes, at: holder) }
        return joint.permits.contains { mayBeBlocked($0.bucket, key: KeyBytes($0.key), at: holder) }
    }

    /// The buckets in a client's report whose keys may be blocked without its knowing.
    func blockedBuckets(in report: Report, at holder: borrowing Holder) -> Set<BucketID> {
        guard accounts.hasBlocks, let directory = holder.directory else { return [] }
        return Set(
            report.items.compactMap { item in
                guard let name = item.name,
                    let bucket = directory.bucket(rule: name.rule.span.bytes, key: name.key.span.bytes)
                else { return nil }
                return !bucket.isAccount && mayBeBlocked(bucket, key: KeyBytes(name.key), at: holder) ? item.id : nil
            })
    }

    /// A report that asks for no allowance of a blocked key. The table would spend it without asking the account.
    func withoutBlockedLoans(_ report: Report) -> Report {
        guard accounts.hasBlocks else { return report }
        var report: Report = report
        for i in report.items.indices where report.items[i].want > 0 {
            guard let key = report.items[i].key, accounts.mayBeBlocked(key.id) else { continue }
            (report.items[i].want, report.items[i].reportsSpent) = (0, false)
        }
        return report
    }
}
