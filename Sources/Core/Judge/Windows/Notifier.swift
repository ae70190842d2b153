import MillraceLimiterCore

/// Gives a key a notice when it reaches a share of a quota, or a balance of credits (docs/internals/log.md, "Notices").
///
/// The notices go into the account's effects. Call ``Account/noteHolds(at:credits:_:)`` first.
package enum Notifier {
    /// The tokens from which on a share of a limit is reached.
    package static func tokens(reaching percent: Int, of limit: Int64) -> Int64 {
        Int64(clamping: (Int128(limit) * Int128(percent) + 99) / 100)
    }

    /// Gives the notices for what a key has spent. Call it whenever the key may have spent more, or got another limit.
    /// `new` are the tokens that it has just spent.
    package static func notify(_ account: inout Account, spending new: Int64 = 0, at now: Moment) {
        guard let settings = account.policy?.bookkeeping, let plan = account.name?.plan else { return }
        var payer: Window?
        for terms in account.counters(requesting: plan, at: now.time) where terms.hasWindows {
            let window: Window = account.window(terms, at: now)
            if terms.takesCredits { payer = window }
            guard let limit = window.limit, limit > 0 else { continue }
            let used: Int64 = window.counted
            let told: Int = share(toldOf: window, before: new, in: &account, at: now)
            for percent in settings.notifyAt where percent > told {
                let tokens: Int64 = tokens(reaching: percent, of: limit)
                guard used >= tokens else { break }
                var open = Unsettled(in: window, of: account, at: now)
                if now.semantics.spendsWaitingCalls { open.waiting = 0 }
                guard open.spent(of: used) >= tokens else {
                    // The end of a loan or of a wait is in no entry, so somebody must look again.
                    if open.lent > 0 || open.waiting > 0 { account.awaitsNotice = true }
                    break
                }
                tell(percent, of: window, in: &account, at: now)
            }
        }
        if payer != nil, !now.semantics.missesCreditNotices { armLevels(of: &account, at: now) }
        guard let payer, let next = armedLevels(of: account).first, account.credits <= next else { return }
        let balance: Int64 = (Amount(account.credits) + Unsettled.credits(of: account, at: now)).value
        if balance - account.reservedCredits > account.credits {
            account.awaitsNotice = true
        }
        tell(levelsFrom: balance, payer, in: &account, at: now)
    }

    /// Gives the notices for a refusal: the last share up to 100 %, and the last level of credits. The lower shares and
    /// all levels still come, since the key may have much left for cheaper calls.
    package static func notify(_ account: inout Account, of ruling: borrowing Ruling, cost: Int64, at now: Moment) {
        guard let settings = account.policy?.bookkeeping, account.name != nil, !ruling.neverPasses else { return }
        // Tokens that may come back make a refusal last only for a moment.
        let refusing: [Window] = ruling.windows.filter { window in
            guard window.terms.hasWindows, let limit = window.limit else { return false }
            let open = Unsettled(in: window, of: account, at: now)
            let ofQuota: Int64 = open.spent(of: window.counted) - max(0, window.fromCredits - open.credits)
            let credits: Amount =
                window.terms.takesCredits
                ? Amount(window.terms.credits ?? 0) + Unsettled.credits(of: account, at: now) : .zero
            let held: Int64 = window.counted - open.spent(of: window.counted)
            let overage: Int64 = min(window.terms.overage ?? 0, (Amount(window.overageLeft) + held).value)
            return cost > (credits + overage + max(0, limit - max(0, ofQuota))).value
        }
        for window in refusing where window.limit! > 0 {
            let told: Int = share(toldOf: window, before: 0, in: &account, at: now)
            guard let last = settings.shareOfRefusal, last > told, !wasRefused(window, in: account)
            else { continue }
            account.effects.append(.notice(notice(last, of: window, isRefusal: true, in: account, at: now)))
            note(told, wasRefused: true, of: window, in: &account, at: now)
        }
        let lowest: Int64? =
            now.semantics.missesCreditNotices ? armedLevels(of: account).last : settings.notifyAtCredits.last
        guard let payer = refusing.first(where: \.terms.takesCredits), let last = lowest, let own = account.terms,
            own.hasHadCredits, !own.wasRefused
        else { return }
        var notice: Notice = notice(0, of: payer, isRefusal: true, in: account, at: now)
        (notice.credits, account.terms!.wasRefused) = (last, true)
        account.effects.append(.notice(notice))
    }

    // MARK: Shares

    /// The highest share that a window needs no notice for. Its limit may have grown before its last `new` tokens were
    /// spent. Then the shares are armed that lay ahead at that time.
    private static func share(toldOf window: Window, before new: Int64, in account: inout Account, at now: Moment)
        -> Int
    {
        guard let told = account[counter: window.terms.id].told, told.end == window.counter.end else { return 0 }
        if window.limit! > account[counter: window.terms.id].toldLimit {
            let spent: Int64 = Unsettled(in: window, of: account, at: now).spent(of: window.counted)
            arm(window, above: spent - new, in: &account, at: now)
        }
        return account[counter: window.terms.id].told!.percent
    }

    private static func wasRefused(_ window: Window, in account: Account) -> Bool {
        account[counter: window.terms.id].told.map { $0.end == window.counter.end && $0.wasRefused } ?? false
    }

    /// Lets a window have the notices again whose shares lie above this usage, and that of a refusal.
    static func arm(_ window: Window, above used: Int64, in account: inout Account, at now: Moment) {
        guard !now.semantics.notifiesOnlyOnce, let told = account[counter: window.terms.id].told,
            told.end == window.counter.end
        else { return }
        let reached = Int(clamping: Int128(max(0, used)) * 100 / Int128(max(1, window.limit ?? told.limit)))
        note(min(told.percent, reached), wasRefused: false, of: window, in: &account, at: now)
    }

    private static func tell(_ percent: Int, of window: Window, in account: inout Account, at now: Moment) {
        let wasRefused: Bool = wasRefused(window, in: account)
        // Readers rely on getting each share once.
        if !wasRefused || percent != account.policy!.bookkeeping.shareOfRefusal {
            account.effects.append(.notice(notice(percent, of: window, in: account, at: now)))
        }
        note(percent, wasRefused: wasRefused, of: window, in: &account, at: now)
    }

    private static func note(
        _ percent: Int, wasRefused: Bool, of window: Window, in account: inout Account, at now: Moment
    ) {
        account[counter: window.terms.id].told = Tally.Told(
            percent: percent, limit: now.semantics.notifiesOnlyOnce ? 0 : window.limit ?? 0, end: window.counter.end,
            isFixed: window.terms.isFixed, wasRefused: wasRefused)
    }

    private static func notice(
        _ percent: Int, of window: Window, isRefusal: Bool = false, in account: Account, at now: Moment
    ) -> Notice {
        var notice = Notice(
            rule: account.policy!.name, key: account.name!.key.array, period: window.terms.period!.plain,
            end: window.counter.end, percent: percent, at: now.time)
        notice.isRefusal = isRefusal
        return notice
    }

    // MARK: Credits

    /// The balances that a key has not had a notice for, from the highest.
    private static func armedLevels(of account: Account) -> ArraySlice<Int64> {
        guard let own = account.terms, own.hasHadCredits else { return [] }
        return account.policy!.bookkeeping.notifyAtCredits.drop { $0 >= own.armedBelow }
    }

    /// Lets the levels come again that credits have risen above by coming back.
    private static func armLevels(of account: inout Account, at now: Moment) {
        guard let own = account.terms, let lowest = account.policy!.bookkeeping.notifyAtCredits.last,
            case let balance = (Amount(account.credits) + Unsettled.credits(of: account, at: now)).value,
            balance > own.armedBelow
        else { return }
        account.terms!.armedBelow = balance
        if own.armedBelow <= lowest, lowest < balance { account.terms!.wasRefused = false }
    }

    private static func tell(levelsFrom balance: Int64, _ payer: Window, in account: inout Account, at now: Moment) {
        for level in armedLevels(of: account) where level >= balance {
            var notice: Notice = notice(0, of: payer, in: account, at: now)
            (notice.credits, account.terms!.armedBelow) = (level, level)
            if level == account.policy!.bookkeeping.notifyAtCredits.last, !now.semantics.missesCreditNotices {
                account.terms!.wasRefused = true
            }
            account.effects.append(.notice(notice))
        }
    }
}

extension Bookkeeping {
    fileprivate var shareOfRefusal: Int? { notifyAt.last { $0 <= 100 } }
}
