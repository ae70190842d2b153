import MillraceAdminAPI
import MillraceLimiterCore
import MillraceRuleFiles
import NIOCore

/// Writes a page of the journal in the form of `JournalList`.
///
/// A line takes 2.4 µs. `JSONEncoder` needs 14 µs, even once its texts are made (`swiftc -O`, on an AMD EPYC).
struct JournalJSON: ~Copyable {
    /// An answer ends with the line that makes it longer than this. Escapes can make a line six times as long.
    static let maximumBytes: Int = 4 << 20
    /// About the length of an ordinary line.
    private static let lineBytes: Int = 400
    private static let second: Int64 = 1_000_000_000

    private var text: TextBytes
    /// The text of each second so far, without its `Z`. Most lines share their second and their window with others.
    private var seconds: [Int64: String] = [:]

    static func text(of page: JournalPage) -> ByteBuffer {
        var json = JournalJSON(text: TextBytes(capacity: (page.count + 1) * lineBytes))
        var next: JournalPage.Cursor = page.next
        json.text.add(#"{"lines":["#)
        for (i, entry) in page.entries.enumerated() {
            if i > 0 { json.text.add(",") }
            json.add(entry)
            guard json.text.count > maximumBytes else { continue }
            next = entry.cursor
            break
        }
        json.text.add(#"],"next":"#, quoted: next.description)
        json.text += #","outboxUsed":\#(JournalStatus.hundredths(page.outboxUsed))"#
        json.text.add(page.missed ? #","missed":true}"# : "}")
        return json.text.buffer
    }

    private mutating func add(_ entry: JournalPage.Entry) {
        let line: JournalLine = entry.line
        text.add(#"{"cursor":"#, quoted: entry.cursor.description)
        text.add(#","number":"#, Int64(clamping: entry.number))
        add(#","at":""#, secondOf: line.at)
        addMicroseconds(of: line.at)
        text.add(#"Z","kind":"#, quoted: line.kind.name)
        if !line.rule.isEmpty { text.add(#","rule":"#, quoted: line.rule) }
        if let key = line.key { add(#","key":"#, key) }
        if let note = line.note { add(note) }
        if !line.by.isEmpty {
            text.add(#","by":"#)
            text += RuleFile.quoted(line.by)
        }
        if let figures = line.figures {
            add(#","window":""#, secondOf: figures.window)
            text.add(#"Z","tokens":"#, figures.tokens)
            text.add(#","usedAfter":"#, figures.usedAfter)
            text.add(#","credits":"#, figures.credits)
            text.add(#","creditsAfter":"#, figures.creditsAfter)
            if let plan = figures.plan {
                if plan.isEmpty { text.add(#","plan":null"#) } else { text.add(#","plan":"#, quoted: plan) }
            }
            if let row = figures.row { add(row, shownFrom: figures.window) }
        }
        if let terms = line.terms { text += #","terms":{\#(terms.all.map(\.json).joined(separator: ","))}"# }
        if let reason = line.reason { text.add(#","reason":"#, quoted: "\(reason)") }
        text.add(line.isErased ? #","erased":true}"# : "}")
    }

    private mutating func add(_ row: JournalLine.Row, shownFrom window: Int64) {
        text.add(#","overage":"#, row.overage)
        text.add(#","fromCredits":"#, row.fromCredits)
        if let limit = row.limit { text.add(#","limit":"#, limit) } else { text.add(#","limit":null"#) }
        if row.granted != 0 { text.add(#","granted":"#, row.granted) }
        if row.forgiven != 0 { text.add(#","forgiven":"#, row.forgiven) }
        if row.start != window { add(#","exactStart":""#, exactly: row.start) }
        add(#","windowEnd":""#, exactly: row.end)
        if let time = row.leftAt { add(#","leftAt":""#, exactly: time) }
    }

    private mutating func add(_ label: StaticString, exactly time: Int64) {
        add(label, secondOf: time)
        if time % Self.second != 0 { text += TimeText.fraction(of: time) }
        text.add(#"Z""#)
    }

    private mutating func add(_ note: CallNote) {
        let (id, labels): ([UInt8], [CallNote.Label]) = note.contents
        add(#","id":"#, id)
        for (i, label) in labels.enumerated() {
            add(i == 0 ? #","labels":{"# : ",", label.name)
            add(":", label.value)
        }
        if !labels.isEmpty { text.add("}") }
    }

    /// Adds a caller's bytes as ``KeyText``. A zero byte is escaped too, since databases take none in a text.
    private mutating func add(_ label: StaticString, _ bytes: [UInt8]) {
        let isPlain: Bool = bytes.allSatisfy { $0 >= 0x20 && $0 < 0x7F && $0 != 0x22 && $0 != 0x5C }
        if isPlain { return text.add(label, quoted: bytes) }
        let escaped: [UInt8] = Array(KeyText.text(of: bytes).utf8).split(separator: 0, omittingEmptySubsequences: false)
            .joined(separator: #"\x00"#.utf8).map(\.self)
        text.add(label)
        text += RuleFile.quoted(String(decoding: escaped, as: UTF8.self))
    }

    private mutating func add(_ label: StaticString, secondOf time: Int64) {
        let whole: Int64 = max(0, time) / Self.second * Self.second
        if seconds[whole] == nil { seconds[whole] = String(TimeText.render(whole).dropLast()) }
        text.add(label)
        text += seconds[whole]!
    }

    private mutating func addMicroseconds(of time: Int64) {
        let microseconds: Int64 = max(0, time) % Self.second / 1_000
        var place: Int64 = 100_000
        text.add(".")
        while place > max(1, microseconds) {
            text.add("0")
            place /= 10
        }
        text += microseconds
    }
}

extension JournalLine.Terms.Term {
    /// Its fields, as a key's state has them.
    fileprivate var json: String {
        func text(_ value: String?) -> String { value.map(RuleFile.quoted) ?? "null" }
        switch self {
        case .plan(let name): return #""plan":\#(text(name))"#
        case .end(nil): return #""until":null"#
        case .end(let end?):
            return #""until":\#(text(TimeText.render(end.until))),"then":\#(text(end.then)),"#
                + #""thenNewWindow":\#(end.beginsWindow)"#
        case .quotas([]): return #""quota":null"#
        case .quotas(let quotas):
            return #""quota":[\#(quotas.map { text(TermsText.render($0)) }.joined(separator: ","))]"#
        case .cap(let tokens): return #""cap":\#(tokens?.description ?? "null")"#
        case .startDay(let day): return #""startDay":\#(day?.description ?? "null")"#
        case .startMonth(let month): return #""startMonth":\#(month?.description ?? "null")"#
        case .timeZone(let name): return #""timeZone":\#(text(name))"#
        case .blockedUntil(let time): return #""blockedUntil":\#(text(time.map(TimeText.render)))"#
        }
    }
}

extension JournalLine.Kind {
    /// Reflection finds them once, since it is slow.
    private static let names: [String] = allCases.map { "\($0)" }

    fileprivate var name: String { Self.names[Int(rawValue)] }
}
