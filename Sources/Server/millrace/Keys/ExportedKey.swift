import Foundation
import MillraceLimiterCore

/// The rows that an export has for one key: for each period, one for each plan that has counted in the window.
struct ExportedKey {
    /// What the rows of one window share.
    private struct WindowName: Hashable {
        var period: Period?
        var start: String

        init(_ window: ExportColumns.Window) { (period, start) = (window.period, window.startText) }
    }

    /// A column of one period. The column `used` has no payer.
    private struct Total: Hashable {
        var payer: Payer?
        var period: Period?
    }

    /// The rows of the key's present plan, and those without usage.
    private(set) var present: [KeyTable.Row] = []
    /// The rows of the plans that the key has left, in the order in which it has left them.
    private(set) var earlier: [KeyTable.Row] = []

    /// Throws unless each window is still open. The rows may have been sorted in any way.
    init(_ rows: [KeyTable.Row], hasPlans: Bool) throws(CSVReader.Fault) {
        let byEnd: [KeyTable.Row] = rows.sorted { (Self.end(of: $0), $0.line) < (Self.end(of: $1), $1.line) }
        var lasts: [WindowName: KeyTable.Row] = [:]
        for row in byEnd { if let window = row.windows.first { lasts[WindowName(window)] = row } }
        func isEarlier(_ row: KeyTable.Row) -> Bool {
            guard let window = row.windows.first, let last = lasts[WindowName(window)] else { return false }
            // Without its start, a row that has ended may be of any window.
            guard window.fault == nil || !window.startText.isEmpty else { return false }
            return hasPlans ? row.plan != last.plan : window.endText != last.windows[0].endText
        }
        (present, earlier) = (rows.filter { !isEarlier($0) }, byEnd.filter(isEarlier))
        for row in present { if let fault = row.windows.first?.fault { throw fault } }
    }

    private static func end(of row: KeyTable.Row) -> Double {
        row.windows.first?.end?.time.timeIntervalSince1970 ?? 0
    }

    /// Adds the usage of the earlier plans to the row that stands for the whole key.
    ///
    /// A node sets a window's totals, and bills what they add under the key's plan. So the key goes through its plans
    /// again. It begins at 0, so that a second load has the same result.
    ///
    /// A plan's overage may be due to what a plan with a later row has used. A quota that still has room would pay for
    /// it. So if an earlier plan has overage, all other tokens are set first, and the key goes through its plans twice.
    func addEarlierUsage(to row: inout KeyTable.Row, hasPlans: Bool) throws(CSVReader.Fault) {
        var plans: [KeyTable.Row] = []
        for past in earlier {
            let plan: [KeyRequest.Action] = hasPlans ? [.plan(past.plan)] : []
            let usage = KeyTable.Row(
                key: past.key, actions: plan + past.actions.filter(\.setsUsage), line: past.line, windows: past.windows)
            let place: Int? = plans.firstIndex {
                hasPlans ? $0.plan == past.plan : $0.windows[0].endText == past.windows[0].endText
            }
            guard let place else {
                plans.append(usage)
                guard plans.count > Plan.maximumCount else { continue }
                throw CSVReader.Fault(line: past.line, message: "the key has more rows than a rule can have plans")
            }
            guard plans[place].join(usage) else {
                let other: Int = plans[place].line
                throw CSVReader.Fault(
                    line: past.line, message: "the same key has another usage in line \(other): keep one")
            }
        }
        let hasEarlierOverage: Bool = hasPlans && plans.contains { $0.actions.withoutOverage != $0.actions }
        var totals: [Total: Int64] = [:]
        var steps: [[KeyRequest.Action]] = [[]]
        func add(_ tokens: Int64, to total: Total) -> Int64 {
            let sum: Int64 = (Amount(totals[total] ?? 0) + tokens).value
            totals[total] = sum
            return sum
        }
        func summed(_ actions: [KeyRequest.Action]) -> [KeyRequest.Action] {
            actions.map { action in
                switch action {
                case .used(let tokens, let period): .used(add(tokens, to: Total(period: period)), per: period)
                case .paid(let tokens, let payer, let period):
                    .paid(add(tokens, to: Total(payer: payer, period: period)), by: payer, per: period)
                default: action
                }
            }
        }
        for plan in plans {
            for case .used(_, let period) in plan.actions where totals[Total(period: period)] == nil {
                steps[0].append(.used(0, per: period))
            }
            steps.append(summed(hasEarlierOverage ? plan.actions.withoutOverage : plan.actions))
        }
        if hasEarlierOverage {
            steps.append(summed([.plan(row.plan)] + row.actions.filter(\.setsUsage).withoutOverage))
            for plan in plans { steps.append(summed(plan.actions.withOnlyOverage)) }
        }
        row.actions = summed(hasEarlierOverage ? row.actions.withOnlyOverage : row.actions)
        if hasPlans, !plans.isEmpty { row.earlierSteps = steps }
    }
}

/// The usage that these actions set, in two parts. Other actions stay in both.
extension [KeyRequest.Action] {
    fileprivate var withoutOverage: Self {
        map { action in
            switch action {
            case .used(let tokens, let period): .used(tokens - overage(per: period), per: period)
            case .paid(_, .overage, let period): .paid(0, by: .overage, per: period)
            default: action
            }
        }
    }

    fileprivate var withOnlyOverage: Self {
        map { action in
            switch action {
            case .used(_, let period): .used(overage(per: period), per: period)
            case .paid(_, .credits, let period): .paid(0, by: .credits, per: period)
            default: action
            }
        }
    }

    private func overage(per period: Period?) -> Int64 {
        for case .paid(let tokens, .overage, period) in self { return tokens }
        return 0
    }
}

extension KeyRequest.Action {
    var setsUsage: Bool { if case .used = self { true } else { namesPayer } }
}
