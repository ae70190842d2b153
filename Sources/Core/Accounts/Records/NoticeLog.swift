import MillraceBasics
import MillraceLimiterCore

/// The last notices.
struct NoticeLog: Sendable {
    /// Oldest first, and numbered from 1. Those that have gone are nil, until they are half of the list.
    private var entries: [(number: UInt64, notice: Notice?)] = []
    private var marks: [NameMark] = []
    /// The place of the oldest notice, and the number of all that are there.
    private var first: Int = 0
    private var keptCount: Int = 0
    /// The number of the last notice.
    private(set) var count: UInt64 = 0
    /// The number of the last one that has gone for lack of room, and of the last one before a backup was restored.
    private var lastDropped: UInt64 = 0
    private var lastRestored: UInt64 = 0
    private var keyBytes: Int = 0

    /// Its part of the budget.
    var places: Int { keptCount + 2 * keyBytes / AccountBudget.bytesPerPlace }
    /// The number of the notice with which the oldest quarter ends; nil if there is none.
    var endOfOldestQuarter: UInt64? { kept.dropFirst(keptCount / 4).first?.number }
    /// About the size of its encoding, and rather more.
    var expectedBytes: Int { 64 * keptCount + keyBytes }

    private var kept: [(number: UInt64, notice: Notice)] {
        entries[first...].compactMap { entry in entry.notice.map { (entry.number, $0) } }
    }

    mutating func add(_ notice: Notice) {
        count &+= 1
        append(notice, as: count)
        if keptCount > Notice.maximumCount { drop(through: entries[first].number) }
    }

    private mutating func append(_ notice: Notice, as number: UInt64) {
        entries.append((number, notice))
        marks.append(NameMark(notice.key, rule: notice.rule))
        (keptCount, keyBytes) = (keptCount + 1, keyBytes + notice.key.count)
    }

    /// Lets the oldest notices go.
    mutating func drop(through last: UInt64) {
        while first < entries.count, entries[first].number <= last {
            lastDropped = entries[first].number
            remove(at: first)
        }
        compact()
    }

    private mutating func remove(at place: Int) {
        (keptCount, keyBytes) = (keptCount - 1, keyBytes - entries[place].notice!.key.count)
        (entries[place].notice, marks[place]) = (nil, .none)
        while first < entries.count, entries[first].notice == nil { first += 1 }
    }

    private mutating func compact() {
        guard entries.count > 2 * keptCount else { return }
        marks = entries.indices.filter { entries[$0].notice != nil }.map { marks[$0] }
        entries.removeAll { $0.notice == nil }
        first = 0
    }

    mutating func forget(_ key: [UInt8], ofRule rule: String) {
        for place in marks.places(of: NameMark(key, rule: rule))
        where entries[place].notice?.key == key && entries[place].notice?.rule == rule {
            remove(at: place)
        }
        compact()
    }

    mutating func useFingerprints(inRules rules: Set<String>) {
        for place in entries.indices {
            guard let notice = entries[place].notice, rules.contains(notice.rule) else { continue }
            let key: [UInt8] = KeyFingerprint.name(of: notice.key)
            (entries[place].notice!.key, marks[place]) = (key, NameMark(key, rule: notice.rule))
            keyBytes += key.count - notice.key.count
        }
    }

    /// Notes that the notices go to a new cluster. The old one may give others the same numbers.
    mutating func beginCluster() { lastRestored = count }

    /// See ``NoticePage``. A cursor may be ahead of this replica.
    func page(
        after cursor: Notice.Cursor?, top: Int, in cluster: UInt64, isWanted: (String) -> Bool
    ) -> NoticePage {
        let isForeign: Bool = cursor != nil && cursor?.cluster != cluster
        let last: UInt64 = isForeign ? lastRestored : cursor?.count ?? lastDropped
        var page = NoticePage(next: Notice.Cursor(cluster: cluster, count: max(last, count)))
        page.missed = isForeign || last < lastDropped
        // Numbers rise by at least one, so no earlier entry can be new.
        let news = Int(clamping: count - min(count, last))
        for case (let number, let notice?) in entries.suffix(news) where number > last && isWanted(notice.rule) {
            guard page.notices.count < top else {
                page.next = Notice.Cursor(cluster: cluster, count: number - 1)
                break
            }
            page.notices.append(
                NoticePage.Entry(notice: notice, cursor: Notice.Cursor(cluster: cluster, count: number)))
        }
        return page
    }

    // MARK: Snapshots

    /// The last byte of a cap's notice. Any other has 1 if it is a refusal, and otherwise 0.
    private static let kindOfCap: UInt8 = 2

    func encode(into writer: inout ByteWriter) {
        for number in [count, lastDropped, lastRestored] { writer.write(number) }
        writer.write(each: kept) { writer, entry in
            writer.write(entry.number)
            writer.write(entry.notice.rule)
            writer.write(counted: entry.notice.key)
            writer.write(plain: entry.notice.period)
            for number in [entry.notice.end, Int64(entry.notice.percent), entry.notice.at] {
                writer.write(varying: number)
            }
            if let level = entry.notice.credits ?? entry.notice.cap { writer.write(varying: level) }
            writer.write(entry.notice.cap != nil ? NoticeLog.kindOfCap : entry.notice.isRefusal ? 1 : 0)
        }
    }

    mutating func read(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        (count, lastDropped, lastRestored) = try (reader.read(), reader.read(), reader.read())
        let highest = Int64(Bookkeeping.percentages.upperBound)
        for _ in 0..<(try reader.readCount(limit: Notice.maximumCount, bytesEach: 20)) {
            let number: UInt64 = try reader.read()
            var notice = try Notice(
                rule: reader.readString(limit: Rule.maximumNameLength),
                key: Array(reader.readCounted(limit: Rule.maximumKeyBytes)), period: reader.readPlainPeriod(),
                end: reader.readVarying(), percent: Int(reader.readVarying(upTo: highest)), at: reader.readVarying())
            let level: Int64? = notice.percent == 0 ? try reader.readVarying() : nil
            let kind: UInt8 = semantics.lacksLedger ? 0 : try reader.read()
            guard kind <= 1 || kind == NoticeLog.kindOfCap && level != nil && !semantics.lacksAudit else {
                throw DecodingFailure("an unknown kind \(kind) of a notice")
            }
            if kind == NoticeLog.kindOfCap { notice.cap = level } else { notice.credits = level }
            notice.isRefusal = kind > 0
            append(notice, as: number)
        }
    }
}
