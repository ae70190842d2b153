import MillraceAdminAPI
import MillraceLimiterCore
import MillraceObservations
import MillraceRuleFiles
import MillraceSlots

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension KeyStatus {
    /// `now` dates the end of a bucket's refill. All other times are the cluster's.
    init(_ state: KeyState, now: Date = Date()) {
        let now = Int64(exactly: (now.timeIntervalSince1970 * 1e9).rounded()) ?? 0
        let limits: [Limit] = state.limits.map { standing in
            let shown: (limit: Int64, remaining: Int64) =
                standing.neverRefuses ? standing.prepaid : (standing.limitWithCredits, standing.remaining)
            var limit = Limit(
                kind: standing.kind == .rate ? .rate : .quota, limit: shown.limit, used: standing.used,
                remaining: shown.remaining, resetAfterMs: DecisionAnswer.ceiling(standing.resetAfter, 1_000_000))
            if standing.kind == .quota {
                limit.per = standing.per
                (limit.resetsAt, limit.previousUsed) = (standing.endsAt.map(TimeText.render), standing.previousUsed)
                limit.fromCredits = standing.fromCredits > 0 ? standing.fromCredits : nil
                limit.credits = standing.credits > 0 ? standing.credits : nil
                limit.reserved = standing.reserved > 0 ? standing.reserved : nil
                limit.usedPercent = standing.usedPercent
                limit.overage = standing.overage?.used
                limit.overageLimit = standing.neverRefuses ? nil : standing.overage?.allowed
                limit.sliding = standing.isSliding ? true : nil
            } else if standing.resetAfter > 0 {
                limit.resetsAt = TimeText.render((Amount(now) + standing.resetAfter).value)
            }
            return limit
        }
        self.init(limits: limits)
        (plan, planStored) = (state.plan, state.isPlanStored)
        remaining = state.blockedUntil == nil && state.limits.allSatisfy(\.neverRefuses) ? nil : state.remaining
        (overage, cap) = (limits.compactMap(\.overage).first, state.terms.cap)
        (until, then) = (state.planEnd.map { TimeText.render($0.until) }, state.planEnd?.then)
        thenNewWindow = state.planEnd?.beginsWindow == true ? true : nil
        blockedUntil = state.blockedUntil.map(TimeText.render)
        (credits, startDay, timeZone) = (state.terms.credits, state.terms.startDay, state.terms.timeZone?.name)
        startMonth = state.terms.startMonth
        quota = state.terms.quotas.isEmpty ? nil : state.terms.quotas.map(TermsText.render)
    }

    /// Adds the key's refusals.
    mutating func add(_ refusals: RefusalHistory?) {
        recentRefusals = refusals?.last.reversed().map(Refusal.init)
        (refusalCount, refusedSince) = (refusals?.count, refusals.map { Refusal.second(of: $0.since) })
    }

    /// Adds who holds its slots. The `trace` has the names that only other nodes know.
    mutating func add(_ use: SlotUse, of concurrency: Concurrency, namedBy trace: KeyTrace) {
        let parties: [Party] = use.parties.map {
            Party(client: $0.name ?? trace.partyNames[$0.id], held: $0.held, waiting: $0.waiting)
        }
        slots = Slots(limit: concurrency.slots, held: use.held, waiting: use.waiting, parties: parties)
    }

    /// If a change has stored a plan or its end, this names the key's own terms that still override its plan.
    mutating func noteKeptTerms(after actions: [KeyRequest.Action]) {
        let changesPlan: Bool = actions.contains { action in
            switch action {
            case .plan, .until(.some, _): true
            default: false
            }
        }
        let kept: [String] = (quota == nil ? [] : ["quota"]) + (cap == nil ? [] : ["cap"])
        keptTerms = changesPlan && !kept.isEmpty ? kept : nil
    }
}

extension KeyStatus.Refusal {
    init(_ refusal: PastRefusal) {
        let (limit, period): (String, Period?) =
            switch refusal.cause {
            case .rate: ("rate", nil)
            case .block: ("block", nil)
            case .room: ("room", nil)
            case .slots: ("slots", nil)
            case .quota(let period): ("quota", period)
            case .cap(let period): ("quota", period)
            }
        self.init(
            at: Self.second(of: refusal.at), refusedBy: limit, per: period.map(QuotaText.render), cost: refusal.cost)
        if case .cap = refusal.cause { capped = true }
    }

    /// The second in which something has happened.
    fileprivate static func second(of time: ClockTime) -> String {
        TimeText.render(max(0, time.ns) / 1_000_000_000 * 1_000_000_000)
    }
}

extension LimitStanding {
    /// ``counted`` in percent of a quota and its grants, rounded down; nil for a rate, or for a quota of 0.
    var usedPercent: Int64? {
        kind == .quota && limit > 0 ? Int64(clamping: Int128(counted) * 100 / Int128(limit)) : nil
    }

    /// Whether unlimited overage follows this quota. Callers are then shown its ``prepaid`` tokens.
    var neverRefuses: Bool { overage?.isUnlimited == true }
}

extension KeyHistory {
    /// The cluster remembers `thenNewWindow` as a change of its own. Users know it as a part of their `until`.
    init(_ changes: [PastKeyChange], top: Int, stale: Bool?) {
        func isOfWindow(_ change: PastKeyChange) -> Bool {
            change.action == .thenNewWindow || change.action == .thenSameWindow
        }
        let choices: [UInt64: [PastKeyChange]] = Dictionary(grouping: changes.filter(isOfWindow), by: \.version)
        let shown: [Change] = changes.filter { !isOfWindow($0) }.prefix(top).map { past in
            var change = Change(past)
            let choice: PastKeyChange? = choices[past.version]?.first { $0.rule == past.rule && $0.key == past.key }
            if change.until != nil, let choice { change.thenNewWindow = choice.action == .thenNewWindow }
            return change
        }
        self.init(changes: shown, stale: stale)
    }
}

extension KeyHistory.Change {
    init(_ change: PastKeyChange) {
        self.init(
            version: change.version, atMs: change.origin.wallTimeMs, by: change.origin.author, rule: change.rule,
            key: KeyText.text(of: change.key), others: change.others)
        switch change.action {
        case .show: action = "show"
        case .reset: action = "reset"
        case .block(let time?): (action, blockFor) = ("block", DurationText.render(time))
        case .block(nil): action = "unblock"
        case .plan(let name?): (action, plan) = ("plan", name)
        case .plan(nil): action = "removePlan"
        case .grant(let granted): (action, tokens) = ("grant", granted)
        case .credit(let granted): (action, tokens) = ("credit", granted)
        case .setCredits(let credits): (action, tokens) = ("setCredits", credits)
        case .startDay(let day): (action, startDay) = ("startDay", day)
        case .startMonth(let month): (action, startMonth) = ("startMonth", month)
        case .timeZone(let zone): (action, timeZone) = ("timeZone", zone?.name)
        case .quotas(let quotas): (action, quota) = ("quota", quotas.isEmpty ? nil : quotas.map(TermsText.render))
        case .used(let used, let period): (action, tokens, per) = ("used", used, period.map(QuotaText.render))
        case .until(let end?, let next): (action, until, plan) = ("until", TermsText.render(end), next)
        case .until(nil, _): action = "removeUntil"
        case .newWindow: action = "newWindow"
        case .refund(let refunded): (action, tokens) = ("refund", refunded)
        case .thenNewWindow: (action, thenNewWindow) = ("until", true)
        case .thenSameWindow: (action, thenNewWindow) = ("until", false)
        case .cap(let most): (action, cap) = ("cap", most)
        case .erase: action = "delete"
        case .replay: action = "replay"
        case .paid: action = "paid"
        }
        if !change.forgotten.isEmpty {
            forgotten = Dictionary(
                change.forgotten.map { (QuotaText.render($0.period), $0.tokens) }, uniquingKeysWith: max)
        }
    }
}

extension KeyList {
    init(_ page: KeyPage, ofUsage: Bool) {
        self.init(next: page.next?.description, isIncomplete: page.isIncomplete)
        missingUntil = page.missingUntil.map(TimeText.render)
        restored = page.restored.map { Restored(backupAt: TimeText.render($0.backupAt), at: TimeText.render($0.at)) }
        guard ofUsage else {
            keys = page.keys.map { entry in
                var status = KeyStatus(entry.state)
                status.key = KeyText.text(of: entry.key)
                return status
            }
            return
        }
        usage = page.keys.flatMap { entry in
            entry.usage.map { window in
                var row = UsageRow(
                    key: KeyText.text(of: entry.key), per: QuotaText.render(window.period),
                    start: TimeText.render(window.shownStart ?? window.start),
                    end: TimeText.render(window.shownEnd ?? window.end), used: window.used)
                (row.plan, row.fromCredits, row.limit, row.final) = (
                    window.plan, window.fromCredits, window.limit, window.isFinal
                )
                row.overage = window.overage
                if window.start != JournalLine.Figures.rounded(window.shownStart ?? window.start) {
                    row.exactStart = TimeText.renderExactly(window.start)
                }
                return row
            }
        }
    }
}
