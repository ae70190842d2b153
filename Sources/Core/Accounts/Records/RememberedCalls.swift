import MillraceTables
import MillraceBasics
import MillraceLimiterCore

/// The calls that have succeeded with an idempotency key. They age by steady time, in whole seconds.
struct RememberedCalls: Sendable {
    /// How the reservation of a call has ended.
    enum Ending: UInt64 {
        /// It is open, or the call has made none.
        case none
        case cancelled, committed, expired, expiredAfterProgress
        /// It has billed nothing so far. A late commit still may, so a repeat of its call must not reserve anew.
        case expiredUnused

        var fate: ReservationFate? {
            switch self {
            case .none: nil
            case .cancelled: .cancelled
            case .committed: .committed
            case .expired, .expiredAfterProgress, .expiredUnused: .expired
            }
        }
    }

    struct Entry: Sendable, BitwiseCopyable {
        /// That of its call. Once the call's reservation has ended, its ``Ending`` is added, so that no entry grows.
        var fingerprint: UInt64
        /// See ``AccountAnswer/firstResult``.
        var result: UInt64
        /// The largest number for a grant, which never goes early.
        fileprivate var since: UInt32
        fileprivate var until: UInt32

        /// The ``result`` of a call whose turn was given up. Its repeat is decided anew.
        static let givenUp: UInt64 = .max

        /// What has become of the reservation of a call with this id; nil if the entry is that of another call.
        func ending(of call: CallID) -> Ending? {
            Ending(rawValue: fingerprint &- call.fingerprint).flatMap {
                $0 == .none || call.reservation != 0 ? $0 : nil
            }
        }

        /// How long it is still remembered, in nanoseconds.
        func life(at clock: ClusterClock) -> Int64 { Int64(until) * 1_000_000_000 + 999_999_999 - clock.steady }

        fileprivate func isOver(at second: UInt32, floor: UInt32) -> Bool { until < second || since < floor }
    }

    /// What an undo or a withdrawal needs beside a call's entry.
    struct Claim: Sendable, BitwiseCopyable {
        var receipt: Receipt
        /// How many invocations were told that it has passed, and have not undone it; `.max` if it stays for good.
        var callers: UInt16 = 1
        /// The invocation that has counted the call; 0 if the call cannot be undone.
        let attempt: UInt32
        /// The ``CallID/serial`` of the attempt that has counted it; 0 if the call cannot be withdrawn.
        var serial: UInt32
    }

    private(set) var entries: ShardedTable<Entry> = ShardedTable()
    /// The calls that can be taken back are apart, so that the others take no more memory.
    private var claimed: ShardedTable<(entry: Entry, claim: Claim)> = ShardedTable()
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

    /// Its part of the budget. A call that can be taken back counts one and a half times.
    var count: Int { entries.count + claimed.count * 3 / 2 }

    /// How many of them are grants.
    var grantCount: Int { countsByMinute[.max / 60] ?? 0 }

    func entry(_ id: BucketID, at clock: ClusterClock) -> Entry? {
        if claimed.count > 0, let entry = claimed[id]?.entry, isKept(entry, at: clock) { return entry }
        return entries[id].flatMap { isKept($0, at: clock) ? $0 : nil }
    }

    /// Whether it remembers anything of an automatic id, whose identities all have this high word.
    func hasAny(withHigh high: UInt64, at clock: ClusterClock) -> Bool {
        claimed.first(withHigh: high) { isKept($0.entry, at: clock) } != nil
            || entries.first(withHigh: high) { isKept($0, at: clock) } != nil
    }

    mutating func removeAll(withHigh high: UInt64) {
        while let id = claimed.first(withHigh: high) ?? entries.first(withHigh: high) { set(id, to: nil) }
    }

    /// Makes a later look-up of a call faster, and of the marks next to it.
    func prefetch(_ id: BucketID, _ step: LookUpStep) {
        claimed.prefetch(id, step)
        entries.prefetch(id, step)
    }

    /// A call's claim, and its age in whole seconds.
    func claim(_ id: BucketID, at clock: ClusterClock) -> (claim: Claim, age: Int64)? {
        guard let (entry, claim) = claimed[id], isKept(entry, at: clock) else { return nil }
        return (claim, Int64(Self.second(clock)) - Int64(entry.since))
    }

    private func isKept(_ entry: Entry, at clock: ClusterClock) -> Bool {
        !entry.isOver(at: Self.second(clock), floor: floor)
    }

    mutating func add(
        _ id: BucketID, fingerprint: UInt64, result: UInt64, claim: Claim? = nil, life: Int64, isGrant: Bool = false,
        at clock: ClusterClock
    ) {
        let since: UInt32 = isGrant ? .max : Self.second(clock)
        set(
            id,
            to: Entry(fingerprint: fingerprint, result: result, since: since, until: Self.second(clock, plus: life)),
            claim: claim)
    }

    /// Stores or removes a call, in both tables.
    mutating func set(_ id: BucketID, to entry: Entry?, claim: Claim? = nil) {
        if claim == nil || entries.count > 0, let old = entries.set(id, to: claim == nil ? entry : nil) {
            countsByMinute.add(-1, to: old.since / 60)
        }
        if claim != nil || claimed.count > 0, let old = claimed.set(id, to: claim.map { (entry!, $0) }) {
            countsByMinute.add(-1, to: old.entry.since / 60)
        }
        if let entry { countsByMinute[entry.since / 60, default: 0] += 1 }
    }

    /// Changes a call, if it is remembered.
    mutating func update(_ id: BucketID, at clock: ClusterClock, _ change: (inout Entry, inout Claim?) -> Void) {
        guard var entry = entry(id, at: clock) else { return }
        var claim: Claim? = claim(id, at: clock)?.claim
        change(&entry, &claim)
        set(id, to: entry, claim: claim)
    }

    /// Follows a step of the clock.
    mutating func moveTimes(_ moved: (Int64) -> Int64) {
        claimed.replaceAll { _, old in
            var call: (entry: Entry, claim: Claim) = old
            call.claim.receipt.time = moved(call.claim.receipt.time)
            return call
        }
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        let (second, floor) = (Self.second(clock), floor)
        entries.sweep(steps, where: { $0.isOver(at: second, floor: floor) }) {
            countsByMinute.add(-1, to: $0.since / 60)
        }
        claimed.sweep(steps, where: { $0.entry.isOver(at: second, floor: floor) }) {
            countsByMinute.add(-1, to: $0.entry.since / 60)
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

    /// Whether making room would cost no id its first hour.
    func hasOldEntries(at clock: ClusterClock) -> Bool {
        higherFloor(at: clock).map { Int64(Self.second(clock)) - Int64($0) >= 3_600 } ?? false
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
        writer.write(entries, where: { isKept($0, at: clock) }) { $0.write($1) }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        (floor, shortAt) = (try reader.read(), try reader.read())
        for _ in 0..<(try reader.readCount(bytesEach: 40, for: &entries)) {
            try set(reader.readBucketID(), to: reader.readEntry())
        }
    }

    func encodeClaims(into writer: inout ByteWriter, at now: Moment) {
        writer.write(claimed, where: { isKept($0.entry, at: now.clock) }) { writer, call in
            writer.write(call.entry)
            writer.write(call.claim.receipt.time)
            writer.write(varying: call.claim.receipt.tokens)
            writer.write(varying: call.claim.receipt.credits)
            if call.claim.receipt.credits > 0 { writer.write(call.claim.receipt.payer) }
            if !now.semantics.lacksRows { writer.write(call.claim.receipt.plan) }
            writer.write(varying: Int64(call.claim.callers - 1))
            writer.write(call.claim.attempt)
            if !now.semantics.lacksAudit { writer.write(call.claim.serial) }
        }
    }

    mutating func readClaims(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 55, for: &claimed)) {
            let (id, entry): (BucketID, Entry) = try (reader.readBucketID(), reader.readEntry())
            var receipt = try Receipt(
                time: reader.readTime(), tokens: reader.readVarying(), credits: reader.readVarying())
            if receipt.credits > 0 { receipt.payer = try reader.read() }
            if !semantics.lacksRows { receipt.plan = try reader.read() }
            let callers: UInt16 = try UInt16(reader.readVarying(upTo: Int64(UInt16.max - 1))) + 1
            let attempt: UInt32 = try reader.read()
            let serial: UInt32 = try semantics.lacksAudit ? 0 : reader.read()
            set(id, to: entry, claim: Claim(receipt: receipt, callers: callers, attempt: attempt, serial: serial))
        }
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ entry: RememberedCalls.Entry) {
        write(entry.fingerprint)
        write(entry.result)
        write(entry.since)
        write(entry.until)
    }
}

extension ByteReader {
    fileprivate mutating func readEntry() throws(DecodingFailure) -> RememberedCalls.Entry {
        try RememberedCalls.Entry(fingerprint: read(), result: read(), since: read(), until: read())
    }
}
