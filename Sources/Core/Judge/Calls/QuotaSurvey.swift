import MillraceBasics
import MillraceLimiterCore

/// What the windows of a key say together, before a request counts in them.
struct QuotaSurvey {
    private(set) var options: CallerWindow.Options = []
    /// The tokens that all windows have left, with credits and overage.
    private(set) var room: Int64 = .max
    private(set) var first: (limit: Int64?, used: Int64)?
    /// When the first window ends, or the first tokens slide out of one.
    private(set) var end: Int64 = .max
    /// The steady time until which earlier allowances may come back; 0 if none can.
    private(set) var returnsUntil: Int64 = 0
    /// The start of the earliest window to which they may come back.
    private(set) var lentSince: Int64 = .max
    private(set) var mayLend: Bool = true
    /// Whether a window cannot open yet, because allowances of the one before it may be in use.
    private(set) var waitsForLoans: Bool = false
    /// Whether no window slides, or has credits, overage or exempt tokens.
    private(set) var isOrdinary: Bool = true
    /// Whether a higher limit has forgiven overage that still counts against a cap.
    private(set) var hasForgiven: Bool = false
    private(set) var lacksCounter: Bool = false
    /// Whether a counter is from a time when keys had no names.
    private(set) var isUnnamed: Bool = false

    init(of windows: [Window], for request: AccountRequest, at now: Moment) {
        let onlyBorrows: Bool = !now.semantics.lendsAnyQuota && (request.cost == 0 || request.count == 0)
        windows.span.forEachInPlace { _, window in add(window, onlyBorrows: onlyBorrows, at: now.clock.steady) }
    }

    private mutating func add(_ window: Window, onlyBorrows: Bool, at steady: Int64) {
        if first == nil { first = (window.limit, window.counter.used) }
        let (credits, lentUntil): (Int64, Int64) = (window.terms.credits ?? 0, window.stored?.lentUntil ?? 0)
        options.formUnion(window.terms.options)
        room = min(room, window.room.map { $0 + credits + window.overageLeft } ?? .max)
        end = min(end, window.slide?.usage.firstEnd ?? window.counter.end)
        if window.isOpen, lentUntil > 0, steady < lentUntil + AccountAnswer.returningTime {
            returnsUntil = max(returnsUntil, lentUntil + AccountAnswer.returningTime)
            lentSince = min(lentSince, window.counter.start)
        }
        if !window.isOpen, steady < lentUntil { waitsForLoans = true }
        // A loan may never be used, and so must not decide when a window ends.
        if !window.isOpen && onlyBorrows || options.contains(.extends) { mayLend = false }
        // Borrowed tokens would make others spend credits too early, and have no time to slide by.
        if credits > 0 || window.slide != nil { mayLend = false }
        // Holders know neither overage, nor the windows of a plan without quotas.
        if window.terms.overage != nil || window.terms.isFree { mayLend = false }
        if window.terms.credits != nil || window.slide != nil { isOrdinary = false }
        if window.terms.overage != nil || window.exempt > 0 && window.limit != nil { isOrdinary = false }
        if window.terms.overage != nil, window.forgiven > 0 { hasForgiven = true }
        if window.stored == nil { lacksCounter = true }
        if window.stored?.stamp == 0 { isUnnamed = true }
    }

    /// Whether a further refusal would change a window, after so many tokens have counted.
    func countsRefusals(after counted: Int64) -> Bool {
        options.contains(.countsRefused) && room > counted || options.contains(.saturates)
    }
}
