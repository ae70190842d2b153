import MillraceJudge
import MillraceLimiterCore

/// The lines that explain how a key differs after an operation: one for each row that has changed.
struct RowLines {
    let cause: Journal.Cause
    let policy: AccountPolicy
    /// The names of the plans that the rule may no longer have.
    let lostPlans: [PlanID: String]
    let now: Moment

    /// `period` is the ``AccountPolicy/journal`` of the rule.
    func lines(of key: KeyBytes, from old: Account, to new: Account, in period: UInt64) -> [JournalLine] {
        // Credits that a take-back had missed come back whole, and then go in a line of their own.
        let balance: Int64 = new.credits + new.forfeited
        let counted: Int64? = cause.counted ?? (balance == old.credits ? nil : now.time)
        let changes: [RowChange] = RowComparison(in: period, under: policy, at: now).changes(
            from: old, to: new, focus: counted.map { RowComparison.Focus(time: $0, plan: cause.plan) })
        let main: Int? =
            changes.firstIndex { $0.subject == .usage && $0.plan == cause.plan }
            ?? changes.firstIndex { $0.subject == .usage }
        var lines: [JournalLine] = plannedEnd(of: key, from: old, to: new).map { [$0] } ?? []
        for (i, change) in changes.enumerated() {
            var line: JournalLine = line(for: change, isMain: i == main)
            line.keyBytes = key
            line.figures?.creditsAfter = i < main ?? 0 ? old.credits : balance
            if i == main {
                line.figures?.credits = balance - old.credits
                line.figures?.row?.granted = cause.granted
            }
            lines += withLoan(line)
        }
        guard new.forfeited > 0, var last = lines.last else { return lines }
        last.kind = .credits
        last.note = nil
        last.figures?.keepRow()
        last.figures?.credits = -new.forfeited
        last.figures?.creditsAfter = new.credits
        return lines + [last]
    }

    /// The line with the terms that a key has after its planned end, if that has just been written down.
    private func plannedEnd(of key: KeyBytes, from old: Account, to new: Account) -> JournalLine? {
        guard let end = old.planEnd?.end, end.until <= now.time, new.planEnd == nil else { return nil }
        var line = JournalLine(.planEnd, at: now.time, rule: policy.name)
        line.keyBytes = key
        line.terms = JournalLine.Terms(
            namedBy: [.plan(end.then), .until(nil, then: nil), .quotas([])], of: new, wasBlocked: false)
        return line
    }

    private func line(for change: RowChange, isMain: Bool) -> JournalLine {
        var line = JournalLine(kind(of: change, isMain: isMain), at: now.time, rule: policy.name)
        // A job has only the lines of its own tokens.
        if line.kind == cause.kind || cause.isOfRequest { line.note = cause.note }
        line.by = cause.by
        line.figures = JournalLine.Figures(
            window: change.shownStart, tokens: change.tokens, usedAfter: change.usedAfter, credits: 0, creditsAfter: 0,
            plan: policy.name(of: change.plan) ?? lostPlans[change.plan] ?? "")
        line.figures?.row = change.row
        return line
    }

    private func kind(of change: RowChange, isMain: Bool) -> JournalLine.Kind {
        switch change.subject {
        case .limit: return .limit
        case .window: return .window
        case .usage:
            // The archive counts on one line of this kind for each line that it has sent.
            return cause.kind == .replay && !isMain ? .limit : cause.kind
        }
    }

    /// Gives the tokens that were lent a line of their own. The quota has paid for them.
    private func withLoan(_ whole: JournalLine) -> [JournalLine] {
        guard let figures = whole.figures, case let lent = min(cause.lent, figures.tokens), lent > 0 else {
            return [whole]
        }
        var call: JournalLine = whole
        call.figures?.tokens -= lent
        call.figures?.usedAfter -= lent
        var loan: JournalLine = whole
        loan.kind = .borrow
        loan.note = nil
        guard lent < figures.tokens || figures.credits != 0 else { return [loan] }
        loan.figures?.keepRow()
        loan.figures?.tokens = lent
        return [call, loan]
    }
}

extension JournalLine.Figures {
    /// Takes all changes out, and leaves what the key has afterwards.
    fileprivate mutating func keepRow() {
        tokens = 0
        credits = 0
        row?.overage = 0
        row?.fromCredits = 0
        row?.granted = 0
        row?.forgiven = 0
    }
}
