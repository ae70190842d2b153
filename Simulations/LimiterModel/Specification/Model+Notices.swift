// Notices of shares, of credits and of caps. Sliding quotas have none, since they have no windows.

extension Model {
    /// The highest share that a window has had a notice for, and the limit that it was a share of.
    struct Told: Equatable {
        var percent: Int
        var limit: Int
        var end: Double
        var wasRefused: Bool = false
        /// The highest cap that it has had a notice for.
        var cap: Int?
    }

    func notices(of rule: String) -> Answer {
        var answer = Answer(.ok)
        answer.notices = keys.keys.filter { $0.rule == rule }.sorted().flatMap { self[$0].notices }
        return answer
    }

    /// Follows each count and each change of a key. It tells of each share above the last one that the key has spent.
    /// Reserved tokens and turns are not spent yet.
    ///
    /// A notice that a change of the rule has made due is optional until the key's next review.
    mutating func review(_ name: Name, nextCall: Double = 0, isOptional: Bool = false) {
        guard let rule = rules[name.rule], let limits = usualLimits(of: name) else { return }
        if !isOptional { arm(name, under: limits) }
        for (period, tokens) in limits.periods where !period.slides {
            let window: Window = window(of: name, period, tokens: tokens, under: limits)
            guard let tokens, !rule.notifyAt.isEmpty || !rule.notifyAtCredits.isEmpty else { continue }
            var notice = Notice(key: name.key, per: period.text, end: window.end, percent: 0)
            notice.isCertain = !isOptional && min(window.end, self[name].planEnd?.until ?? .infinity) > nextCall
            (notice.isOptional, notice.limit) = (isOptional, window.limit(tokens))
            if notice.limit > 0 {
                tell(name, ofSharesUpTo: 100 * spent(of: name, in: window, period) / notice.limit, period, as: notice)
            }
            if period == limits.longest {
                if !isOptional { armLevels(of: name) }
                tell(name, ofCreditsDownTo: self[name].credits + heldCredits(of: name), as: notice)
            }
        }
    }

    /// A quota that would refuse a cost even if all held tokens came back gives one notice, and so do the credits
    /// behind it. That is the window's only notice for its share. All others still come.
    mutating func noteRefusal(of cost: Int, for name: Name, _ limits: Limits) {
        for quota in limits.fixedQuotas {
            let (period, takesCredits): (Period, Bool) = (quota.period, quota.period == limits.longest)
            let window: Window = window(of: name, period, tokens: quota.tokens, under: limits)
            let open: [Reservation] = held(of: name, in: window, period).values.filter { !$0.isSpent }
            let (counted, spent): (Int, Int) = (window.used - window.bill.exempt, spent(of: name, in: window, period))
            let paid: Int = open.filter { $0.paidIn == period.counter }.reduce(window.fromCredits) { $0 - $1.credits }
            var room: Int = max(0, window.limit(quota.tokens) - max(0, spent - max(0, paid)))
            if takesCredits {
                let overage: Int = min(limits.overage ?? 0, overageLeft(in: window, limits) + counted - spent)
                room += self[name].credits + heldCredits(of: name) + overage
            }
            guard cost > room else { continue }
            var refusing: Limits = limits
            refusing.periods.removeAll { $0.period.counter != period.counter }
            arm(name, under: refusing)
            var notice = Notice(key: name.key, per: period.text, end: window.end, percent: 0)
            (notice.isCertain, notice.isOptional) = (!mayHaveLoans, mayHaveLoans)
            (notice.limit, notice.isRefusal) = (window.limit(quota.tokens), true)
            if notice.limit > 0 { tellOfRefusal(name, by: period, as: notice) }
            if takesCredits, let cap = limits.overage,
                period.isFixed || self[name].windows[period.counter]?.end == window.end
            {
                tell(name, ofCap: cap, period, as: notice)
            }
            guard takesCredits, self[name].hasHadCredits, !self[name].hasHadLastNotice,
                let level = rules[name.rule]!.notifyAtCredits.last
            else { continue }
            notice.credits = level
            doubt(&notice, of: name) { $0.credits == level }
            add(notice, to: name) { $0.credits != nil }
            self[name].hasHadLastNotice = !notice.isOptional
        }
    }

    /// Lets the shares come again that lie ahead of a window's usage, if its limit has grown since its last notice, or
    /// if an operator has `replaced` its usage. It must precede whatever spends tokens.
    mutating func arm(_ name: Name, under asked: Limits? = nil, replaced: [Period.Counter] = []) {
        keepOptionalNotices(of: name) { notice in notice.credits == nil && replaced.contains { $0.text == notice.per } }
        guard !self[name].told.isEmpty, let limits = asked ?? usualLimits(of: name) else { return }
        for (period, tokens) in limits.periods {
            let window: Window = window(of: name, period, tokens: tokens, under: limits)
            guard let told = self[name].told[period.counter], told.end == window.end,
                case let limit = tokens.map(window.limit) ?? told.limit,
                limit > told.limit || replaced.contains(period.counter)
            else { continue }
            let reached: Int = 100 * spent(of: name, in: window, period) / max(1, limit)
            self[name].told[period.counter] = Told(
                percent: min(told.percent, reached), limit: limit, end: told.end, cap: told.cap)
        }
    }

    /// An operator who raises a balance arms the levels below it, and forgives what no open call holds. One who sets it
    /// to 0 also takes those credits back.
    mutating func setCredits(of name: Name, to balance: Int) {
        if balance > self[name].credits {
            keepOptionalNotices(of: name) { $0.credits != nil }
            self[name].armedBelow = balance + heldCredits(of: name)
            self[name].hasHadLastNotice = false
        }
        let (owed, held): (Int, Int) = (self[name].owed, heldCredits(of: name))
        (self[name].credits, self[name].owed) = (balance, balance == 0 ? max(owed, held) : min(owed, held))
        if balance > 0 { self[name].hasHadCredits = true }
    }

    /// Credits that come back arm the levels below them, too.
    private mutating func armLevels(of name: Name) {
        guard let lowest = rules[name.rule]!.notifyAtCredits.last,
            case let balance = self[name].credits + heldCredits(of: name),
            balance > self[name].armedBelow
        else { return }
        if (self[name].armedBelow..<balance).contains(lowest) { self[name].hasHadLastNotice = false }
        self[name].armedBelow = balance
    }

    /// The limits that a key goes by while no call names a plan.
    func usualLimits(of name: Name) -> Limits? {
        rules[name.rule].map { rule in
            let asked: String? = self[name].askedPlan ?? rule.plan(ofAddress: name.key)
            return rule.limits(
                of: name.key, plan: rule.known(self[name].storedPlan) ?? rule.known(asked), terms: self[name].terms)
        }
    }

    private func spent(of name: Name, in window: Window, _ period: Period) -> Int {
        let open: [Reservation] = held(of: name, in: window, period).values.filter { !$0.isSpent }
        return max(0, open.reduce(window.used - window.bill.exempt) { $0 - $1.permit.cost })
    }

    /// The credits of its open reservations, and of the turns in its queue. A reset empties the queue.
    private func heldCredits(of name: Name) -> Int {
        reservations.filter { id, held in
            held.permit.name == name && !held.isSpent && (id > 0 || self[name].bucket.turns.contains { $0.id == id })
        }.reduce(0) { $0 + $1.value.credits }
    }

    /// What the window of a notice has been told, with its limit now.
    private func told(_ name: Name, _ period: Period, before notice: Notice) -> Told {
        let old: Told? = self[name].told[period.counter].flatMap { $0.end == notice.end ? $0 : nil }
        return Told(
            percent: old?.percent ?? 0, limit: notice.limit, end: notice.end, wasRefused: old?.wasRefused ?? false,
            cap: old?.cap)
    }

    /// A refusal for lack of overage gives one notice in a window, and another for each higher cap.
    private mutating func tell(_ name: Name, ofCap cap: Int, _ period: Period, as blank: Notice) {
        let old: Told? = self[name].told[period.counter].flatMap { $0.end == blank.end ? $0 : nil }
        guard cap > old?.cap ?? -1 else { return }
        var notice: Notice = blank
        notice.cap = cap
        // A notice needs the key's name, which a refusal need not store.
        if !self[name].hasName(at: now) { (notice.isCertain, notice.isOptional) = (false, true) }
        func isOfWindow(_ other: Notice) -> Bool { other.per == blank.per && other.end == blank.end }
        // A higher cap may have had its notice.
        if self[name].notices.contains(where: { $0.isOptional && isOfWindow($0) && $0.cap ?? -1 > cap }) {
            notice.isCertain = false
        }
        add(notice, to: name) { isOfWindow($0) && $0.cap == cap }
        guard !notice.isOptional else { return }
        self[name].told[period.counter] = old ?? told(name, period, before: blank)
        self[name].told[period.counter]!.cap = cap
    }

    private mutating func tellOfRefusal(_ name: Name, by period: Period, as blank: Notice) {
        var (told, notice): (Told, Notice) = (told(name, period, before: blank), blank)
        guard let last = rules[name.rule]!.notifyAt.last(where: { $0 <= 100 }), last > told.percent, !told.wasRefused
        else { return }
        (notice.percent, told.wasRefused) = (last, true)
        doubt(&notice, of: name) { ($0.per, $0.end, $0.percent) == (blank.per, blank.end, last) }
        add(notice, to: name) {
            ($0.per, $0.end, $0.percent) == (notice.per, notice.end, last) && $0.limit >= notice.limit
        }
        if !notice.isOptional { self[name].told[period.counter] = told }
    }

    private mutating func tell(_ name: Name, ofSharesUpTo highest: Int, _ period: Period, as blank: Notice) {
        var told: Told = told(name, period, before: blank)
        for percent in rules[name.rule]!.notifyAt where percent > told.percent && percent <= highest {
            var notice: Notice = blank
            notice.percent = percent
            func isSame(_ other: Notice) -> Bool {
                (other.per, other.end, other.percent) == (blank.per, blank.end, percent) && other.limit >= blank.limit
            }
            // A refusal may have told this share.
            if self[name].notices.contains(where: { $0.isRefusal && $0.isOptional && isSame($0) }) {
                notice.isCertain = false
            }
            if !told.wasRefused || percent != rules[name.rule]!.notifyAt.last(where: { $0 <= 100 }) {
                add(notice, to: name, isSame: isSame)
            }
            told.percent = percent
            if !notice.isOptional { self[name].told[period.counter] = told }
        }
    }

    private mutating func tell(_ name: Name, ofCreditsDownTo balance: Int, as blank: Notice) {
        for level in rules[name.rule]!.notifyAtCredits where level < self[name].armedBelow && level >= balance {
            var notice: Notice = blank
            notice.credits = level
            add(notice, to: name) { $0.credits == level }
            guard !notice.isOptional else { continue }
            self[name].armedBelow = level
            if level == rules[name.rule]!.notifyAtCredits.last { self[name].hasHadLastNotice = true }
        }
    }

    /// A refusal needs no notice if the key has had the one for what it has spent, and that may have come.
    private func doubt(_ refusal: inout Notice, of name: Name, isSame: (Notice) -> Bool) {
        guard self[name].notices.contains(where: { $0.isOptional && !$0.isRefusal && isSame($0) }) else { return }
        (refusal.isCertain, refusal.isOptional) = (false, true)
    }

    /// A notice takes the place of the same one that was optional. That may have come already, in another window.
    private mutating func add(_ notice: Notice, to name: Name, isSame: (Notice) -> Bool) {
        let same: Int? = self[name].notices.firstIndex {
            $0.isOptional && $0.isRefusal == notice.isRefusal && isSame($0)
        }
        guard let same else { return self[name].notices.append(notice) }
        self[name].notices[same] = notice
    }

    /// Such notices may have come, and are armed again.
    private mutating func keepOptionalNotices(of name: Name, where isArmed: (Notice) -> Bool) {
        for (i, notice) in self[name].notices.enumerated() where notice.isOptional && isArmed(notice) {
            self[name].notices[i].isOptional = false
        }
    }
}
