import MillraceAdminAPI
import MillraceLimiterCore
import MillraceTerminalOutput

/// Why a command about one key may not have the effect that its user expects.
struct KeyWarnings {
    /// What the command has asked for.
    var actions: [KeyRequest.Action]
    /// The key's state before the command, if it has looked.
    var before: KeyStatus?
    var after: KeyStatus

    static let idleCredits: String = "the key has no quota with windows under its plan, so it spends no credits"

    var lines: [String] {
        var lines: [String] = []
        let hasWindows: Bool = Self.hasWindows(after)
        for action in actions {
            switch action {
            case .grant: lines += ofAnyGrant
            case .credit: lines += ofAnyGrant + (hasWindows ? [] : [Self.idleCredits])
            case .setCredits(1...) where !hasWindows: lines.append(Self.idleCredits)
            case .newWindow: lines += ofShortMonth
            case .plan: lines += ofCancelledEnd + ofEndedQuota
            case .until(.some, _): lines += ofLastingTerms
            default: continue
            }
        }
        lines += ofKeptTerms
        if let kept = WindowCheck.keptEnd(despite: actions, of: after) { lines.append(kept) }
        if before?.blockedUntil != nil, after.blockedUntil == nil, after.remaining == 0 {
            lines.append(
                "the key has no tokens left, so a rule with 'blockFor' blocks it again at its next request: use "
                    + "'millrace key reset', or 'millrace key grant' for a quota")
        }
        return lines
    }

    /// The options that give a key the planned end that it has; nil if it has none.
    static func plannedEnd(of status: KeyStatus) -> String? {
        let window: String = status.thenNewWindow != true && hasWindows(status) ? " --then-same-window" : ""
        return status.until.map { "--until \($0)\(status.then.map { " --then " + $0 } ?? "")\(window)".visible }
    }

    private static func hasWindows(_ status: KeyStatus) -> Bool {
        status.limits.contains { $0.kind == .quota && $0.sliding != true }
    }

    /// The key's own terms that a change of its plan leaves in force.
    private var ofKeptTerms: [String] {
        let kept: [String] = after.keptTerms ?? []
        var lines: [String] = []
        if kept.contains("quota"), let quota = after.quota, after.until == nil {
            lines.append(
                "the key keeps its own quota of \(quota.joined(separator: " and ").visible) in place of the plan's: "
                    + "'millrace key set' with --quota none removes it")
        }
        if kept.contains("cap"), let cap = after.cap, !actions.contains(.cap(cap)) {
            lines.append(
                "the key keeps its cap of \(KeyStatusText.count(cap, "token")) of overage under any plan: "
                    + "'millrace key set' with --cap none removes it")
        }
        return lines
    }

    private var ofEndedQuota: [String] {
        guard after.quota == nil, let quota = before?.quota?.joined(separator: ",").visible else { return [] }
        return ["the key's own quota has ended with its plan: 'millrace key set' with --quota \(quota) sets it again"]
    }

    private var ofCancelledEnd: [String] {
        guard after.until == nil, !actions.contains(.until(nil, then: nil)), let end = before.flatMap(Self.plannedEnd)
        else { return [] }
        return ["this has cancelled the key's planned end: 'millrace key set' with \(end) sets it again"]
    }

    /// `--until` looks as if it ended all that the command sets.
    private var ofLastingTerms: [String] {
        let others: [String] = actions.compactMap {
            switch $0 {
            case .setCredits(1...): "credits"
            case .cap(.some): "cap"
            case .timeZone(.some): "time zone"
            default: nil
            }
        }
        return others.map { "--until ends only the plan: the key keeps its \($0)" }
    }

    /// A billing day that was taken from another time zone makes a month of a few hours.
    private var ofShortMonth: [String] {
        guard let month = after.limits.first(where: { $0.per == "month" }), month.resetAfterMs < 2 * 86_400_000,
            let end = month.resetsAt
        else { return [] }
        return [
            "the new month has a whole quota, but ends already at \(end): for a whole month, --start-day must be "
                + "today in the key's time zone"
        ]
    }

    private var ofAnyGrant: [String] {
        (before?.isBlank == true ? ["this key has used nothing: check its spelling"] : [])
            + (after.blockedUntil != nil ? ["the key is still blocked: use 'millrace key unblock'"] : [])
    }
}
