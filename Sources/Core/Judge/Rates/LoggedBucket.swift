import MillraceBasics
package import MillraceLimiterCore

/// What the log keeps of a key's rate while its bucket is not full. Times are those of the ``RefillClock``.
package struct RateCell: Hashable, Sendable, BitwiseCopyable {
    /// When all that the key has used will have drained.
    package var tat: Int64
    /// After this time, the key is as if it had never been used.
    package var keptUntil: Int64 = 0
    /// The rate in force.
    package var rate: TokenTime
    /// The hash of its rule; 0 if its callers bring the rate.
    package var rule: UInt64
    /// The ``PlanID/number`` of the plan whose rate is in force; 0 if that is not known.
    package var plan: UInt32
    /// Whether the key was reset, so that it must not inherit usage from the owners.
    package var wasReset: Bool = false

    package init(tat: Int64, rate: TokenTime, rule: UInt64, plan: UInt32) {
        (self.tat, self.rate, self.rule, self.plan) = (tat, rate, rule, plan)
    }
}

/// A key's token bucket in the log, at one moment (design, "In the log").
///
///     usage = tat - now + lent
///
/// A request passes if the usage and its cost fit the burst. At `10/s` with a burst of 100, a `tat` 2 s ahead and 15
/// lent tokens leave 65. Lent tokens do not drain. The spent part of a loan joins the `tat` only when the loan ends,
/// and counting late never admits more.
package struct LoggedBucket: Sendable {
    package var cell: RateCell
    package var pledges = Pledges()
    private let now: Int64

    /// A bucket without pledges.
    package init(_ cell: RateCell, at now: Int64) { self.init(cell, Pledges(), at: now, Semantics()) }

    /// A stored bucket, as it is at `now`.
    package init(_ cell: RateCell, _ pledges: Pledges, at now: Int64, _ semantics: Semantics) {
        (self.cell, self.pledges, self.now) = (cell, pledges, now)
        // A loan that has run out without a return counts as all spent.
        while let loan = self.pledges.loans.first, loan.until <= now {
            add(cell.rate.time(of: self.pledges.loans.removeFirst().tokens), at: loan.until)
        }
        if pledges.areTurnsApart {
            var passed: [Pledges.Turn] = pledges.turns.filter { $0.due <= now }
            // A faster rate may have given a later call an earlier turn.
            if !semantics.drainsTurnsAsGiven { passed.sort { $0.due < $1.due } }
            for turn in passed { add(turn.time, at: turn.due) }
        }
        self.cell.tat = min(max(self.cell.tat, now), now + 2 * Limit.maximumTolerance)
        self.pledges.dropPassed(at: now)
    }

    private mutating func add(_ time: Int64, at moment: Int64) {
        cell.tat = min((Amount(max(cell.tat, moment)) + time).value, moment + 2 * Limit.maximumTolerance)
    }

    /// The virtual time of the tokens that are used and have not drained.
    package var used: Int64 { drainedAt - now }
    package var lent: Int64 { cell.rate.time(of: pledges.loans.reduce(0) { (Amount($0) + $1.tokens).value }) }
    package var hasTurns: Bool { !pledges.turns.isEmpty }
    var hasRoomForPlace: Bool { pledges.placeCount < Pledges.maximumPlaces }

    /// The `tat` with the turns that are apart. The tokens of each begin to drain only when it is due.
    private var drainedAt: Int64 {
        guard pledges.areTurnsApart else { return cell.tat }
        let end: Int64 = pledges.turns.reduce(cell.tat) { (Amount(max($0, $1.due)) + $1.time).value }
        return min(end, now + 2 * Limit.maximumTolerance)
    }

    /// The cell to store. It stays until its loans would have drained.
    package var stored: RateCell {
        var kept: RateCell = cell
        kept.keptUntil = max(cell.keptUntil, (Amount(max(drainedAt, pledges.loans.last?.until ?? 0)) + lent).value)
        return kept
    }

    /// Converts the bucket to another rate. Waiting turns keep their due times, and go apart from the `tat`. A faster
    /// rate would otherwise drain their tokens before they are spent.
    mutating func putInForce(_ rate: TokenTime, _ semantics: Semantics) {
        guard rate != cell.rate else { return }
        let (old, now): (TokenTime, Int64) = (cell.rate, now)
        if pledges.turns.first?.id == Pledges.Turn.ofOwner { take(pledges.turns.removeFirst().time) }
        let turns: Set<UInt64> = pledges.areTurnsApart ? [] : Set(pledges.turns.map(\.id))
        if semantics.forgetsTurnsAtNewRate { pledges.turns = [] }
        for i in pledges.turns.indices {
            if !pledges.areTurnsApart { cell.tat = max(now, cell.tat - pledges.turns[i].time) }
            pledges.turns[i].time = old.convert(pledges.turns[i].time, to: rate)
        }
        (cell.tat, cell.rate, pledges.areTurnsApart) = (now + old.convert(cell.tat - now, to: rate), rate, hasTurns)
        pledges.places.removeAll { turns.contains($0.id) }
        pledges.places = pledges.places.map { .init(id: $0.id, end: now + old.convert($0.end - now, to: rate)) }
        pledges.shares = Shares()
        if cell.tat < pledges.ownersQueueEnd { keepOwnersQueue() }
    }

    /// Any of the usage may be in turns that an owner has given. So it all becomes one turn, which ends with them.
    private mutating func keepOwnersQueue() {
        let time: Int64 = cell.tat - now
        let turn = Pledges.Turn(
            id: Pledges.Turn.ofOwner, time: time, tolerance: 0, due: pledges.ownersQueueEnd - time, run: 0,
            counted: Pledges.Counted(tokens: 0, credits: 0, payer: 0))
        pledges.turns.insert(turn, at: 0)
        pledges.firstDue = min(pledges.firstDue, turn.due)
        (cell.tat, pledges.areTurnsApart) = (now, true)
    }

    /// Raises the usage to at least `time`, because an owner may have handed that out.
    package mutating func inherit(_ time: Int64) {
        cell.tat = max(cell.tat, now + min(time, 2 * Limit.maximumTolerance))
    }

    /// Notes that an owner has given turns whose places end within `time`.
    mutating func inheritQueue(endingIn time: Int64) {
        pledges.ownersQueueEnd = max(pledges.ownersQueueEnd, now + min(time, 2 * Limit.maximumTolerance))
    }

    /// Forgets what the key has used. The cell stays until `time`, to remember the reset.
    package mutating func reset(rememberedUntil time: Int64) {
        (cell.tat, cell.keptUntil, cell.wasReset, pledges) = (now, time, true, Pledges())
    }

    // MARK: Taking

    package mutating func take(_ time: Int64) { add(time, at: now) }

    /// Notes that the tokens that were just taken may come back under this id.
    mutating func keepPlace(as id: UInt64) {
        if hasRoomForPlace { pledges.places.append(.init(id: id, end: cell.tat)) }
    }

    /// Takes tokens that are due later.
    mutating func addTurn(_ turn: Pledges.Turn) {
        precondition(hasRoomForPlace, "tokens could come back ahead of a turn that nobody knows")
        if !pledges.areTurnsApart {
            take(turn.time)
            keepPlace(as: turn.id)
        }
        pledges.turns.append(turn)
        pledges.firstDue = min(pledges.firstDue, turn.due)
    }

    /// The first dead turn that a request can have. The request gets the turn unchanged, so no later turn moves.
    func deadTurn(for time: Int64, tolerance: Int64, within wait: Int64, run: UInt64) -> Int? {
        // A turn that another rate has given may be too early for this one.
        guard !pledges.areTurnsApart else { return nil }
        return pledges.turns.firstIndex {
            $0.isDead && $0.run == run && time <= $0.time && $0.tolerance == tolerance && $0.due - now <= wait
        }
    }

    mutating func revive(turn: Int, as id: UInt64) {
        precondition(pledges.turns[turn].isDead, "two calls would have the same turn")
        if let at = pledges.places.firstIndex(where: { $0.id == pledges.turns[turn].id }) { pledges.places[at].id = id }
        pledges.turns[turn].id = id
        pledges.turns[turn].isDead = false
    }

    mutating func lend(_ loan: Pledges.Loan) {
        precondition(!hasTurns, "a loan could be spent ahead of a turn")
        precondition(pledges.loans.count < Pledges.maximumLoans, "a key would have more loans than a snapshot can hold")
        pledges.loans.append(loan)
    }

    // MARK: Tokens that come back

    /// Ends a loan, and counts all but `unspent` of its tokens as used. Returns false if there is no such loan.
    package mutating func endLoan(_ id: Int64, unspent: Int64) -> Bool {
        guard let at = pledges.loans.firstIndex(where: { $0.id == id }) else { return false }
        let loan: Pledges.Loan = pledges.loans.remove(at: at)
        take(cell.rate.time(of: loan.tokens - unspent))
        pledges.shares.count(-cell.rate.time(of: min(unspent, loan.tokens)), for: loan.borrower)
        return true
    }

    /// Takes back a turn, or the part of a reservation's rest that has not drained. Nothing comes back while a later
    /// turn waits. At `10/s`, a reservation of 100 from a full bucket returns 60 if it is cancelled after 4 s.
    package mutating func takeBack(_ tokens: Int64, of id: UInt64) {
        guard let at = pledges.turns.firstIndex(where: { $0.id == id }) else {
            return free(hasTurns ? 0 : cell.rate.time(ofReturned: tokens), of: id)
        }
        pledges.turns[at].isDead = true
        while let last = pledges.turns.last, last.isDead { free(pledges.turns.removeLast().time, of: last.id) }
        if !hasTurns { pledges.areTurnsApart = false }
    }

    /// Takes back the turn with this id, if that still waits.
    mutating func giveUp(turn id: UInt64) { if pledges.turns.contains(where: { $0.id == id }) { takeBack(0, of: id) } }

    /// Takes back tokens that a caller returns by their number alone.
    package mutating func takeBack(_ tokens: Int64) {
        guard !hasTurns else { return }
        cell.tat -= min(used, cell.rate.time(ofReturned: tokens))
        for i in pledges.places.indices { pledges.places[i].end = min(pledges.places[i].end, cell.tat) }
    }

    /// Frees up to `time` of a place. Tokens drain in the order in which they were taken, so later places end earlier.
    private mutating func free(_ time: Int64, of id: UInt64) {
        guard let at = pledges.places.firstIndex(where: { $0.id == id }) else { return }
        let back: Int64 = max(0, min(time, pledges.places.remove(at: at).end - now, used))
        cell.tat -= back
        for i in at..<pledges.places.count { pledges.places[i].end -= back }
        assert(cell.tat >= now, "more came back than was used")
    }
}
