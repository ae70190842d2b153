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
    private(set) var checkedRows: Int = 0

    /// Lines name a window by the second of its start, and two windows can begin in one second.
    mutating func noteWindows(of key: KeyPage.Entry, under rule: String) {
        let starts: Set<Int64> = Set(key.usage.map(\.start))
        guard Set(starts.map(JournalLine.Figures.rounded)).count < starts.count else { return }
        let name = Key(rule: rule, name: key.key)
        unclear.insert(name)
        (used[name], credits[name]) = (nil, nil)
    }

    mutating func read(_ entry: JournalPage.Entry) {
        let line: JournalLine = entry.line
        guard line.kind != .terms else { return }
        guard let figures = line.figures else {
            if line.reason == .window, let key = line.key { unclear.insert(Key(rule: line.rule, name: key)) }
            let isUntouched = { (key: Key) in
                !line.rule.isEmpty && key.rule != line.rule || line.key ?? key.name != key.name
            }
            (used, credits) = (used.filter { isUntouched($0.key) }, credits.filter { isUntouched($0.key) })
            return
        }
        guard let key = line.key.map({ Key(rule: line.rule, name: $0) }), !unclear.contains(key) else { return }
        let before: Int64? = used[key, default: [:]].updateValue(figures.usedAfter, forKey: figures.window)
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
        for (start, same) in Dictionary(grouping: rows, by: { JournalLine.Figures.rounded($0.start) }) {
            guard let last = used[name]?[start], same.count == 1 else { continue }
            #expect(last == same[0].used, "\(same[0])\n\(stories[name]!.suffix(8).joined(separator: "\n"))")
            checkedRows += 1
        }
    }
}
