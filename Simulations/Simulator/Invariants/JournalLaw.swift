package import MillraceLimiterCore

/// Checks a journal as its reader can: from the lines and an export alone.
///
/// Lines are numbered without a gap. Each one continues the one before it, for its window and for its key's credits. A
/// window's last `usedAfter` is the sum of its rows in the export, and a key's last `creditsAfter` is its
/// balance. Each row has the usage, credits and overage that its plan's lines add up to, and the limit and the end of
/// the last one. Only a break or a gap that the reader is told of excuses a difference.
package struct JournalLaw {
    /// What the lines since the last break say of a key.
    private struct Book {
        /// Windows that begin after this time begin at 0. Of earlier ones, the first line gives the opening balance.
        var since: Int64
        var credits: Int64?
        var used: [Int64: Int64] = [:]
        /// By plan, for the windows whose lines are all known and name their plans.
        var rows: [Int64: RowSums] = [:]
        /// The starts that two windows share, and whether a break has said that of the next line's.
        var twins: Set<Int64> = []
        var expectsTwin: Bool = false
        /// The exact start of the first window in each second. Earlier lines name a window only by that second.
        private var firsts: [Int64: Int64] = [:]

        init(since: Int64, credits: Int64? = nil) {
            self.since = since
            self.credits = credits
        }

        /// The name of the window with this exact start in ``used`` and ``rows``.
        mutating func window(from start: Int64) -> Int64 {
            let second: Int64 = JournalLine.Figures.rounded(start)
            if firsts[second] == nil { firsts[second] = start }
            return firsts[second] == start ? second : start - 1
        }

        /// A key that has had nothing before its lines.
        static let empty = Book(since: .min, credits: 0)

        func isTwin(_ start: Int64) -> Bool { twins.contains(JournalLine.Figures.rounded(start)) }

        func usage(ofWindow start: Int64) -> Int64? {
            isTwin(start) ? nil : used[start] ?? (start > since ? 0 : nil)
        }
    }

    private struct Shelf {
        /// For keys without a line so far.
        var blank: Book
        var books: [[UInt8]: Book] = [:]
    }

    /// The rules whose journals are on.
    private var shelves: [String: Shelf] = [:]
    /// The rules that have had no calls before their next journal starts.
    package var newRules: Set<String> = []
    /// The rules that have not changed since their journals have started.
    package var steadyRules: Set<String> = []
    /// All lines with figures or terms, apart from those of keys that were erased since.
    package private(set) var lines: [JournalLine] = []
    /// The place behind the last line that it has seen.
    package private(set) var cursor: JournalPage.Cursor?
    package private(set) var hasMissedLines: Bool = false

    package init() {}

    // MARK: Lines

    /// Takes the page that follows its ``cursor``. Returns what is wrong with the lines, or nil.
    package mutating func add(_ page: JournalPage) -> String? {
        let entries: [JournalPage.Entry] = page.entries
        guard let first = entries.first else { return nil }
        defer { cursor = page.next }
        if page.missed {
            hasMissedLines = true
            startAfresh(at: first.line.at)
        } else if first.number != (cursor?.count ?? 0) + 1 {
            return "line \(first.number) follows line \(cursor?.count ?? 0), and the reader is not told of a gap"
        }
        for entry in entries {
            guard let fault = add(entry.line) else { continue }
            let earlier: [JournalLine] = lines.filter { $0.rule == entry.line.rule && $0.key == entry.line.key }
            return "line \(entry.number), \(entry.line.summary), \(fault)"
                + earlier.suffix(2).reversed().map { "; it follows \($0.summary)" }.joined()
        }
        return nil
    }

    private mutating func add(_ line: JournalLine) -> String? {
        if line.kind == .break {
            follow(line)
        } else if line.kind == .erase, let key = line.key {
            shelves[line.rule]?.books[key] = .empty
            lines.removeAll { $0.rule == line.rule && $0.key == key }
        } else if line.isErased {
            if line.key != nil || line.note != nil || line.terms != nil { return "is erased, but keeps its names" }
        } else if line.kind == .terms || line.kind == .planEnd {
            if line.key == nil || line.terms == nil || line.figures != nil { return "lacks its key or its terms" }
            lines.append(line)
        } else {
            guard let key = line.key, let figures = line.figures else { return "lacks its key or its figures" }
            guard let shelf = shelves[line.rule] else { return hasMissedLines ? nil : "is of a rule without a journal" }
            var book: Book = shelf.books[key] ?? shelf.blank
            let window: Int64 = figures.row.map { book.window(from: $0.start) } ?? figures.window
            if book.expectsTwin { (book.twins, book.expectsTwin) = (book.twins.union([window]), false) }
            if let used = book.usage(ofWindow: window), used + figures.tokens != figures.usedAfter {
                return "does not continue a usage of \(used)"
            }
            if let credits = book.credits, credits + figures.credits != figures.creditsAfter {
                return "does not continue a balance of \(credits)"
            }
            if book.used[window] == nil, figures.tokens == figures.usedAfter { book.rows[window] = RowSums() }
            if let plan = figures.plan { book.rows[window]?.add(figures, to: plan) } else { book.rows[window] = nil }
            (book.used[window], book.credits) = (figures.usedAfter, figures.creditsAfter)
            shelves[line.rule]!.books[key] = book
            lines.append(line)
        }
        return nil
    }

    private mutating func follow(_ line: JournalLine) {
        switch line.reason {
        case .started where newRules.remove(line.rule) != nil: shelves[line.rule] = Shelf(blank: .empty)
        case .started, .period: shelves[line.rule] = Shelf(blank: JournalLaw.unknown(at: line.at))
        case .stopped: shelves[line.rule] = nil
        case .window:
            guard let key = line.key, let shelf = shelves[line.rule] else { return }
            var book: Book = JournalLaw.unknown(at: line.at)
            (book.twins, book.expectsTwin) = (shelf.books[key]?.twins ?? [], true)
            shelves[line.rule]!.books[key] = book
        case .clock, .restore, .hashed, nil: startAfresh(at: line.at)
        }
    }

    private mutating func startAfresh(at time: Int64) {
        shelves = shelves.mapValues { _ in Shelf(blank: JournalLaw.unknown(at: time)) }
    }

    private static func unknown(at time: Int64) -> Book { Book(since: JournalLine.Figures.rounded(time)) }

    // MARK: Exports

    /// The two lists of a rule's keys that ``difference(of:usage:balances:)`` needs.
    package static func queries(per period: Period) -> (usage: KeyQuery, balances: KeyQuery) {
        var usage = KeyQuery()
        (usage.per, usage.usage) = (period, .since(0))
        return (usage, KeyQuery())
    }

    /// Compares a rule's lines with whole lists from the time of the last line. Returns a difference, or nil.
    package func difference(of rule: String, usage: KeyPage, balances: KeyPage) -> String? {
        guard let shelf = shelves[rule] else {
            return hasMissedLines ? nil : "no line has started the journal of \(rule)"
        }
        let keys: Set<[UInt8]> = Set(shelf.books.keys).union((usage.keys + balances.keys).map(\.key))
        for key in keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            var book: Book = shelf.books[key] ?? shelf.blank
            let name = String(decoding: key, as: UTF8.self)
            let balance: Int64 = balances.keys.first { $0.key == key }?.state.terms.credits ?? 0
            if let credits = book.credits, credits != balance {
                return "\(name) of \(rule) has \(balance) credits, and its lines end with \(credits)"
            }
            let rows: [Int64: [WindowUsage]] = Dictionary(
                grouping: usage.keys.filter { $0.key == key }.flatMap(\.usage)
            ) {
                book.window(from: $0.start)
            }
            let exported: [Int64: Int64] = rows.mapValues { $0.reduce(0) { $0 + $1.used } }
            for (start, own) in rows.sorted(by: { $0.key < $1.key }) where !book.isTwin(start) {
                for row in own {
                    guard
                        let fault = book.rows[start]?.difference(from: row, mayHaveChanged: !steadyRules.contains(rule))
                    else { continue }
                    return "\(name) of \(rule), under \(row.plan ?? "no plan") from @\(start / 1_000_000_000), \(fault)"
                }
            }
            for start in Set(exported.keys).union(book.used.keys).sorted() {
                guard let used = book.usage(ofWindow: start), used != exported[start] ?? 0,
                    exported[start] != nil || start >= usage.missingUntil ?? .min
                else { continue }
                return "\(name) of \(rule) has used \(exported[start] ?? 0) from @\(start / 1_000_000_000), "
                    + "and its lines end with \(used)"
            }
        }
        return nil
    }
}

extension JournalLine {
    /// Its call's idempotency key, and its labels.
    package var noteText: (id: String, labels: [String: String])? {
        func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
        return note.map(\.contents).map { id, labels in
            (text(id), Dictionary(uniqueKeysWithValues: labels.map { (text($0.name), text($0.value)) }))
        }
    }

    var summary: String {
        let name: String = "\(kind) for \(key.map { String(decoding: $0, as: UTF8.self) } ?? "nobody") of \(rule)"
        guard let figures else { return name }
        return "\(name) (\(figures.tokens) tokens to \(figures.usedAfter) from @\(figures.window / 1_000_000_000), "
            + "\(figures.credits) credits to \(figures.creditsAfter))"
    }
}

extension KeyPage {
    /// All pages of a list in one; nil if `ask` gives no page.
    package init?(whole query: KeyQuery, ask: (KeyQuery) -> KeyAnswer) {
        var query: KeyQuery = query
        self.init()
        repeat {
            guard case .listed(let page) = ask(query) else { return nil }
            (keys, missingUntil, query.after) = (keys + page.keys, page.missingUntil, page.next)
        } while query.after != nil
    }
}
