import MillraceTables
import MillraceBasics
import MillraceLimiterCore

/// The calls that have succeeded with an idempotency key. They age by steady time, in whole seconds.
struct RememberedCalls: Sendable {
    struct Entry: Sendable, BitwiseCopyable {
        var fingerprint: UInt64
        /// See ``AccountAnswer/firstResult``.
        var result: UInt64
        /// The largest number for a grant, which never goes early.
        fileprivate var since: UInt32
        fileprivate var until: UInt32

        /// The ``result`` of a call whose turn was given up. Its repeat is decided anew.
        static let givenUp: UInt64 = .max

        fileprivate func isOver(at second: UInt32, floor: UInt32) -> Bool { until < second || since < floor }
    }

    private(set) var entries: ShardedTable<Entry> = ShardedTable()
    /// Older entries have gone early, because memory was short.
    private var floor: UInt32 = 0
    /// When that last happened.
    private var shortAt: UInt32 = 0
    /// The number of entries that this replica has from each minute.
    private var countsByMinute: [UInt32: Int] = [:]

    private static let leastLife = UInt32(IdempotencyKey.lives.lowerBound / 1_000_000_000)

    private static func second(_ clock: ClusterClock, plus life: Int64 = 0) -> UInt32 {
        UInt32(clamping: (clock.steady + life) / 1_000_000_000)
    }

    var count: Int { entries.count }

    func entry(_ id: BucketID, at clock: ClusterClock) -> Entry? {
        entries[id].flatMap { $0.isOver(at: Self.second(clock), floor: floor) ? nil : $0 }
    }

    mutating func add(
        _ id: BucketID, _ call: CallID, result: UInt64, life: Int64, isGrant: Bool, at clock: ClusterClock
    ) {
        let since: UInt32 = isGrant ? .max : Self.second(clock)
        set(
            id,
            to: Entry(
                fingerprint: call.fingerprint, result: result, since: since, until: Self.second(clock, plus: life)))
    }

    mutating func set(_ id: BucketID, to entry: Entry?) {
        if let old = entries.set(id, to: entry) { countsByMinute.add(-1, to: old.since / 60) }
        if let entry { countsByMinute[entry.since / 60, default: 0] += 1 }
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        let (second, floor) = (Self.second(clock), floor)
        entries.sweep(steps, where: { $0.isOver(at: second, floor: floor) }) {
            countsByMinute.add(-1, to: $0.since / 60)
        }
    }

    // MARK: When memory is short

    /// The floor that frees an eighth of the entries, or all that may go; nil if it would free none.
    func higherFloor(at clock: ClusterClock) -> UInt32? {
        var (freed, wanted): (Int, UInt32) = (0, 0)
        let highest: UInt32 = Self.highestFloor(at: clock)
        for minute in countsByMinute.keys.sorted() where freed <= count / 8 && minute * 60 < highest {
            (freed, wanted) = (freed + countsByMinute[minute]!, min(highest, minute * 60 + 60))
        }
        return wanted > floor ? wanted : nil
    }

    private static func highestFloor(at clock: ClusterClock) -> UInt32 { max(second(clock), leastLife) - leastLife }

    mutating func forget(before second: UInt32, at clock: ClusterClock) {
        (floor, shortAt) = (max(floor, min(second, Self.highestFloor(at: clock))), Self.second(clock))
    }

    /// The age of the oldest entries in nanoseconds, if some have gone early within the last hour.
    func shortenedLife(at clock: ClusterClock) -> Int64? {
        let now = Int64(Self.second(clock))
        return floor > 0 && now - Int64(shortAt) < 3_600 ? (now - Int64(floor)) * 1_000_000_000 : nil
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        writer.write(floor)
        writer.write(shortAt)
        writer.write(entries, where: { !$0.isOver(at: Self.second(clock), floor: floor) }) { writer, entry in
            writer.write(entry.fingerprint)
            writer.write(entry.result)
            writer.write(entry.since)
            writer.write(entry.until)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        (floor, shortAt) = (try reader.read(), try reader.read())
        for _ in 0..<(try reader.readCount(bytesEach: 40, for: &entries)) {
            try set(
                reader.readBucketID(),
                to: Entry(fingerprint: reader.read(), result: reader.read(), since: reader.read(), until: reader.read())
            )
        }
    }
}
