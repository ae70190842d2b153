import MillraceLimiterCore

/// Gives a key a notice when it reaches a share of a quota, a balance of credits, or its cap (docs/internals/log.md,
/// "Notices").
///
/// The notices go into the account's effects. Call ``Account/noteHolds(at:credits:_:)`` first.
package struct Notifier {
    private let policy: AccountPolicy
    private let name: AccountName

    /// Nil unless the key has a name, and its rule is in force. A notice needs both.
    private init?(for account: Account) {
        guard let policy = account.policy, let name = account.name else { return nil }
        (self.policy, self.name) = (policy, name)
    }

    /// The tokens from which on a share of a limit is reached.
    package static func tokens(reaching percent: Int, of limit: Int64) -> Int64 {
        Int64(clamping: (Int128(limit) * Int128(percent) + 99) / 100)
    }

    /// Gives the notices for what a key has spent. Call it whenever the key may have spent more, or got another limit.
    /// `new` are the tokens that it has just spent.
    package static func notify(_ account: inout Account, spending new: Int64 = 0, at now: Moment) {
        Notifier(for: account)?.notify(&account, spending: new, at: now)
    }

    private func notify(_ account: inout Account, spending new: Int64, at now: Moment) {
        var payer: (period: Period, end: Int64)?
        for terms in account.counters(requesting: name.plan, at: now.time) {
            guard terms.tokens != nil, let period = terms.period, !period.isSliding else { continue }
            let window: Window = account.window(terms, at: now)
            if terms.takesCredits { payer = (period, window.counter.end) }
            guard let limit = window.limit, limit > 0 else { continue }
            let used: Int64 = window.counted
            let told: Int = share(toldOf: window, limit: limit, before: new, in: &account, at: now)
            for percent in policy.bookkeeping.notifyAt where percent > told {
                let tokens: Int64 = Notifier.tokens(reaching: percent, of: limit)
                guard used >= tokens else { break }
                var open = Unsettled(in: window, of: account, at: now)
                if now.semantics.spendsWaitingCalls { open.waiting = 0 }
                guard open.spent(of: used) >= tokens else {
                    // The end of a loan or of a wait is in no entry, so somebody must look again.
                    if open.lent > 0 || open.waiting > 0 { account.awaitsNotice = true }
                    break
                }
                tell(percent, of: window, per: period, in: &account, at: now)
            }
        }
        guard let payer else { return }
        if !now.semantics.missesCreditNotices { armLevels(of: &account, at: now) }
        guard var own = account.terms, let next = armedLevels(of: own).first, account.credits <= next else { return }
        let balance: Int64 = (Amount(account.credits) + Unsettled.credits(of: account, at: now)).value
        if balance - account.reservedCredits > account.credits {
            account.awaitsNotice = true
        }
        for level in armedLevels(of: own) where level >= balance {
            var notice: Notice = notice(0, per: payer.period, end: payer.end, at: now)
            (notice.credits, own.armedBelow) = (level, level)
            if level == policy.bookkeeping.notifyAtCredits.last, !now.semantics.missesCreditNotices {
                own.wasRefused = true
            }
            account.terms = own
            account.effects.append(.notice(notice))
        }
    }

    /// Gives the notices for a refusal: the last share up to 100 %, and the last level of credits. The lower shares and
    /// all levels still come, since the key may have much left for cheaper calls. A cap has a notice of its own.
    package static func notify(_ account: inout Account, of ruling: borrowing Ruling, cost: Int64, at now: Moment) {
        if !ruling.neverPasses { Notifier(for: account)?.notify(&account, of: ruling, cost: cost, at: now) }
    }

    private func notify(_ account: inout Account, of ruling: borrowing Ruling, cost: Int64, at now: Moment) {
        let settings: Bookkeeping = policy.bookkeeping
        // Tokens that may come back make a refusal last only for a moment.
        let refusing: [(window: Window, period: Period, limit: Int64)] = ruling.windows.compactMap { window in
            guard let period = window.terms.period, !period.isSliding, let limit = window.limit else { return nil }
            let open = Unsettled(in: window, of: account, at: now)
            let ofQuota: Int64 = open.spent(of: window.counted) - max(0, window.fromCredits - open.credits)
            let credits: Amount =
                window.terms.takesCredits
                ? Amount(window.terms.credits ?? 0) + Unsettled.credits(of: account, at: now) : .zero
            let held: Int64 = window.counted - open.spent(of: window.counted)
            let overage: Int64 = min(window.terms.overage ?? 0, (Amount(window.overageLeft) + held).value)
            return cost > (credits + overage + max(0, limit - max(0, ofQuota))).value ? (window, period, limit) : nil
        }
        for (window, period, limit) in refusing where limit > 0 {
            let told: Int = share(toldOf: window, limit: limit, before: 0, in: &account, at: now)
            guard let last = settings.shareOfRefusal, last > told, !wasRefused(window, in: account)
            else { continue }
            account.effects.append(
                .notice(notice(last, per: period, end: window.counter.end, isRefusal: true, at: now)))
            Notifier.note(told, wasRefused: true, of: window, in: &account, at: now)
        }
        for (window, period, _) in refusing {
            if window.terms.takesCredits { tellOfMissingCredits(in: window, per: period, in: &account, at: now) }
            if !now.semantics.ignoresReachedCaps { tellOfCap(of: window, per: period, in: &account, at: now) }
        }
    }

    // MARK: Caps

    /// A window has one notice of its cap, and another if a higher cap is reached.
    private func tellOfCap(of window: Window, per period: Period, in account: inout Account, at now: Moment) {
        // A window that no call has opened has another end at each refusal.
        guard let cap = window.terms.overage, window.isOpen || window.terms.isFixed else { return }
        var told: Tally.Told =
            Notifier.told(window, in: account)
            ?? Tally.Told(
                percent: 0, limit: window.limit ?? 0, end: window.counter.end, isFixed: window.terms.isFixed,
                wasRefused: false)
        guard told.cap.map({ cap > $0 }) ?? true else { return }
        told.cap = cap
        account[counter: window.terms.id].told = told
        var notice: Notice = notice(0, per: period, end: window.counter.end, isRefusal: true, at: now)
        notice.cap = cap
        account.effects.append(.notice(notice))
    }

    // MARK: Shares

    /// The highest share that a window needs no notice for. Its limit may have grown before its last `new` tokens were
    /// spent. Then the shares are armed that lay ahead at that time.
    private func share(
        toldOf window: Window, limit: Int64, before new: Int64, in account: inout Account, at now: Moment
    ) -> Int {
        guard let told = Notifier.told(window, in: account) else { return 0 }
        guard limit > account[counter: window.terms.id].toldLimit else { return told.percent }
        let spent: Int64 = Unsettled(in: window, of: account, at: now).spent(of: window.counted)
        return Notifier.arm(window, above: spent - new, in: &account, at: now) ?? told.percent
    }

    private func wasRefused(_ window: Window, in account: Account) -> Bool {
        Notifier.told(window, in: account)?.wasRefused ?? false
    }

    /// Nil unless this very window has had a notice.
    private static func told(_ window: Window, in account: Account) -> Tally.Told? {
        account[counter: window.terms.id].told.flatMap { $0.end == window.counter.end ? $0 : nil }
    }

    /// Lets a window have the notices again whose shares lie above this usage, and that of a refusal.
    ///
    /// Returns the highest share that still needs no notice; nil if nothing has changed.
    @discardableResult
    static func arm(_ window: Window, above used: Int64, in account: inout Account, at now: Moment) -> Int? {
        guard !now.semantics.notifiesOnlyOnce, let told = told(window, in: account) else { return nil }
        let reached = Int(clamping: Int128(max(0, used)) * 100 / Int128(max(1, window.limit ?? told.limit)))
        let percent: Int = min(told.percent, reached)
        note(percent, wasRefused: false, of: window, in: &account, at: now)
        return percent
    }

    private func tell(_ percent: Int, of window: Window, per period: Period, in account: inout Account, at now: Moment)
    {
        let wasRefused: Bool = wasRefused(window, in: account)
        // Readers rely on getting each share once.
        if !wasRefused || percent != policy.bookkeeping.shareOfRefusal {
            account.effects.append(.notice(notice(percent, per: period, end: window.counter.end, at: now)))
        }
        Notifier.note(percent, wasRefused: wasRefused, of: window, in: &account, at: now)
    }

    private static func note(
        _ percent: Int, wasRefused: Bool, of window: Window, in account: inout Account, at now: Moment
    ) {
        var new = Tally.Told(
            percent: percent, limit: now.semantics.notifiesOnlyOnce ? 0 : window.limit ?? 0, end: window.counter.end,
            isFixed: window.terms.isFixed, wasRefused: wasRefused)
        new.cap = told(window, in: account)?.cap
        account[counter: window.terms.id].told = new
    }

    /// A notice about the window of this period that ends at `end`.
    private func notice(_ percent: Int, per period: Period, end: Int64, isRefusal: Bool = false, at now: Moment)
        -> Notice
    {
        var notice = Notice(
            rule: policy.name, key: name.key.array, period: period.plain, end: end, percent: percent, at: now.time)
        notice.isRefusal = isRefusal
        return notice
    }

    // MARK: Credits

    private func tellOfMissingCredits(in window: Window, per period: Period, in account: inout Account, at now: Moment)
    {
        let levels: [Int64] = policy.bookkeeping.notifyAtCredits
        guard var own = account.terms, own.hasHadCredits, !own.wasRefused,
            let last = now.semantics.missesCreditNotices ? armedLevels(of: own).last : levels.last
        else { return }
        var notice: Notice = notice(0, per: period, end: window.counter.end, isRefusal: true, at: now)
        notice.credits = last
        own.wasRefused = true
        account.terms = own
        account.effects.append(.notice(notice))
    }

    /// The balances that a key has not had a notice for, from the highest.
    private func armedLevels(of own: StoredTerms) -> ArraySlice<Int64> {
        guard own.hasHadCredits else { return [] }
        return policy.bookkeeping.notifyAtCredits.drop { $0 >= own.armedBelow }
    }

    /// Lets the levels come again that credits have risen above by coming back.
    private func armLevels(of account: inout Account, at now: Moment) {
        guard var own = account.terms, let lowest = policy.bookkeeping.notifyAtCredits.last,
            case let balance = (Amount(account.credits) + Unsettled.credits(of: account, at: now)).value,
            balance > own.armedBelow
        else { return }
        if own.armedBelow <= lowest, lowest < balance { own.wasRefused = false }
        own.armedBelow = balance
        account.terms = own
    }
}

extension Bookkeeping {
    fileprivate var shareOfRefusal: Int? { notifyAt.last { $0 <= 100 } }
}
