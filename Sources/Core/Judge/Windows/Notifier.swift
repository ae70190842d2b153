import MillraceLimiterCore

/// Gives a key a notice when what it has spent reaches a share of a quota (docs/internals/log.md, "Notices").
package enum Notifier {
    /// The tokens from which on a share of a limit is reached.
    package static func tokens(reaching percent: Int, of limit: Int64) -> Int64 {
        Int64(clamping: (Int128(limit) * Int128(percent) + 99) / 100)
    }

    /// Adds the notices that a key is due to its effects. Call it whenever the key may have spent more, or got a lower
    /// limit, and call ``Account/noteHolds(at:_:)`` first.
    package static func notify(_ account: inout Account, at now: Moment) {
        guard let policy = account.policy, let plan = account.name?.plan else { return }
        for terms in account.counters(requesting: plan, at: now.time) where terms.hasWindows {
            let window: Window = account.window(terms, at: now)
            guard let limit = window.limit, limit > 0 else { continue }
            let (end, used): (Int64, Int64) = (window.counter.end, window.counter.used)
            let told: Int = account[counter: terms.id].told.flatMap { $0.end == end ? $0.percent : nil } ?? 0
            for percent in policy.bookkeeping.notifyAt where percent > told {
                let tokens: Int64 = tokens(reaching: percent, of: limit)
                guard used >= tokens else { break }
                var open = Unsettled(in: window, of: account, at: now)
                if now.semantics.spendsWaitingCalls { open.waiting = 0 }
                guard open.spent(of: used) >= tokens else {
                    // The end of a loan or of a wait is in no entry, so somebody must look again.
                    if open.lent > 0 || open.waiting > 0 { account.awaitsNotice = true }
                    break
                }
                let notice = Notice(
                    rule: policy.name, key: account.name!.key.array, period: terms.period!.plain, end: end,
                    percent: percent, at: now.time)
                account.effects.append(.notice(notice))
                account[counter: terms.id].told = Tally.Told(percent: percent, end: end, isFixed: terms.isFixed)
            }
        }
    }
}
