import MillraceLimiterCore
import Testing

/// Checks from the lines alone that each continues the one before, and that a window's last one is its row.
struct JournalLaw {
    private struct Key: Hashable {
        let rule: String
        let name: [UInt8]
    }

    private var used: [Key: [Int64: Int64]] = [:]
    private var credits: [Key: Int64] = [:]
    /// The keys with two windows that the lines cannot tell apart.
    private var unclear: Set<Key> = []
    private var stories: [Key: [String]] = [:]
    /// For the windows whose lines all have their rows: the sums of overage and of credits, by exact start and plan.
    private var payers: [Key: [Int64: [String: JournalLine.Row]]] = [:]
    private(set) var checkedRows: Int = 0

    /// Whether lines name a window only by the second of its start, as before log format 16.
    private var namesSeconds: Bool = true

    /// Two windows can begin in one second.
    mutating func noteWindows(of key: KeyPage.Entry, under rule: String) {
        guard namesSeconds else { return }
        let starts: Set<Int64> = Set(key.usage.map(\.start))
        guard Set(starts.map(JournalLine.Figures.rounded)).count < starts.count else { return }
        let name = Key(rule: rule, name: key.key)
        unclear.insert(name)
        (used[name], credits[name]) = (nil, nil)
    }

    mutating func read(_ entry: JournalPage.Entry) {
        let line: JournalLine = entry.line
        guard line.kind != .terms, line.kind != .planEnd else { return }
        guard let figures = line.figures else {
            if line.reason == .window, let key = line.key { unclear.insert(Key(rule: line.rule, name: key)) }
            let isUntouched = { (key: Key) in
                !line.rule.isEmpty && key.rule != line.rule || line.key ?? key.name != key.name
            }
            (used, credits) = (used.filter { isUntouched($0.key) }, credits.filter { isUntouched($0.key) })
            payers = payers.filter { isUntouched($0.key) }
            return
        }
        if figures.row != nil, namesSeconds {
            namesSeconds = false
            unclear = []
            used = [:]
        }
        guard let key = line.key.map({ Key(rule: line.rule, name: $0) }), !unclear.contains(key) else { return }
        let start: Int64 = figures.row?.start ?? figures.window
        // A replay may bring back a window that the key has forgotten.
        if line.kind == .replay, figures.tokens == figures.usedAfter, figures.row?.end ?? .max <= line.at {
            used[key]?[start] = nil
        }
        let before: Int64? = used[key, default: [:]].updateValue(figures.usedAfter, forKey: start)
        if before == nil, figures.tokens == figures.usedAfter { payers[key, default: [:]][start] = [:] }
        if figures.row == nil { payers[key]?[start] = nil }
        if var row = figures.row, let plan = figures.plan, let known = payers[key]?[start] {
            row.overage += known[plan]?.overage ?? 0
            row.fromCredits += known[plan]?.fromCredits ?? 0
            payers[key]?[start]?[plan] = row
        }
        let balance: Int64? = credits.updateValue(figures.creditsAfter, forKey: key)
        stories[key, default: []].append("\(line.kind) at \(line.at): \(figures)")
        let addsUp: Bool =
            before.map { $0 + figures.tokens == figures.usedAfter } != false
            && balance.map { $0 + figures.credits == figures.creditsAfter } != false
        #expect(addsUp, "\(stories[key]!.suffix(8).joined(separator: "\n"))")
    }

    /// `rows` are those of the journal's period.
    mutating func check(_ key: KeyPage.Entry, rows: [WindowUsage], of rule: String) {
        let name = Key(rule: rule, name: key.key)
        #expect(credits[name] ?? key.state.terms.credits == key.state.terms.credits)
        let windows: [Int64: [WindowUsage]] = Dictionary(grouping: rows) {
            namesSeconds ? JournalLine.Figures.rounded($0.start) : $0.start
        }
        for (start, same) in windows {
            guard let last = used[name]?[start], same.count == 1 || !namesSeconds else { continue }
            var story: Comment { "\(same)\n\(stories[name]!.suffix(8).joined(separator: "\n"))" }
            #expect(last == same.reduce(0) { $0 + $1.used }, story)
            checkedRows += 1
            for row in same {
                guard let lines = payers[name]?[start]?[row.plan ?? ""] else { continue }
                #expect(lines.fromCredits == row.fromCredits, story)
                // An open row follows a change of its rule before the key's next line does.
                let followsRule: Bool = !row.isFinal && lines.leftAt == nil && lines.limit != row.limit
                #expect(followsRule || lines.overage == row.overage && lines.limit == row.limit, story)
            }
        }
    }
}
