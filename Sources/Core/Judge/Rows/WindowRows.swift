package import MillraceLimiterCore

/// The rows of one window: one for each plan that has counted in it (docs/internals/log.md, "Rows").
///
/// A counter and its bill have the window's totals. The rows are stored only if they do not follow from those, as a
/// ``SplitWindow``. All tokens beyond the stored rows belong to the bill's plan, so counting a call touches no row.
package struct WindowRows: Equatable, Sendable {
    /// In the order in which the key has left their plans. Only the last one, of the window's plan, may be empty.
    package private(set) var all: [PlanRow] = []
    private let semantics: Semantics

    /// Divides a window's totals. They win over the `stored` rows, which a lost period may have outdated.
    init(of window: KeptWindow, stored: [PlanRow], _ semantics: Semantics) {
        self.semantics = semantics
        var credits: Int64 = min(window.billed.fromCredits, window.used)
        var others: Int64 = window.used - credits
        func take(_ tokens: Int64, of total: inout Int64) -> Int64 {
            let part: Int64 = min(tokens, total)
            total -= part
            return part
        }
        for old in stored {
            var row: PlanRow = removeRow(of: old.plan)
            (row.limit, row.leftAt, row.preceding) = (old.limit, old.leftAt, old.preceding)
            row.fromCredits += take(old.fromCredits, of: &credits)
            row.included += take(old.included, of: &others)
            row.overage += take(old.overage, of: &others)
            row.free += take(old.free, of: &others)
            row.forgiven = min(row.included, (Amount(row.forgiven) + old.forgiven).value)
            row.marks = old.marks
            if row.used > 0 { all.append(row) }
        }
        var last: PlanRow = removeRow(of: window.billed.plan)
        last.fromCredits += credits
        if window.billed.isFree || window.billed.limit < 0 && !semantics.sharesQuotasAcrossPeriods {
            last.free += others
        } else if window.billed.limit < 0 {
            last.included += others
        } else {
            last.overage += others
        }
        append(last, limit: window.billed.limit < 0 ? nil : window.billed.limit)
        assert(used == window.used, "the rows have \(used) of their window's \(window.used) tokens")
    }

    /// Takes a plan's row out of the list, or else makes an empty one.
    private mutating func removeRow(of plan: PlanID) -> PlanRow {
        guard let at = all.firstIndex(where: { $0.plan == plan }) else { return PlanRow(plan: plan, limit: nil) }
        for later in all.indices.dropFirst(at + 1) {
            all[later].preceding = min(Quota.maximumTokens, all[later].preceding + all[at].included)
        }
        return all.remove(at: at)
    }

    /// Makes a row the last one. Its quota pays for as much of its overage as it has room for.
    private mutating func append(_ row: PlanRow, limit: Int64?) {
        all.append(row)
        (all[all.count - 1].limit, all[all.count - 1].leftAt, all[all.count - 1].preceding) = (limit, 0, 0)
        _ = settle(row: all.count - 1, credits: 0)
    }

    // MARK: Figures

    /// The row of the window's plan. Every window has it.
    var last: PlanRow { all[all.count - 1] }
    var used: Int64 { all.reduce(0) { $0 + $1.used } }
    var overage: Int64 { all.reduce(0) { $0 + $1.overage } }
    var forgiven: Int64 { all.reduce(0) { $0 + $1.forgiven } }
    private var included: Int64 { all.reduce(0) { $0 + $1.included } }

    /// See ``LimitStanding/exempt``.
    var exempt: Int64 { all.reduce(0) { $0 + $1.free + $1.overage } - last.overage }

    /// Each row as an export has it, also an empty last one. The caller names the plans.
    package func usage(in billed: Bill.Window, per period: Period) -> [(plan: PlanID, usage: WindowUsage)] {
        let second: Int64 = 1_000_000_000
        return all.enumerated().map { i, row in
            let later = Int64(all.count - 1 - i)
            var usage = WindowUsage(
                period: period, start: billed.start, end: later == 0 ? billed.end : row.leftAt, used: row.used)
            usage.fromCredits = row.fromCredits
            usage.overage = row.overage
            usage.limit = row.limit
            // Each later row needs a second of its own before the window's end.
            let latest: Int64 = JournalLine.Figures.rounded(billed.end) - later * second
            if later > 0, period.length >= second, usage.end > latest { usage.shownEnd = latest }
            return (row.plan, usage)
        }
    }

    // MARK: Changes

    /// Notes the plan and the limit that the key has from `time` on. The limit includes a new `grant`.
    package mutating func follow(_ plan: PlanID, limit: Int64?, grant: Int64 = 0, at time: Int64) {
        let returns: Bool = plan != last.plan
        all[all.count - 1].leftAt = time
        let row: PlanRow = removeRow(of: plan)
        all.removeAll { $0.used == 0 }
        guard !semantics.followsLimitsOnlyUp, row.used > 0 else { return append(row, limit: limit) }

        append(row, limit: row.limit)
        let i: Int = all.count - 1
        // Credits that a reservation holds may be waiting for this room. They still come back when it ends.
        let due: Int64 = room(ofRow: i)
        change(limitTo: limit.map { max(0, $0 - grant) })
        if grant > 0, limit != nil { add(grant: grant, makingLimit: limit) }
        // Other plans have used the quota that has forgiven them, so a lower limit could not tell them apart.
        if returns, included > limit ?? .max { all[i].forgiven = 0 }

        let turnsFree: Bool = (row.limit == nil) != (limit == nil)
        var level: RowMarks.Level = last.level
        level.credits = max(last.marks.latest.credits, level.credits - due)
        if turnsFree || limit ?? 0 > row.limit ?? 0 && level != last.marks.latest {
            all[i].marks.add(level, endsFreeTime: row.limit == nil, at: time)
        }
    }

    /// A higher limit forgives the last row's overage, and a lower one takes back only that. No credits move.
    private mutating func change(limitTo limit: Int64?) {
        let i: Int = all.count - 1
        let fall: Int64 = limit.map { (all[i].limit ?? .max) - $0 } ?? 0
        all[i].limit = limit
        let forgiven: Int64 = min(all[i].overage, room(ofRow: i))
        let takenBack: Int64 = max(0, min(all[i].forgiven, fall, included - (limit ?? .max)))
        all[i].overage += takenBack - forgiven
        all[i].included += forgiven - takenBack
        all[i].forgiven += forgiven - takenBack
    }

    /// Nothing takes a grant back. So it pays for good, and a cap no longer counts those tokens. It pays also if a
    /// lower limit has left the quota without room.
    private mutating func add(grant: Int64, makingLimit limit: Int64?) {
        let (i, overage): (Int, Int64) = (all.count - 1, last.overage)
        all[i].limit = limit
        _ = settle(row: i, credits: 0)
        let rest: Int64 = max(0, grant - (overage - last.overage))
        let paid: Int64 = min(rest, last.overage)
        all[i].overage -= paid
        all[i].included += paid
        all[i].forgiven -= min(last.forgiven, rest - paid)
        all[i].marks.trim(to: last.level)
    }

    /// Notes that credits are about to pay under the last plan. Returns false if its row needs no mark for that.
    mutating func markOverage(at time: Int64) -> Bool {
        guard last.overage > 0, last.level.overage != last.marks.latest.overage else { return false }
        all[all.count - 1].marks.add(last.level, endsFreeTime: false, at: time)
        return true
    }

    /// Takes tokens off the row of their plan, and the rest off the latest plans. Returns the credits that had paid
    /// for them. See ``PlanRow/takeOff(_:held:)``.
    mutating func takeOff(_ returned: ReturnedTokens, holds: [PlanHold]) -> Int64 {
        let own: Int? = all.firstIndex { $0.plan.number == returned.plan }
        var (rest, credits): (Int64, Int64) = (returned.count, 0)
        for i in (own.map { [$0] } ?? []) + all.indices.reversed().filter({ $0 != own }) {
            let held: Held = held(inRow: i, by: holds)
            var part: ReturnedTokens = returned
            part.count = min(rest, max(0, all[i].used - held.tokens))
            part.paid -= credits
            credits += all[i].takeOff(part, held: held.credits)
            rest -= part.count
        }
        return credits
    }

    /// Counts the tokens of a late commit in the row of its reservation, which was made at `time`. They take nothing
    /// from other rows. Returns how many of the `credits` they have paid.
    mutating func count(late tokens: Int64, of plan: PlanID, limit: Int64?, at time: Int64, credits: Int64) -> Int64 {
        // A row without usage was dropped.
        let known: Int? = all.firstIndex { $0.plan == plan }
        let i: Int = known ?? all.dropLast().firstIndex { $0.leftAt > time } ?? all.count - 1
        if known == nil {
            all.insert(PlanRow(plan: plan, limit: limit), at: i)
            all[i].leftAt = time
        }
        let fitting: Int64 = min(tokens, .max - used)
        guard all[i].limit != nil else {
            all[i].free += fitting
            return 0
        }
        let included: Int64 = min(fitting, room(ofRow: i))
        let paid: Int64 = min(credits, fitting - included)
        all[i].included += included
        all[i].fromCredits += paid
        all[i].overage += fitting - included - paid
        return paid
    }

    /// Gives a plan's row the limit and the place that a lost line names, and moves no tokens. Without `leftAt`, it
    /// becomes the last row, and the one that was last is left at `time`. With it, it must not be the last row.
    mutating func put(_ plan: PlanID, limit: Int64?, leftAt: Int64?, at time: Int64) {
        precondition(leftAt == nil || plan != last.plan, "a window would lose its last row")
        if leftAt == nil, plan != last.plan { all[all.count - 1].leftAt = time }
        var row: PlanRow = all.first { $0.plan == plan } ?? PlanRow(plan: plan, limit: nil)
        all.removeAll { $0.plan == plan }
        row.limit = limit
        row.leftAt = leftAt ?? 0
        guard let leftAt else {
            row.preceding = 0
            return all.append(row)
        }
        all.insert(row, at: all.dropLast().firstIndex { $0.leftAt > leftAt } ?? all.count - 1)
    }

    /// Changes a plan's row by the figures of a lost line. What reservations hold stays. Returns the change of the
    /// part that credits have paid.
    ///
    /// The `overage` is the one that arose under the limit of that time. The last row's limit may have risen since, and
    /// then forgives it. So the order of the lines does not matter.
    mutating func add(_ tokens: Int64, fromCredits: Int64, overage: Int64, to plan: PlanID, holds: [PlanHold]) -> Int64
    {
        guard let i = all.firstIndex(where: { $0.plan == plan }) else { preconditionFailure("the plan has no row") }
        let old: PlanRow = all[i]
        let held: Held = held(inRow: i, by: holds)
        let used: Int64 = max(min(held.tokens, old.used), old.used + min(tokens, .max - self.used))
        var row: PlanRow = old
        row.fromCredits = min(
            used, max(min(held.credits, old.fromCredits), (Amount(old.fromCredits) + fromCredits).value))
        let arisen: Int64 = min(used - row.fromCredits, max(0, (Amount(old.level.overage) + overage).value))
        let others: Int64 = used - row.fromCredits - arisen
        row.forgiven = min(old.forgiven, arisen)
        row.overage = arisen - row.forgiven
        row.free = row.limit == nil ? max(0, others - (old.included - old.forgiven)) : min(old.free, others)
        row.included = others - row.free + row.forgiven
        row.marks.trim(to: row.level)
        all[i] = row
        // Only later rows can have used the room that such a row seems to have.
        if i < all.count - 1, row.overage > 0 { all[i].preceding = Quota.maximumTokens }

        all = all.dropLast().filter { $0.used > 0 } + [last]
        let limit: Int64? = last.limit
        all[all.count - 1].limit = nil
        change(limitTo: limit)
        return row.fromCredits - old.fromCredits
    }

    /// Makes sure that a plan has a row, for calls that a restore has lost. Returns the row's place in ``all``.
    ///
    /// In an ended window, they are the last calls. An open window's last row stays that of the key's present plan,
    /// and may have calls from before and after them. Those count as earlier if their plan's quota is smaller.
    mutating func addRow(of plan: PlanID, limit: Int64?, at time: Int64, isOpen: Bool) -> Int {
        if let known = all.firstIndex(where: { $0.plan == plan }) { return known }
        guard isOpen else {
            follow(plan, limit: limit, at: time)
            return all.count - 1
        }
        var row = PlanRow(plan: plan, limit: limit)
        row.leftAt = time
        if last.limit ?? .max < limit ?? .max { row.preceding = min(Quota.maximumTokens, last.included) }
        all.insert(row, at: all.count - 1)
        return all.count - 2
    }

    /// Changes the usage of a row by `tokens`, and the part that credits have paid by `paid`. What reservations
    /// hold stays. Returns the change of that part.
    mutating func replay(_ tokens: Int64, paid: Int64, inRow i: Int, isFree: Bool, holds: [PlanHold]) -> Int64 {
        let (old, held): (PlanRow, Held) = (all[i], held(inRow: i, by: holds))
        let used: Int64 = max(min(held.tokens, old.used), old.used + min(tokens, .max - self.used))
        let credits: Int64 = min(used, max(min(held.credits, old.fromCredits), (Amount(old.fromCredits) + paid).value))
        let others: Int64 = (used - credits) - (old.used - old.fromCredits)
        all[i].fromCredits = 0
        if others < 0 {
            _ = all[i].takeOff(ReturnedTokens(count: -others, paid: 0), held: 0)
        } else if isFree {
            all[i].free += others
        } else {
            let included: Int64 = include(others, inRow: i)
            all[i].overage += others - included
        }
        all[i].fromCredits = credits
        for k in all.indices { _ = settle(row: k, credits: 0) }
        assert(all[i].used == used, "a replay has left \(all[i].used) tokens in a row, and not \(used)")
        return credits - old.fromCredits
    }

    /// Lets a row's quota pay for tokens as if they had come before those of later rows, which may then have overage
    /// instead. Returns how many it pays for.
    private mutating func include(_ tokens: Int64, inRow i: Int) -> Int64 {
        var counted: Int64 = all[...i].reduce(0) { $0 + $1.included }
        let later: Int64 = all[(i + 1)...].reduce(0) { $0 + $1.included }
        let preceding: Int64 = min(all[i].preceding, later)
        let added: Int64 = all[i].limit.map { max(0, min(tokens, $0 - counted - preceding)) } ?? tokens
        var displaced: Int64 = min(added, later - preceding)
        all[i].included += added
        counted += added
        for k in all.indices.dropFirst(i + 1) {
            let excess: Int64 = max(
                0, min(displaced, all[k].included, counted + all[k].included - (all[k].limit ?? .max)))
            all[k].included -= excess
            all[k].overage += excess
            all[k].forgiven = max(0, all[k].forgiven - excess)
            (displaced, counted) = (displaced - excess, counted + all[k].included)
        }
        return added
    }

    /// Lets each row's quota pay for its overage, and then for its credits, as far as it has room. Returns the credits
    /// that go back. Those that are held stay, since their reservation gets them even if the window is final by then.
    /// So do those from before the last mark: a higher limit has made that room.
    mutating func settle(holds: [PlanHold]) -> Int64 {
        var credits: Int64 = 0
        for i in all.indices {
            let unheld: Int64 = max(0, all[i].fromCredits - held(inRow: i, by: holds).credits)
            credits += settle(row: i, credits: unheld - all[i].marks.latest.credits)
        }
        return credits
    }

    /// Counts the held credits as tokens of the quota, because their reservations no longer belong to the window.
    /// Returns their number.
    mutating func release(_ holds: [PlanHold]) -> Int64 {
        var credits: Int64 = 0
        for i in all.indices {
            let part: Int64 = min(all[i].fromCredits, held(inRow: i, by: holds).credits)
            all[i].fromCredits -= part
            all[i].included += part
            credits += part
        }
        return credits
    }

    /// Returns how many of the `credits` the quota has paid for.
    private mutating func settle(row i: Int, credits: Int64) -> Int64 {
        let room: Int64 = room(ofRow: i)
        let overage: Int64 = min(room, all[i].overage)
        let repaid: Int64 = min(room - overage, max(0, credits))
        all[i].overage -= overage
        all[i].fromCredits -= repaid
        all[i].included += overage + repaid
        if overage > 0 { all[i].marks.trim(to: all[i].level) }
        return repaid
    }

    /// What a row's quota has left after the rows before it, unless later plans have used that.
    private func room(ofRow i: Int) -> Int64 {
        guard var room = all[i].limit else { return 0 }
        let total: Int64 = included
        var included: Int64 = 0
        for k in all.indices {
            included += all[k].included
            guard k == i || k > i && all[k].included > 0, let limit = all[k].limit else { continue }
            room = min(room, limit - included - min(all[k].preceding, total - included))
        }
        return max(0, room)
    }

    /// The last row has what no other one has.
    private func held(inRow i: Int, by holds: [PlanHold]) -> Held {
        let own: [PlanHold] = holds.filter { hold in
            all.firstIndex { $0.plan.number == hold.plan } ?? all.count - 1 == i
        }
        return (
            own.reduce(Amount.zero) { $0 + $1.tokens }.value, own.reduce(Amount.zero) { $0 + $1.credits }.value
        )
    }
}
