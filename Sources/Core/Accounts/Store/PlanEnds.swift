import MillraceTables
import MillraceBasics
import MillraceLimiterCore

/// The plans that end by themselves, by their keys' accounts.
struct PlanEnds: Sendable {
    private(set) var entries: ShardedTable<PlannedEnd> = ShardedTable()
    /// The first words of the accounts, by time. Replicas differ in the replaced ends that it still has.
    private var deadlines = Deadlines()
    /// How many ends lead to each plan, by the rules' hashes.
    private(set) var followers: [UInt64: [String?: Int]] = [:]

    var count: Int { entries.count }
    /// No plan ends before this time; nil if none does.
    var earliest: Int64? { count > 0 ? deadlines.earliest?.ns : nil }

    subscript(account: BucketID) -> PlannedEnd? { entries[account] }

    /// When a key's plan ends; `.max` if it does not.
    @inline(__always)
    func time(of account: BucketID) -> Int64 { count > 0 ? entries[account]?.end.until ?? .max : .max }

    mutating func set(_ entry: PlannedEnd?, of account: BucketID) {
        guard entry != nil || count > 0 else { return }
        if let old = entries.set(account, to: entry) { add(-1, toFollowersOf: old) }
        if let entry { add(1, toFollowersOf: entry) }
        if let entry { deadlines.insert(account.high, at: ClockTime(ns: entry.end.until)) }
        if deadlines.count > 2 * count + 64 { scheduleAll() }
    }

    /// Follows a step of the clock.
    mutating func move(by step: Int64) {
        entries.replaceAll { $1.moved(by: step) }
        scheduleAll()
    }

    private mutating func scheduleAll() {
        deadlines = Deadlines()
        entries.forEach { deadlines.insert($0.high, at: ClockTime(ns: $1.end.until)) }
    }

    private mutating func add(_ keys: Int, toFollowersOf entry: PlannedEnd) {
        let sum: Int = (followers[entry.rule]?[entry.end.then] ?? 0) + keys
        followers[entry.rule, default: [:]][entry.end.then] = sum == 0 ? nil : sum
        if followers[entry.rule]?.isEmpty == true { followers[entry.rule] = nil }
    }

    /// The account whose plan has ended first; nil if none has by `now`. The caller must remove its entry.
    mutating func takeDue(at now: Int64) -> BucketID? {
        while let time = earliest, let high = deadlines.takeDue(at: ClockTime(ns: now)) {
            var due: BucketID?
            _ = entries.scan(after: high == 0 ? nil : BucketID(high: high - 1, low: .max)) { account, entry in
                if account.high == high, entry.end.until == time { due = account }
                return due == nil && account.high == high
            }
            if let due { return due }
        }
        return nil
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(entries, where: { _ in true }) { writer, entry in
            writer.write(entry.end.until)
            writer.write(entry.end.then ?? "")
            writer.write(entry.rule)
            writer.write(UInt8(entry.isDuration ? 1 : 0) | (entry.end.beginsWindow ? 2 : 0))
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 37, for: &entries)) {
            let account: BucketID = try reader.readBucketID()
            var end = try PlanEnd(until: reader.readTime(), then: reader.readName())
            let (rule, flags): (UInt64, Int64) = try (reader.read(), reader.readVarying(upTo: 3))
            end.beginsWindow = flags & 2 != 0
            set(PlannedEnd(end: end, rule: rule, isDuration: flags & 1 != 0), of: account)
        }
    }
}
