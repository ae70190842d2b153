/// What a key has spent of its quotas and credits, and the promises about that:
///
/// - No window admits more than its quota, the grants, its overage and the credits that were paid.
/// - A window's usage has all tokens that were taken and have not come back. A refund returns only spent ones.
/// - Credits come only from an operator, and leave only with a call or by an operator. What was taken back stays gone.
/// - Credits pay only for what a quota cannot, in whatever order reservations end.
///
/// It knows no calendar. It judges a window from the first answer that shows the window's end.
struct Spending {
    /// A quota in the answer to a look or a change.
    typealias Shown = (counter: Model.Period.Counter, used: Int, end: Double?, limit: Int, reserved: Int?)

    private struct Entry {
        var ticket: Witness.Ticket?
        var id: String?
        var time: Double
        /// Until then, its tokens may come back by themselves.
        var spentAt: Double
        var tokens: Int
        /// The same before any refund.
        var unrefunded: Int
        /// As `tokens`, if each refund has come off the calls under its own periods.
        var counted: Int
        /// As `counted`, but 0 for a charge, which no quota can refuse.
        var admitted: Int
        /// The quotas that have admitted it.
        var limits: [Model.Period.Counter: Int]
        /// The smallest of those quotas, and the most overage, if its plan is not certain.
        var least: [Model.Period.Counter: Int]
        var overage: Int
        /// The tokens of earlier calls that stood before it in its quota, and have come back since.
        var behind: Int = 0

        mutating func undo() {
            ticket = nil
            id = nil
            tokens = 0
            unrefunded = 0
            counted = 0
            admitted = 0
        }
    }

    /// A look at a key with one quota, after which nothing but calls under that quota has happened.
    private struct Start {
        var quota: Model.Quota
        var shown: Shown
        var credits: Int
    }

    var granted: Int = 0
    private var entries: [Entry] = []
    /// For each period, a time in which one window is known to be open.
    private var windows: [Model.Period.Counter: Range<Double>] = [:]
    /// All credits that operators have given, and those of them that nothing can have taken.
    private var given: Int = 0
    private var untouched: Int = 0
    /// What take-backs since the last purchase have left of ``given``.
    private var kept: Int = 0
    private var start: Start?
    /// The last answer with the key's state.
    private var look: (time: Double, quotas: [Shown], credits: Int)?

    // MARK: Events

    mutating func add(_ taken: Witness.Taken, underOneOf limits: [Model.Limits]) {
        // Nothing settles the credits of a turn that has passed.
        if taken.dueIn > 0, !taken.isCharge { start = nil }
        guard !limits.isEmpty, limits.allSatisfy({ !$0.quotas.isEmpty }) else { return }
        let quotas: [Model.Period.Counter: [Int]] = Dictionary(grouping: limits.flatMap(\.quotas), by: \.period.counter)
            .mapValues { $0.map(\.tokens) }
        entries.append(
            Entry(
                ticket: taken.ticket, id: taken.id, time: taken.time,
                spentAt: taken.time + (taken.isCharge ? 0 : taken.dueIn + taken.life), tokens: taken.tokens,
                unrefunded: taken.tokens, counted: taken.tokens,
                admitted: taken.isCharge ? 0 : taken.tokens,
                limits: quotas.filter { $1.count == limits.count }.mapValues { $0.max()! },
                least: quotas.mapValues { $0.min()! }, overage: limits.compactMap(\.overage).max() ?? 0))
    }

    /// Ends a reservation or a turn, which has used so many tokens. After an expiry or a failed commit, another
    /// commit may follow.
    mutating func settle(_ ticket: Witness.Ticket, at used: Int, mayStayOpen: Bool = false) {
        guard let at = entries.lastIndex(where: { $0.ticket == ticket }) else { return }
        let entry: Entry = entries[at]
        noteReturn(of: max(0, entry.tokens - used), at: at)
        (entries[at].tokens, entries[at].admitted) = (min(entry.tokens, used), min(entry.admitted, used))
        (entries[at].ticket, entries[at].spentAt) = (mayStayOpen ? ticket : nil, entry.time)
        (entries[at].unrefunded, entries[at].counted) = (min(entry.unrefunded, used), min(entry.counted, used))
        // If a refund has taken the tokens of a late commit first, other spent ones go.
        refund(
            entry.unrefunded - entries[at].unrefunded - (entry.tokens - entries[at].tokens),
            by: entry.spentAt + Model.undoTime)
    }

    /// The quota that these tokens free pays for later calls, also if it has been lowered since.
    private mutating func noteReturn(of tokens: Int, at place: Int) {
        for later in entries.indices.dropFirst(place + 1) where tokens > 0 {
            entries[later].behind += tokens
            for (counter, limit) in entries[place].limits where entries[later].limits[counter] ?? .max < limit {
                entries[later].limits[counter] = limit
            }
        }
    }

    /// Takes tokens off those that are spent by `time`. The latest go first, since all open windows have them.
    mutating func refund(_ tokens: Int, by time: Double) {
        func take(_ field: WritableKeyPath<Entry, Int>, where counts: (Entry) -> Bool) {
            var left: Int = tokens
            for i in entries.indices.reversed() where entries[i].spentAt <= time && counts(entries[i]) {
                let part: Int = min(left, entries[i][keyPath: field])
                entries[i][keyPath: field] -= part
                left -= part
            }
        }
        take(\.tokens) { _ in true }
        // Under plans with different periods, nobody knows which quota has admitted the returned tokens.
        for periods in Set(entries.map { Set($0.limits.keys) }) {
            for field in [\Entry.counted, \Entry.admitted] { take(field) { Set($0.limits.keys) == periods } }
        }
    }

    /// Takes a call's tokens off. If a refund has taken them first, other spent ones go.
    mutating func undo(_ id: String, cost: Int, by time: Double) {
        // An id that was forgotten may have served an earlier call.
        let last: Double? = entries.last { $0.id == id }?.time
        let own: Int = entries.filter { $0.id == id && $0.time == last }.total(\.admitted)
        for i in entries.indices where entries[i].id == id && entries[i].time == last {
            noteReturn(of: entries[i].tokens, at: i)
            entries[i].undo()
        }
        refund(max(0, cost - own), by: time)
    }

    /// A quota that has grown pays for what credits have, once tokens come back.
    mutating func mayGrow(to quotas: [Model.Quota]) {
        for i in entries.indices {
            for quota in quotas where entries[i].limits[quota.period.counter] ?? .max < quota.tokens {
                entries[i].limits[quota.period.counter] = quota.tokens
            }
        }
    }

    mutating func forgetUsage() { (entries, windows) = ([], [:]) }

    mutating func addCredits(_ tokens: Int) {
        (given, untouched) = (given + max(0, tokens), max(0, untouched + tokens))
        kept = tokens < 0 ? max(0, kept + tokens) : given
    }

    /// Notes that a usage was set of which credits have paid so many. A refund brings those back.
    mutating func loadPaidCredits(_ tokens: Int) {
        given += tokens
        kept += tokens
    }

    /// Credits that were paid before may still come back.
    mutating func setCredits(_ tokens: Int) { (given, kept, untouched) = (given + tokens, given + tokens, tokens) }

    /// Notes a call that was not refused. It has no limits if they are not known.
    mutating func mayPay(_ cost: Int, underOneOf limits: [Model.Limits]) {
        untouched = max(0, untouched - cost)
        if limits.count != 1 || limits[0].quotas != start.map({ [$0.quota] }) { start = nil }
    }

    /// Notes a change of the key or of its rule.
    mutating func interrupt() { start = nil }

    /// `quota` is the key's only one, if it has one for certain.
    mutating func show(_ quotas: [Shown], of quota: Model.Quota?, credits: Int, at time: Double) {
        look = (time, quotas, credits)
        if let old = start, old.quota != quota || old.shown.end != quotas[0].end || old.shown.limit != quotas[0].limit {
            start = nil
        }
        if start == nil, let quota, quotas[0].end != nil {
            start = Start(quota: quota, shown: quotas[0], credits: credits)
        }
        for case (let counter, _, let end?, _, _) in quotas
        where !counter.slides && windows[counter]?.contains(time) != true {
            windows[counter] = time..<max(time, end)
        }
    }

    // MARK: Promises

    /// Describes a promise that the answers at `time` break; nil if there is none. Within `margin` seconds of a
    /// window's end, nobody knows whether the window has ended.
    func excess(at time: Double, margin: Double) -> String? {
        let look = look.flatMap { $0.time == time ? $0 : nil }
        if let credits = look?.credits, credits > kept { return "has \(credits) credits, but was left \(kept)" }
        if let credits = look?.credits, credits < untouched {
            return "has \(credits) credits, but has not spent \(untouched)"
        }
        if let start, let look, case let shown = look.quotas[0], shown.reserved == 0, time < shown.end! - margin,
            start.credits - look.credits > max(0, shown.used - shown.limit)
        {
            return
                "has spent \(start.credits - look.credits) credits, but has used only \(shown.used) of \(shown.limit)"
        }
        for (counter, used, _, _, _) in look?.quotas ?? [] {
            let taken: Int = entries(of: counter, at: time, margin: margin).total(\.tokens)
            if used < taken { return "has used \(used) of its \(counter.text), but has kept \(taken) tokens" }
        }
        let counters: Set<Model.Period.Counter> = Set(entries.flatMap(\.limits.keys))
        return counters.compactMap { overdraft(of: $0, at: time, margin: margin, paid: given - (look?.credits ?? 0)) }
            .min()
    }

    /// Checks a window as a whole, under its largest quota, and its latest calls under their own.
    private func overdraft(of counter: Model.Period.Counter, at time: Double, margin: Double, paid: Int) -> String? {
        let all: [Entry] = entries(of: counter, at: time, margin: margin)
        for start in [-.infinity, time] {
            let judged: [Entry] = all.filter { $0.time >= start && $0.limits[counter] != nil }
            guard let limit = judged.map({ $0.limits[counter]! }).max() else { continue }
            // What an earlier plan's quota has not paid for takes nothing of this one.
            // A higher quota may have paid for earlier overage first, and a lower one takes that back.
            var earlier: Int = 0
            var used: Int = 0
            for entry in all where entry.time < start && (counter.slides || entry.limits[counter] != nil) {
                let tokens: Int = min(entry.tokens, entry.counted)
                earlier += counter.slides ? tokens : max(0, min(tokens, entry.least[counter]! - used - entry.behind))
                used += tokens
            }
            let overage: Int = judged.map(\.overage).max()!
            let (admitted, allowed): (Int, Int) = (
                judged.total(\.admitted), max(0, limit + granted - earlier) + paid + overage
            )
            if admitted > allowed {
                return "passes \(admitted) tokens, and its \(counter.text) and its credits allow \(allowed)"
            }
        }
        return nil
    }

    /// The entries that are certainly in the window that is open at `time`.
    private func entries(of counter: Model.Period.Counter, at time: Double, margin: Double) -> [Entry] {
        if case .sliding(let length) = counter { return entries.filter { $0.time > time - length + margin } }
        guard let window = windows[counter], time < window.upperBound - margin else { return [] }
        return entries.filter { $0.time >= window.lowerBound }
    }
}

extension Array {
    fileprivate func total(_ part: (Element) -> Int) -> Int { reduce(0) { $0 + part($1) } }
}
