import Foundation
import MillraceAdminAPI
import MillraceTerminalOutput

/// A key's state and the history of keys, as text for people.
enum KeyStatusText {
    static func name(of key: String, in rule: String) -> String { "'\(key.visible)' in \(rule.visible)" }

    static let blank: String =
        "no usage, plan or block is stored for this key: it is misspelt, or no recent call has passed"
    static let replayed: String = "done before under this id: nothing has changed"

    static func lines(_ status: KeyStatus, now here: Date) -> [String] {
        // Under `millrace dev --date`, the cluster's time is far from this machine's.
        let now: Date = clusterTime(in: status).flatMap { abs($0.timeIntervalSince(here)) > 60 ? $0 : nil } ?? here
        var rows: [[String]] = [["plan", status.plan.map { $0 + (status.planStored ? ", stored" : "") } ?? "none"]]
        if let until = status.until {
            rows.append(["", "until \(time(until, from: now)), \(then(status.then, status.thenNewWindow))"])
        }
        if let until = status.blockedUntil { rows.append(["blocked", "until \(time(until, from: now))"]) }
        if !terms(of: status).isEmpty { rows.append(["own terms", terms(of: status).joined(separator: ", ")]) }
        if let credits = status.credits, credits > 0 { rows.append(["credits", number(credits)]) }
        if status.limits.isEmpty, status.slots == nil { rows.append(["limits", "none"]) }
        for limit in status.limits {
            let left: String = "\(number(limit.remaining)) of \(number(limit.limit)) left"
            let wait: String = span(seconds: Double(limit.resetAfterMs) / 1000)
            guard limit.kind == .quota, limit.sliding != true else {
                let name: String = limit.per.map { "sliding \($0)" } ?? "rate"
                rows.append([name, left + parts(of: limit) + (limit.resetAfterMs > 0 ? ", full in \(wait)" : "")])
                continue
            }
            let end: String =
                limit.resetsAt.map { " until \(time($0)) (in \(wait))" } ?? ", no window is open"
            rows.append(["per \(limit.per ?? "window")", left + end])
            rows.append([
                "",
                "\(number(limit.used)) used\(parts(of: limit)), \(number(limit.previousUsed ?? 0)) in the window before",
            ])
            if let overage = limit.overage {
                let allowed: String = limit.overageLimit.map { " of \(number($0)) used" } ?? " used, without a limit"
                rows.append(["overage", number(overage) + allowed])
            }
        }
        for (name, texts) in [("slots", status.slots.map(lines) ?? []), ("refused", refusals(of: status))] {
            rows += texts.enumerated().map { [$0 == 0 ? name : "", $1] }
        }
        return TextTable(rows: rows).lines
    }

    /// A key under each rule that knows it.
    static func lines(_ found: KeyMatches, now: Date) -> [String] {
        guard !found.matches.isEmpty else {
            return ["no rule knows this key: it is misspelt, or its tokens have refilled and no refusal is remembered"]
        }
        let parts: [[String]] = found.matches.map { [name(of: $0.key, in: $0.rule)] + lines($0.state, now: now) }
        return Array(parts.joined(separator: [""]))
    }

    private static func lines(of slots: KeyStatus.Slots) -> [String] {
        let (held, waiting): (Int, Int) = slots.parties.reduce((slots.held, slots.waiting)) {
            ($0.0 &- $1.held, $0.1 &- $1.waiting)
        }
        let parties: [String] = slots.parties.map { party in
            let name: String =
                party.client.map { $0.isEmpty ? "callers without a name" : "'\($0)'" }
                ?? "a name that no node remembers"
            return "\(name): \(number(party.held)) held, \(number(party.waiting)) waiting"
        }
        return ["\(number(slots.held)) of \(number(slots.limit)) held, \(number(slots.waiting)) waiting"] + parties
            + (held > 0 || waiting > 0 ? ["others: \(number(held)) held, \(number(waiting)) waiting"] : [])
    }

    private static func refusals(of status: KeyStatus) -> [String] {
        let last: [String] = (status.recentRefusals ?? []).map { refusal in
            let asked: String = count(refusal.cost, refusal.refusedBy == "slots" ? "slot" : "token")
            return "\(time(refusal.at)): \(asked), \(reason(for: refusal))"
        }
        guard let all = status.refusalCount, all > last.count, let since = status.refusedSince else { return last }
        return ["\(count(all, "call")) since \(time(since)). The last \(last.count):"] + last
    }

    private static func reason(for refusal: KeyStatus.Refusal) -> String {
        switch refusal.refusedBy {
        case "room": "for lack of memory for new keys"
        case "slots": "since all were taken"
        case _ where refusal.capped == true: "for lack of overage" + (refusal.per.map { " per \($0)" } ?? "")
        default: "by its \(refusal.refusedBy)" + (refusal.per.map { " per \($0)" } ?? "")
        }
    }

    /// What a limit's usage includes, such as ` (20 from credits, 400 reserved)`.
    private static func parts(of limit: KeyStatus.Limit) -> String {
        let parts: [String] = [(limit.fromCredits, "from credits"), (limit.reserved, "reserved")]
            .compactMap { tokens, name in tokens.map { "\(number($0)) \(name)" } }
        return parts.isEmpty ? "" : " (\(parts.joined(separator: ", ")))"
    }

    /// The time of an answer, to within a second; nil if the key has no open window.
    static func clusterTime(in status: KeyStatus) -> Date? {
        guard let quota = status.limits.first(where: { $0.kind == .quota }), let end = quota.resetsAt else {
            return nil
        }
        return try? Date(end, strategy: .iso8601) - Double(quota.resetAfterMs) / 1000
    }

    /// One line for each key. The columns have fixed widths, since a list comes in pages.
    static func lines(listing keys: [KeyStatus]) -> [String] {
        func padded(_ text: String, to width: Int) -> String {
            text.visible + String(repeating: " ", count: max(2, width - text.visible.columns))
        }
        return keys.map { status in
            var notes: [String] = status.limits.map {
                let quota: Int64 = $0.limit &- ($0.credits ?? 0) &- ($0.fromCredits ?? 0) &- ($0.overageLimit ?? 0)
                return "\(number($0.used)) of \(number(quota)) used per \($0.per ?? "window")"
            }
            if let overage = status.overage, overage > 0 { notes.append("\(number(overage)) overage") }
            if let credits = status.credits, credits > 0 { notes.append(count(credits, "credit")) }
            if let until = status.until {
                notes.append("plan until \(time(until)), \(then(status.then, status.thenNewWindow))")
            }
            if let until = status.blockedUntil { notes.append("blocked until \(time(until))") }
            return padded(status.key ?? "", to: 26) + padded(status.plan ?? "-", to: 12)
                + (notes + terms(of: status)).joined(separator: "; ").visible
        }
    }

    /// One notice, such as `2027-01-14 09:30:00 UTC  'ann' in api: 80 % of its quota per month, which lasts until …`.
    static func line(_ notice: NoticeList.Entry) -> String {
        let share: String =
            "\(notice.percent ?? 0) % of its quota per \(notice.per), which lasts until \(time(notice.end))"
        let balance: String? = notice.credits.map { $0 == 0 ? "out of credits" : "at most \(count($0, "credit")) left" }
        let overage: String? = notice.cap.map { "overage, at its cap of \(number($0)) per \(notice.per)" }
        let lack: String = overage ?? (notice.credits == nil ? "quota per \(notice.per)" : "credits")
        let text: String = notice.refused == true ? "a call was refused for lack of \(lack)" : balance ?? share
        return "\(time(notice.at))  ".visible + name(of: notice.key, in: notice.rule) + ": " + text.visible
    }

    private static func then(_ plan: String?, _ isInNewWindow: Bool?) -> String {
        "then " + (plan ?? "no plan") + (isInNewWindow.map { $0 ? " in a new window" : " in the same window" } ?? "")
    }

    private static func terms(of status: KeyStatus) -> [String] {
        (status.quota ?? []).map { "quota \($0)" }
            + [status.cap.map { "cap \(number($0))" }, status.startDay.map { "from day \($0)" }].compactMap(\.self)
            + [status.startMonth.map { "years from month \($0)" }, status.timeZone].compactMap(\.self)
    }

    static func lines(_ history: KeyHistory, top: Int) -> [String] {
        guard !history.changes.isEmpty else { return ["no such change is remembered"] }
        let rows: [[String]] = history.changes.map { change in
            let at: String = time(Date(timeIntervalSince1970: Double(change.atMs) / 1000).ISO8601Format())
            let forgotten: String = (change.forgotten ?? [:]).sorted { $0.key < $1.key }
                .map { ", had used \(number($1)) per \($0)" }.joined()
            let others: String = change.others > 0 ? ", and \(count(change.others, "more change"))" : ""
            return [
                at, change.by.isEmpty ? "unknown" : change.by,
                "\(change.key.isEmpty ? "a key in \(change.rule)" : name(of: change.key, in: change.rule)): "
                    + "\(action(of: change))\(forgotten)\(others)",
            ]
        }
        return TextTable(rows: rows).lines + (rows.count >= top ? ["… --top shows more than these \(top) changes"] : [])
    }

    private static func action(of change: KeyHistory.Change) -> String {
        switch change.action {
        case "block": "blocked for \(change.blockFor ?? "")"
        case "unblock": "unblocked"
        case "plan": "plan \(change.plan ?? "") stored"
        case "removePlan": "plan removed"
        case "grant": "granted \(count(change.tokens ?? 0, "token"))"
        case "until": "plan ends \(end(change.until ?? "")), \(then(change.plan, change.thenNewWindow))"
        case "removeUntil": "end of the plan cancelled"
        case "newWindow": "new windows begun"
        case "refund": "refund of \(count(change.tokens ?? 0, "token"))"
        case "delete": "erased"
        case "credit" where change.tokens ?? 0 < 0: "took back up to \(count(change.tokens?.magnitude ?? 0, "credit"))"
        case "credit": "granted \(count(change.tokens ?? 0, "credit"))"
        case "setCredits": "credits set to \(number(change.tokens ?? 0))"
        case "startDay": change.startDay.map { "start day \($0) set" } ?? "start day removed"
        case "startMonth": change.startMonth.map { "start month \($0) set" } ?? "start month removed"
        case "timeZone": change.timeZone.map { "time zone \($0) set" } ?? "time zone removed"
        case "quota": change.quota.map { "quota \($0.joined(separator: " and ")) set" } ?? "own quota removed"
        case "cap": change.cap.map { "cap \(number($0)) set" } ?? "cap removed"
        case "used": "usage set to \(number(change.tokens ?? 0))" + (change.per.map { " per \($0)" } ?? "")
        default: change.action
        }
    }

    /// A planned end as a request has named it.
    private static func end(_ until: String) -> String {
        until == "windowEnd" ? "with its window" : until.hasSuffix("Z") ? "at \(time(until))" : "after \(until)"
    }

    /// Such as `1 token` or `10,000 tokens`.
    static func count(_ value: some BinaryInteger, _ noun: String) -> String {
        "\(number(value)) \(noun)\(value == 1 ? "" : "s")"
    }

    private static func number(_ value: some BinaryInteger) -> String {
        value < 1000 ? String(value) : number(value / 1000) + "," + String(1000 + Int(value % 1000)).dropFirst()
    }

    private static func time(_ text: String) -> String { text.replacing("T", with: " ").replacing("Z", with: " UTC") }

    /// Such as `2027-01-18 08:00:00 UTC (in 4d 14h)`.
    private static func time(_ text: String, from now: Date) -> String {
        let left: String? = (try? Date(text, strategy: .iso8601)).map { span(seconds: $0.timeIntervalSince(now)) }
        return time(text) + (left.map { " (in \($0))" } ?? "")
    }

    /// A time in its two largest units, such as `4d 14h`.
    private static func span(seconds: Double) -> String {
        let whole = Int(min(max(1, seconds.rounded(.up)), 1e12))
        let parts: [(value: Int, unit: String)] = [
            (whole / 86_400, "d"), (whole / 3_600 % 24, "h"), (whole / 60 % 60, "m"), (whole % 60, "s"),
        ]
        return parts.drop { $0.value == 0 }.prefix(2).filter { $0.value > 0 }.map { "\($0.value)\($0.unit)" }
            .joined(separator: " ")
    }
}
