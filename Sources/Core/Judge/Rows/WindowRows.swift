package import MillraceLimiterCore

/// The rows of one window: one for each plan that has counted in it (docs/internals/log.md, "Rows").
///
/// A counter and its bill have the window's totals. The rows are stored only if they do not follow from those, as a
/// ``SplitWindow``. All tokens beyond the stored rows belong to the bill's plan, so counting a call touches no row.
package struct WindowRows: Equatable, Sendable {
    /// In the order in which the key has left their plans. Only the last one, of the window's plan, may be empty.
    package private(set) var all: [PlanRow] = []

    /// Divides a window's totals. They win over the `stored` rows, which a lost period may have outdated.
    init(of window: KeptWindow, stored: [PlanRow]) {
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
            if row.used > 0 { all.append(row) }
        }
        var last: PlanRow = removeRow(of: window.billed.plan)
        last.fromCredits += credits
        if window.billed.isFree {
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

    /// See ``LimitStanding/exempt``.
    var exempt: Int64 { all.reduce(0) { $0 + $1.free + $1.overage } - last.overage }

    // MARK: Changes

    /// Notes the plan and the limit that the key has from `time` on.
    package mutating func follow(_ plan: PlanID, limit: Int64?, at time: Int64) {
        all[all.count - 1].leftAt = time
        let row: PlanRow = removeRow(of: plan)
        all.removeAll { $0.used == 0 }
        append(row, limit: limit)
    }

    /// Takes tokens off the row of the plan with this ``PlanID/number``, and the rest off the latest plans. Returns the
    /// credits that had paid for them. See ``PlanRow/takeOff(_:paid:earlierOverage:held:)``.
    mutating func takeOff(_ tokens: Int64, of plan: UInt32?, paid: Int64, earlierOverage: Int64, holds: [PlanHold])
        -> Int64
    {
        let own: Int? = all.firstIndex { $0.plan.number == plan }
        var (rest, credits): (Int64, Int64) = (tokens, 0)
        for i in (own.map { [$0] } ?? []) + all.indices.reversed().filter({ $0 != own }) {
            let held: Held = held(inRow: i, by: holds)
            let part: Int64 = min(rest, max(0, all[i].used - held.tokens))
            credits += all[i].takeOff(part, paid: paid - credits, earlierOverage: earlierOverage, held: held.credits)
            rest -= part
        }
        return credits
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
            _ = all[i].takeOff(-others, paid: 0, earlierOverage: 0, held: 0)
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
            (displaced, counted) = (displaced - excess, counted + all[k].included)
        }
        return added
    }

    /// Lets each row's quota pay for its overage, and then for its credits, as far as it has room. Returns the credits
    /// that go back. Those that are held stay, since their reservation gets them even if the window is final by then.
    mutating func settle(holds: [PlanHold]) -> Int64 {
        var credits: Int64 = 0
        for i in all.indices {
            credits += settle(row: i, credits: all[i].fromCredits - held(inRow: i, by: holds).credits)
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
        return repaid
    }

    /// What a row's quota has left after the rows before it, unless later plans have used that.
    private func room(ofRow i: Int) -> Int64 {
        guard var room = all[i].limit else { return 0 }
        let total: Int64 = all.reduce(0) { $0 + $1.included }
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
