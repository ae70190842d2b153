public import HTTPFrontend
import LimiterCore
import TerminalOutput

/// What `millrace top` shows, as lines of text. It reads no clock and no keyboard.
public struct Screen: Sendable {
    /// The order of the keys.
    public enum Order: String, Sendable, CaseIterable {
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
    public enum Reaction: Equatable, Sendable {
        case redraw, quit
    }

    public var cluster: ClusterStatus?
    public var traffic: TrafficReport?
    /// Why there is nothing new; nil if there is.
    public var problem: String?
    public private(set) var order = Order.busiest
    /// Only keys and rules that contain this text are shown.
    public private(set) var filter = ""
    /// Whether keys on the keyboard change the filter.
    private var isTyping = false

    /// The maximum length of the filter, in bytes.
    static let maximumFilter = 64

    public init() {}

    // MARK: The keyboard

    /// Takes a byte from the keyboard.
    public mutating func press(_ byte: UInt8) -> Reaction {
        switch byte {
        case 3, 4: return .quit  // Ctrl-C, Ctrl-D
        case 27:  // Escape
            (isTyping, filter) = (false, "")
        case 10, 13: isTyping = false
        case 8,
            127 where isTyping:
            filter = String(filter.dropLast())
        case 0x20...0x7E where isTyping:
            if filter.utf8.count < Screen.maximumFilter { filter.append(Character(Unicode.Scalar(byte))) }
        case UInt8(ascii: "q"): return .quit
        case UInt8(ascii: "/"): isTyping = true
        case UInt8(ascii: "s"):
            let all = Order.allCases
            order = all[(all.firstIndex(of: order)! + 1) % all.count]
        default: break
        }
        return .redraw
    }

    // MARK: Drawing

    /// At most `rows` lines, each at most `columns` wide.
    public func lines(columns: Int, rows: Int) -> [String] {
        var lines = head
        if let traffic {
            let rules = Screen.rows(of: traffic.rules.filter { matches($0.rule) }, trialKeys: traffic.trialKeys)
            let keys = traffic.keys.filter { matches($0.key) || matches($0.rule) }.sorted(by: order.precedes)
            // The keys get what the rules and the last events leave, and at least half.
            let free = max(0, rows - lines.count - 5)
            let ruleRows = min(rules.count, free / 4)
            let eventRows = min(traffic.timeline.count, free / 4)
            lines += ["", Screen.row("RULE", "ALLOWED/S", "REFUSED/S", "UNDECIDED/S", "IN PLACE")]
            lines += rules.prefix(ruleRows)
            lines += ["", Screen.row("KEY (\(order.rawValue) first)", "LEFT", "ADMITTED/S", "REFUSED/S", "HOLDERS")]
            lines += keys.prefix(free - ruleRows - eventRows).map(Screen.row)
            lines += traffic.timeline.suffix(eventRows).map { "\(Screen.time($0.atMs))  \($0.text.visible)" }
        }
        lines = Array(lines.prefix(max(0, rows - 1)))
        lines.append(
            isTyping ? "show only: \(filter)_" : "q quit   s sort   / filter\(filter.isEmpty ? "" : ": " + filter)")
        return lines.suffix(rows).map { $0.columns > columns ? $0.fitted(to: columns) : $0 }
    }

    private func matches(_ text: String) -> Bool {
        filter.isEmpty || text.lowercased().contains(filter.lowercased())
    }

    private var head: [String] {
        guard let cluster else { return [problem?.visible ?? "connecting …"] }
        var lines = ["node \(cluster.node): \((problem ?? cluster.health).visible)   \(leaderText(cluster))"]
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

    private func leaderText(_ cluster: ClusterStatus) -> String {
        cluster.leader.map { "leader \($0), term \(cluster.term)" } ?? "no leader"
    }

    private static func figures(_ traffic: TrafficReport) -> String {
        let all = traffic.requests
        return "\(count(all)) requests/s, \(part(traffic.refused, all)) refused, "
            + "\(part(traffic.decidedInPlace, all)) in place, p50 \(delay(traffic.medianMs)), p99 \(delay(traffic.p99Ms))"
    }

    /// One line about the cluster, for programs and files.
    public var summary: String {
        guard let cluster, let traffic else { return problem?.visible ?? "connecting …" }
        let missing = cluster.members.filter { !$0.reachable }.map { "\($0.id)" }
        let ownerless = cluster.ranges.count { $0.owner == nil }
        var text = "\(Screen.figures(traffic)), \(leaderText(cluster))"
        if !missing.isEmpty { text += ", not reachable: \(missing.joined(separator: " "))" }
        if ownerless > 0 { text += ", \(ownerless) ranges without an owner" }
        if let key = traffic.keys.first { text += ", busiest: \(key.rule) \(key.key.visible)" }
        return text
    }

    // MARK: Rows of 80 columns

    private static func row(_ name: String, _ figures: String...) -> String {
        name.fitted(to: 31) + figures.map { " " + $0.fitted(to: 11, right: true) }.joined()
    }

    /// The rules, busiest first. One that is tried stands below the rule in force, with the keys that it would
    /// refuse.
    private static func rows(of rules: [TrafficReport.Rule], trialKeys: [HotKey]) -> [String] {
        let names = Set(rules.map(\.rule))
        return rules.filter { $0.tries.map { !names.contains($0) } ?? true }.flatMap { rule in
            [rule] + rules.filter { $0.tries == rule.rule }
        }.flatMap { rule -> [String] in
            let keys = trialKeys.filter { $0.rule == rule.rule }
            guard rule.tries != nil, !keys.isEmpty else { return [row(rule)] }
            let list = keys.map { "\($0.key.visible) (\(count($0.refusedPerSecond))/s)" }.joined(separator: ", ")
            return [row(rule), "    would refuse \(list)"]
        }
    }

    private static func row(_ rule: TrafficReport.Rule) -> String {
        row(
            (rule.tries == nil ? "" : "  tried: ") + rule.rule.visible, count(rule.allowedPerSecond),
            count(rule.limitedPerSecond + rule.shadowedPerSecond),
            count(rule.unavailablePerSecond), part(rule.inPlacePerSecond, rule.requests))
    }

    private static func row(_ key: HotKey) -> String {
        row(
            "\(key.rule) \(key.key)".visible, "\(count(Double(max(0, key.tokens))))/\(count(Double(key.limit)))",
            count(key.admittedPerSecond), count(key.refusedPerSecond), "\(key.holders)")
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
    /// The part of its tokens that is left.
    fileprivate var share: Double { Double(tokens) / Double(max(1, limit)) }
}
