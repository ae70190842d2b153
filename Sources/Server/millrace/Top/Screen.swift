import MillraceAdminAPI
import MillraceLimiterCore
import MillraceTerminalOutput

/// What `millrace top` shows, as lines of text. It reads no clock and no keyboard.
struct Screen: Sendable {
    /// The order of the keys.
    enum Order: String, Sendable, CaseIterable {
        case busiest, refused, scarcest

        fileprivate func precedes(_ a: HotKey, _ b: HotKey) -> Bool {
            switch self {
            case .busiest: a.admittedPerSecond + a.refusedPerSecond > b.admittedPerSecond + b.refusedPerSecond
            case .refused: a.refusedPerSecond > b.refusedPerSecond
            case .scarcest: a.share < b.share
            }
        }
    }

    /// What to do after a key was pressed.
    enum Reaction: Equatable, Sendable {
        case redraw, quit
    }

    var cluster: ClusterStatus?
    var traffic: TrafficReport?
    /// Why updates have stopped; nil while they arrive.
    var problem: String?
    private(set) var order = Order.busiest
    /// Only keys and rules that contain this text are shown.
    private(set) var filter = ""
    /// Whether keys on the keyboard change the filter.
    private var isTyping = false
    var following: Following?
    /// The rule and key to follow, as typed so far; nil if the prompt is closed.
    private var typedKey: [UInt8]?

    /// The maximum length of the filter, in bytes.
    static let maximumFilter = 64
    /// The maximum length of a typed rule and key, in bytes.
    static let maximumTypedKey = 256

    init() {}

    // MARK: The keyboard

    /// Takes a byte from the keyboard.
    mutating func press(_ byte: UInt8) -> Reaction {
        switch byte {
        case 3, 4: return .quit  // Ctrl-C, Ctrl-D
        case _ where typedKey != nil: typeKey(byte)
        case 27:  // Escape
            if !isTyping { following = nil }
            (isTyping, filter) = (false, "")
        case 10, 13: isTyping = false
        case 8,
            127 where isTyping:
            filter = String(filter.dropLast())
        case 0x20...0x7E where isTyping:
            if filter.utf8.count < Screen.maximumFilter { filter.append(Character(Unicode.Scalar(byte))) }
        case UInt8(ascii: "q"): return .quit
        case UInt8(ascii: "/"): isTyping = true
        case UInt8(ascii: "f"): typedKey = []
        case UInt8(ascii: "s"):
            let all = Order.allCases
            order = all[(all.firstIndex(of: order)! + 1) % all.count]
        default: break
        }
        return .redraw
    }

    private mutating func typeKey(_ byte: UInt8) {
        let typed = typedKey ?? []
        let text = String(decoding: typed, as: UTF8.self)
        switch byte {
        case 27: typedKey = nil
        case 10, 13:
            let first = keys.first.map { Following(rule: $0.rule, key: $0.key) }
            guard let chosen = text.isEmpty ? first : Following(text) else { return }
            // The node does not resend the state of a key that is already being followed.
            if chosen.subject != following?.subject { following = chosen }
            typedKey = nil
        case 8, 127: typedKey = Array(text.dropLast().utf8.prefix(typed.count))
        case 0x20... where typed.count < Screen.maximumTypedKey: typedKey = typed + [byte]
        default: break
        }
    }

    // MARK: Drawing

    /// At most `rows` lines, each at most `columns` wide.
    func lines(columns: Int, rows: Int) -> [String] {
        var lines = head
        if let following { lines += [following.title + following.place, "  " + news(of: following)] }
        if let traffic { lines += tables(traffic, rows: rows - lines.count - 1) }
        lines = Array(lines.prefix(max(0, rows - 1))) + [foot]
        return lines.suffix(rows).map { $0.columns > columns ? $0.fitted(to: columns) : $0 }
    }

    private func tables(_ traffic: TrafficReport, rows: Int) -> [String] {
        let rules = Screen.entries(of: traffic.rules.filter { matches($0.rule) }, trialKeys: traffic.trialKeys)
        let keys = keys.map { [Screen.row($0)] }
        // A third is kept for the keys and a sixth for the last events. Each part gets what those above it leave.
        let free = max(0, rows - 4)
        let shared = free - min(traffic.timeline.count, free / 6)
        let ruleLines = Screen.fit(rules, of: "rule", into: shared - min(keys.count, free / 3))
        let keyLines = Screen.fit(keys, of: "key", into: shared - ruleLines.count)
        let events = traffic.timeline.suffix(min(free / 4, free - ruleLines.count - keyLines.count))
        var lines = [Screen.row("", "requests", "requests", "requests")]
        lines += [Screen.row("RULE", "ALLOWED/S", "REFUSED/S", "UNDECIDED/S", "IN PLACE")] + ruleLines
        lines += [Screen.keyRow("", "tokens", "tokens", "requests")]
        let title = "KEY (\(order.rawValue) first)"
        lines += [Screen.keyRow(title, "LEFT", "ADMITTED/S", "REFUSED/S", "HOLDERS", "RANGE", "OWNER")] + keyLines
        return lines + events.map { "\(Screen.time($0.atMs))  \($0.text.visible)" }
    }

    /// The lines of as many whole entries as fit, and one that says how many are left out.
    private static func fit(_ entries: [[String]], of noun: String, into rows: Int) -> [String] {
        if entries.joined().count <= rows { return Array(entries.joined()) }
        guard rows > 0 else { return [] }
        var lines: [String] = []
        var rest = entries[...]
        while let next = rest.first, lines.count + next.count < rows { lines += rest.removeFirst() }
        return lines + ["… \(rest.count) more \(noun)\(rest.count == 1 ? "" : "s")"]
    }

    private var keys: [HotKey] {
        (traffic?.keys ?? []).filter { matches($0.key) || matches($0.rule) }.sorted(by: order.precedes)
    }

    private var foot: String {
        if let typedKey {
            let hint = typedKey.isEmpty ? "   (Enter alone: the first key in the list)" : ""
            return "follow RULE KEY: \(String(decoding: typedKey, as: UTF8.self).visible)_" + hint
        }
        if isTyping { return "show only: \(filter)_" }
        return "q quit   s sort   f follow   Esc reset   / filter\(filter.isEmpty ? "" : ": " + filter)"
    }

    private func matches(_ text: String) -> Bool {
        filter.isEmpty || text.lowercased().contains(filter.lowercased())
    }

    private var head: [String] {
        let alarm = problem.map { "no live data: \($0.visible)" }
        guard let cluster else { return [alarm ?? "connecting …"] }
        var lines = [alarm ?? "node \(cluster.node): \(cluster.health.visible)   \(leaderText(cluster))"]
        if let condition = cluster.condition, condition.state != .healthy, alarm == nil {
            lines.insert("\(condition.title). \(condition.summary)".visible, at: 0)
        }
        if let traffic { lines.append(Screen.figures(traffic)) }
        for member in cluster.members {
            let owned = cluster.ranges.count { $0.owner == member.id }
            lines.append(
                "node \(member.id)  \(member.address.visible)  \(member.reachable ? member.role : "NOT REACHABLE"), "
                    + "\(owned) ranges")
        }
        // Each range is one character: the last digit of its owner.
        lines.append("ranges " + cluster.ranges.map { $0.owner.map { "\($0 % 10)" } ?? "?" }.joined())
        return lines
    }

    /// A key's last figures are not the truth once its owner is silent.
    private func news(of following: Following) -> String {
        if cluster?.condition?.state == .down { return "tokens unknown: the cluster is down" }
        let isSilent: Bool = cluster?.members.contains { $0.id == following.owner && !$0.reachable } == true
        return isSilent ? "tokens unknown: the owner is not reachable" : following.news
    }

    private func leaderText(_ cluster: ClusterStatus) -> String {
        cluster.leader.map { "leader \($0), term \(cluster.term)" } ?? "no leader"
    }

    private static func figures(_ traffic: TrafficReport) -> String {
        let all = traffic.requests
        return "\(count(all)) requests/s, \(part(traffic.refused, all)) refused, "
            + "\(part(traffic.decidedInPlace, all)) in place, p50 \(delay(traffic.medianMs)), p99 \(delay(traffic.p99Ms))"
    }

    /// One line about the cluster, for programs and files.
    var summary: String {
        guard let cluster, let traffic else { return problem?.visible ?? "connecting …" }
        let missing = cluster.members.filter { !$0.reachable }.map { "\($0.id)" }
        let ownerless = cluster.ranges.count { $0.owner == nil }
        var text = "\(Screen.figures(traffic)), \(leaderText(cluster))"
        if !missing.isEmpty { text += ", not reachable: \(missing.joined(separator: " "))" }
        if ownerless > 0 { text += ", \(ownerless) ranges without an owner" }
        if let key = traffic.keys.first { text += ", busiest: \(key.rule) \(key.key.visible)" }
        if let following { text += ", \(following.title): \(news(of: following))\(following.place)" }
        return text
    }

    // MARK: Rows of 80 columns

    private static func row(_ name: String, _ figures: String...) -> String {
        name.fitted(to: 31) + figures.map { " " + $0.fitted(to: 11, right: true) }.joined()
    }

    private static func keyRow(_ name: String, _ figures: String...) -> String {
        let cells = zip(figures, [9, 10, 9, 7, 5, 5]).map { " " + $0.fitted(to: $1, right: true) }
        return name.fitted(to: 28) + cells.joined()
    }

    /// The lines of each rule. Rules that refuse the largest part of their requests come first, then the busiest.
    ///
    /// A trial rule is listed below the active one, with the keys that it would refuse. The operator wants to see
    /// these, so the pair ranks at least as high as a rule that refuses half of its requests.
    private static func entries(of rules: [TrafficReport.Rule], trialKeys: [HotKey]) -> [[String]] {
        let names = Set(rules.map(\.rule))
        let groups = rules.filter { $0.tries.map { !names.contains($0) } ?? true }.map { rule in
            [rule] + rules.filter { $0.tries == rule.rule }
        }
        func rank(_ group: [TrafficReport.Rule]) -> (Double, Double) {
            (max(group[0].troubledShare, group.contains { $0.tries != nil } ? 0.5 : 0), group[0].requests)
        }
        return groups.sorted { rank($0) > rank($1) }.joined().map { rule -> [String] in
            let keys = trialKeys.filter { $0.rule == rule.rule }
            guard rule.tries != nil, !keys.isEmpty else { return [row(rule)] }
            let list = keys.map { "\($0.key.visible) (\(count($0.refusedPerSecond))/s)" }.joined(separator: ", ")
            return [row(rule), "    would refuse \(list)"]
        }
    }

    private static func row(_ rule: TrafficReport.Rule) -> String {
        let mark = rule.tries != nil ? "  tried: " : rule.shadowedPerSecond > 0 ? "shadow: " : ""
        return row(
            mark + rule.rule.visible, count(rule.allowedPerSecond),
            count(rule.limitedPerSecond + rule.shadowedPerSecond),
            count(rule.unavailablePerSecond), part(rule.inPlacePerSecond, rule.requests))
    }

    private static func row(_ key: HotKey) -> String {
        keyRow(
            "\(key.rule) \(key.key)".visible, "\(count(Double(max(0, key.tokens))))/\(count(Double(key.limit)))",
            count(key.admittedPerSecond), count(key.refusedPerSecond), "\(key.holders)", "\(key.range)",
            key.owner.map { "\($0)" } ?? "?")
    }

    /// A number in a few characters.
    static func count(_ number: Double) -> String {
        // Figures come from the network, and must not be too large for `Int`.
        let number = min(max(0, number), 1e15)
        for (threshold, size, unit) in [(1e9, 1e9, "G"), (1e6, 1e6, "M"), (1e4, 1e3, "k")] where number >= threshold {
            return "\(Int((number / size).rounded()))\(unit)"
        }
        if number >= 9.95 || number == number.rounded() { return "\(Int(number.rounded()))" }
        let tenths = Int((number * 10).rounded())
        return "\(tenths / 10).\(tenths % 10)"
    }

    private static func part(_ a: Double, _ b: Double) -> String {
        b > 0 ? "\(Int((100 * min(max(0, a / b), 1)).rounded())) %" : "-"
    }

    private static func delay(_ milliseconds: Double?) -> String {
        guard let milliseconds else { return "-" }
        if milliseconds == 0 { return "<1 us" }
        if milliseconds < 1 { return "\(count(milliseconds * 1_000)) us" }
        return milliseconds < 10_000 ? "\(count(milliseconds)) ms" : "\(count(milliseconds / 1_000)) s"
    }

    /// The time of day in UTC.
    private static func time(_ milliseconds: Int64) -> String {
        let seconds = max(0, milliseconds) / 1_000
        return [seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60].map { $0 < 10 ? "0\($0)" : "\($0)" }
            .joined(separator: ":")
    }
}

extension HotKey {
    /// The fraction of its tokens that is left.
    fileprivate var share: Double { Double(tokens) / Double(max(1, limit)) }
}
