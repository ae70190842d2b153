import MillraceBasics
import MillraceTables
import MillraceLimiterCore

/// What the judge has found about one admitted call, and would find again for the other customers of its plan.
///
/// Two calls that name the same rule and plan, and whose keys have cells of the same shape, differ only in their cost
/// and in what their keys have used. So the second call needs just two comparisons: one with the quota, and one with
/// the burst. A precedent only ever admits. Every refusal, loan and turn goes to the judge.
///
/// Precedents are a cache, and no part of the state. Debug builds compare each of their answers with the judge's.
final class Precedent: Sendable {
    /// The calls that one precedent is for.
    struct Case: UnchosenKey {
        let rule: UInt64
        let requested: PlanID
        let stored: PlanID?
        /// Whether the key has a start day or a time zone. Which one no longer matters once its windows are open.
        let hasCalendar: Bool
        /// That of the key's cell; nil for a new key.
        var shape: UInt32?
        /// What a new key is, since that decides how long its window is kept.
        var visitor: VisitorKey?

        var bits: UInt64 { rule ^ requested.rawValue &+ 31 &* (stored?.rawValue ?? 0) &+ UInt64(shape ?? .max) }
    }

    let policy: AccountPolicy
    /// The number of the shape that the key had after the call.
    let shape: UInt32
    let unit: CalendarUnit
    /// The ``Counter/keptUntil`` of its window.
    let keptUntil: UInt32
    /// A second counter that has no quota, such as the day under `usageBy`. It is ``Counter/withoutUsage``.
    let second: (unit: CalendarUnit, counter: Counter)?
    /// The usage from which on a call may be due a notice.
    let firstShare: Int64
    /// The plan that has counted the call, for its receipt and its line; nil while the log has no rows for plans.
    let row: (number: UInt32, name: String)?
    private let answer: AccountAnswer
    private let quota: Int64
    /// It holds before this time. Nearer to the window's end, answers have a shorter life.
    private let until: Int64
    private let rate: BucketTerms?

    /// Whether a ruling has admitted its call under one plain quota of the calendar. Every call that the judge admits
    /// comes here, so this looks into no table.
    static func mayFollow(from ruling: borrowing Ruling) -> Bool {
        guard ruling.answer.admitted == 1, ruling.answer.windows.count == 1, ruling.paid == 0,
            ruling.answer.life == AccountAnswer.maximumLife, ruling.answer.borrowed == 0,
            ruling.answer.rate?.dueIn ?? 0 == 0, (1...2).contains(ruling.windows.count)
        else { return false }
        var isPlain: Bool = true
        ruling.windows.span.forEachInPlace { place, window in
            if window.isSpared || !window.isPlain || window.terms.period?.unit == nil { isPlain = false }
            if place == 0, !window.terms.options.isEmpty { isPlain = false }
        }
        return isPlain
    }

    /// Nil unless the ruling has left a usual cell in `keys`. ``mayFollow(from:)`` must hold for it.
    init?(
        _ ruling: Ruling, about usual: Case, under policy: AccountPolicy, of account: BucketID, in keys: KeyStore,
        _ semantics: Semantics
    ) {
        guard let open = keys.customers[account], ruling.windows[0].terms.id == open.shape.counterID(in: account),
            let counter = open.shape.counter, counter.lentUntil == 0, counter.granted == 0, counter.minutes == 0,
            let name = open.shape.name, name.heldUntil == (ruling.answer.isPlanStored || usual.hasCalendar ? .max : 0),
            (open.shape.rate?.wasReset == false) == (ruling.rate != nil), ruling.rate != nil || open.shape.rate == nil
        else { return nil }
        if ruling.windows.count == 2 {
            guard let unit = ruling.windows[1].terms.period?.unit,
                let other = keys.otherCounters[CounterTerms.id(of: unit, in: account)], other.lentUntil == 0,
                other.stamp != 0
            else { return nil }
            second = (unit, other.withoutUsage)
        } else {
            second = nil
        }
        (shape, unit, keptUntil, self.policy) = (open.cell.shape, open.shape.unit!, counter.keptUntil, policy)
        row = semantics.billsWholeWindows ? nil : (ruling.answer.plan.number, policy.name(of: ruling.answer.plan) ?? "")
        (answer, rate) = (ruling.answer, ruling.answer.rate?.terms)
        quota = min(ruling.answer.windows[0].limit, Int64(UInt32.max))
        firstShare =
            policy.bookkeeping.notifyAt.first.map { Notifier.tokens(reaching: $0, of: ruling.answer.windows[0].limit) }
            ?? .max
        until = min(counter.end, second?.counter.end ?? .max) - Examiner.endingMargin - AccountAnswer.maximumLife
    }

    /// The cell after a call for `cost` tokens; nil unless the call passes at once.
    func cell(_ old: CustomerCell, after cost: Int64, by priority: Priority, at clock: ClusterClock) -> CustomerCell? {
        guard clock.time < until, cost <= quota - Int64(old.used) else { return nil }
        var cell: CustomerCell = old
        cell.used += UInt32(cost)
        guard let rate else { return cell }
        let now: Int64 = clock.refill.time
        guard let time = rate.time(of: cost, for: priority), old.tat - now <= rate.room(for: priority) - time else {
            return nil
        }
        cell.tat = max(old.tat, now) + time
        return cell
    }

    /// The answer to a call that has passed. `old` is its key's cell before the call.
    func answer(to cost: Int64, from old: CustomerCell, at clock: ClusterClock) -> AccountAnswer {
        var answer: AccountAnswer = answer
        (answer.time, answer.counted, answer.firstResult) = (clock.time, cost, 0)
        var window: AccountAnswer.Window = answer.windows[0]
        (window.used, window.previousUsed) = (Int64(old.used), Int64(old.previousUsed))
        answer.windows[0] = window
        answer.rate?.usage = max(0, old.tat - clock.refill.time)
        return answer
    }
}
