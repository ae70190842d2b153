import MillraceBasics
import MillraceLimiterCore

/// The last notices, and what each open window has been told.
struct NoticeLog: Sendable {
    /// The highest share that a window has had a notice for.
    private struct Told: Sendable {
        var percent: Int
        var end: Int64
        /// Whether the window keeps its dates when an operator sets the clock.
        var isFixed: Bool
    }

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
    /// By the counters.
    private var told: ShardedTable<Told> = ShardedTable()
    /// The keys that have reached a share if their open loans are spent, or their waiting calls pass.
    var awaited: Set<BucketID> = []

    /// Its part of the budget.
    var places: Int { placesOfEntries + (told.count + awaited.count) / 2 }
    var placesOfEntries: Int { keptCount + 2 * keyBytes / AccountBudget.bytesPerPlace }
    /// The number of the notice with which the oldest quarter ends; nil if there is none.
    var endOfOldestQuarter: UInt64? { kept.dropFirst(keptCount / 4).first?.number }
    /// About the size of its encoding, and rather more.
    var expectedBytes: Int { 64 * keptCount + keyBytes + 32 * told.count }

    private var kept: [(number: UInt64, notice: Notice)] {
        entries[first...].compactMap { entry in entry.notice.map { (entry.number, $0) } }
    }

    /// The highest share that the open window with this end has had a notice for; 0 if it has had none.
    func share(toldOf counter: BucketID, ending end: Int64) -> Int {
        told[counter].flatMap { $0.end == end ? $0.percent : nil } ?? 0
    }

    mutating func add(_ notice: Notice, of counter: BucketID, isFixed: Bool) {
        told.set(counter, to: Told(percent: notice.percent, end: notice.end, isFixed: isFixed))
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

    /// Lets a counter's next window have its notices, even if it has the same end.
    mutating func forgetShares(of counter: BucketID) { if told.contains(counter) { told.set(counter, to: nil) } }

    mutating func forget(_ key: [UInt8], ofRule rule: String) {
        for place in marks.places(of: NameMark(key, rule: rule))
        where entries[place].notice?.key == key && entries[place].notice?.rule == rule {
            remove(at: place)
        }
        compact()
    }

    /// Notes that the notices go to a new cluster. The old one may give others the same numbers.
    mutating func beginCluster() { lastRestored = count }

    /// See ``NoticePage``. A cursor may be ahead of this replica.
    func page(after cursor: Notice.Cursor?, top: Int, in cluster: UInt64, isWanted: (String) -> Bool) -> NoticePage {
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

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        told.sweep(steps, where: { $0.end <= clock.time }) { _ in }
    }

    /// Follows a step of the clock, as the counters do.
    mutating func move(by step: Int64, from clock: ClusterClock) {
        let old: ShardedTable<Told> = told
        old.forEach { counter, known in
            let end: Int64 = known.isFixed ? known.end : known.end.moved(by: step)
            let moved = Told(percent: known.percent, end: end, isFixed: known.isFixed)
            told.set(counter, to: known.end > clock.time ? moved : nil)
        }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        for number in [count, lastDropped, lastRestored] { writer.write(number) }
        writer.write(each: kept) { writer, entry in
            writer.write(entry.number)
            writer.write(entry.notice.rule)
            writer.write(counted: entry.notice.key)
            writer.write(plain: entry.notice.period)
            for number in [entry.notice.end, Int64(entry.notice.percent), entry.notice.at] {
                writer.write(varying: number)
            }
        }
        writer.write(told, where: { $0.end > clock.time }) { writer, told in
            writer.write(varying: Int64(told.percent))
            writer.write(told.end)
            writer.write(told.isFixed)
        }
        writer.write(each: awaited.sorted()) { $0.write($1) }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        (count, lastDropped, lastRestored) = try (reader.read(), reader.read(), reader.read())
        let highest = Int64(Bookkeeping.percentages.upperBound)
        for _ in 0..<(try reader.readCount(limit: Notice.maximumCount, bytesEach: 20)) {
            let number: UInt64 = try reader.read()
            let notice = try Notice(
                rule: reader.readString(limit: Rule.maximumNameLength),
                key: Array(reader.readCounted(limit: Rule.maximumKeyBytes)), period: reader.readPlainPeriod(),
                end: reader.readVarying(), percent: Int(reader.readVarying(upTo: highest)), at: reader.readVarying())
            append(notice, as: number)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 26, for: &told)) {
            let (counter, percent): (BucketID, Int64) = try (reader.readBucketID(), reader.readVarying(upTo: highest))
            try told.set(counter, to: Told(percent: Int(percent), end: reader.readTime(), isFixed: reader.readBool()))
        }
        for _ in 0..<(try reader.readCount(bytesEach: 16)) { awaited.insert(try reader.readBucketID()) }
    }
}
