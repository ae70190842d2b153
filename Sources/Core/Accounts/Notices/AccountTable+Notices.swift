package import MillraceLimiterCore

// A key gets a notice when what it has spent reaches a share of a quota. Loans, reservations and waiting calls count
// once they have ended (docs/internals/log.md, "Notices").

extension AccountTable {
    /// How many notices there have been.
    package var noticeCount: UInt64 { notices.count }

    package func notices(after cursor: Notice.Cursor?, top: Int, in cluster: UInt64, isWanted: (String) -> Bool)
        -> NoticePage
    {
        notices.page(after: cursor, top: top, in: cluster, isWanted: isWanted)
    }

    /// The tokens from which on a share of a limit is reached.
    static func tokens(reaching percent: Int, of limit: Int64) -> Int64 {
        Int64(clamping: (Int128(limit) * Int128(percent) + 99) / 100)
    }

    /// Adds the notices that a key is due. Call it whenever the key may have spent more, or got a lower limit.
    mutating func giveNotices(to account: BucketID) {
        guard hasNotices, let name = keys.name(of: account, at: clock), let policy = policies[name.rule],
            case let shares = policy.bookkeeping.notifyAt, !shares.isEmpty
        else { return }
        let plan: PlanID = tier(of: account, in: policy, requested: name.plan).tier.id
        for terms in allCounters(of: account, by: .rule(name.rule, plan: plan)) where terms.hasWindows {
            let window: Window = window(terms, at: clock)
            guard let limit = window.limit, limit > 0 else { continue }
            let (end, used): (Int64, Int64) = (window.counter.end, window.counter.used)
            let told: Int = notices.share(toldOf: terms.id, ending: end)
            for percent in shares where percent > told {
                let tokens: Int64 = AccountTable.tokens(reaching: percent, of: limit)
                guard used >= tokens else { break }
                var open: Unsettled = unsettled(in: window)
                if semantics.spendsWaitingCalls { open.waiting = 0 }
                guard open.spent(of: used) >= tokens else {
                    if open.lent > 0 || open.waiting > 0 { notices.awaited.insert(account) }
                    break
                }
                let notice = Notice(
                    rule: policy.name, key: name.key.array, period: terms.period!.plain, end: end, percent: percent,
                    at: clock.time)
                notices.add(notice, of: terms.id, isFixed: terms.isFixed)
            }
        }
    }

    /// Gives the notices for tokens that count as spent because nobody has returned them in time. The end of a loan
    /// or of a wait is in no entry, so the keys that wait for one are looked at once a second.
    mutating func giveNotices(since before: ClusterClock, expired: [Reserved]) {
        for reserved in expired where hasNotices { for part in reserved.parts { giveNotices(to: part.account) } }
        guard !notices.awaited.isEmpty, before.steady >> 30 != clock.steady >> 30 else { return }
        let awaited: [BucketID] = notices.awaited.sorted()
        notices.awaited = []
        for account in awaited { giveNotices(to: account) }
    }
}
