import Basics
import LimiterCore

/// The busiest keys of a holder, with their demand.
///
/// This is a cache of fixed size, in which busy keys replace idle ones. A key that is not in it gets no allowance, so
/// its owner decides each request, and operators do not see it. Each key has two places: with one, two of a hundred
/// busy keys would often share it.
struct HotKeys {
    struct Entry {
        // Placing a new key reads only the first seven fields, so keep them together.
        var key: [UInt8]
        /// The demand relative to the refill rate: at 1, tokens are requested as fast as they refill.
        var demand: Double = 0
        /// The virtual time asked for since ``updatedAt``.
        var asked: Amount
        var updatedAt: ClockTime
        /// Decisions in the current second, and rates in the last one.
        var windowStart: ClockTime
        var refused = Amount.zero
        var refusedPerSecond: Double = 0
        var admitted = Amount.zero
        var admittedPerSecond: Double = 0
        var bucket: RequestedBucket
        /// The bucket's time to refill according to the last verdict, and when that verdict arrived.
        var refill: (time: Int64, since: ClockTime)
        /// The total weight of the node's hungry clients, and when it was reported.
        var clientWeight: UInt32 = 0
        var weighedAt: ClockTime
        /// When a request of this process's own callers was last refused.
        var refusedAt: ClockTime

        /// The tokens that are left if nobody has taken any since the last verdict.
        func tokens(now: ClockTime) -> Int64 {
            let missing = refill.time - max(0, now - refill.since)
            return missing > 0
                ? bucket.terms.tokens(in: bucket.terms.tolerance - missing) : bucket.with(.critical).burst
        }

        mutating func refresh(now: ClockTime) {
            let elapsed = Double(now - updatedAt)
            if elapsed >= 1_000_000 {
                let weight = elapsed / (elapsed + HotKeys.memory)
                demand += weight * (Double(asked.value) / elapsed - demand)
                asked = .zero
                updatedAt = now
            }
            let window = now - windowStart
            if window >= 1_000_000_000 {
                admittedPerSecond = Double(admitted.value) * 1e9 / Double(window)
                refusedPerSecond = Double(refused.value) * 1e9 / Double(window)
                admitted = .zero
                refused = .zero
                windowStart = now
            }
        }
    }

    /// The number of keys that a node remembers.
    static let capacity = 8_192
    /// The number of keys that a client remembers. There may be many clients.
    static let clientCapacity = 2_048
    /// The time constant of ``Entry/demand``, in nanoseconds.
    private static let memory: Double = 50_000_000
    /// A key that nobody has asked for in this time can be replaced by any other.
    private static let idle: Int64 = 200_000_000
    /// How long a refused key keeps its place if nothing updates its figures.
    private static let refusalLasts: Int64 = 3_000_000_000
    /// How long a caller counts as hungry after a refusal.
    private static let hungerLasts: Int64 = Report.presenceLasts

    private var entries: [Entry?]
    /// The identity of each entry. With many quiet keys, most look-ups find another key and touch only this.
    private var ids: [BucketID?]

    /// `capacity` is a power of two, and at least 2.
    init(capacity: Int = HotKeys.capacity) {
        precondition(capacity > 1 && capacity & (capacity - 1) == 0, "\(capacity) is not a power of two")
        entries = Array(repeating: nil, count: capacity)
        ids = Array(repeating: nil, count: capacity)
    }

    private func cell(_ id: BucketID) -> Int {
        Int(truncatingIfNeeded: id.high ^ (id.low >> 6)) & (entries.count - 1)
    }

    private func find(_ id: BucketID) -> Int? {
        let first = cell(id)
        return ids[first] == id ? first : ids[first ^ 1] == id ? first ^ 1 : nil
    }

    /// Makes a later ``ask(_:key:asked:now:)`` faster.
    func prefetch(_ id: BucketID) {
        let first = cell(id) & ~1
        ids.withUnsafeBufferPointer { UnsafeRawPointer($0.baseAddress! + first).prefetch() }
        entries.withUnsafeBufferPointer { entries in
            // The first seven fields take 56 bytes, which may lie in two cache lines.
            for cell in first...first + 1 {
                let entry = UnsafeRawPointer(entries.baseAddress! + cell)
                entry.prefetch()
                (entry + 55).prefetch()
            }
        }
    }

    /// The place for a new key: a free one, or else that of the key that has been idle longer; nil if both are busy.
    private func room(for id: BucketID, now: ClockTime) -> Int? {
        let first = cell(id)
        // Operators want to see refused keys, even amid many others. At most one of the two places is kept for them.
        let keepsFirst = isRefused(first, now: now)
        if keepsFirst != isRefused(first ^ 1, now: now) {
            let cell = keepsFirst ? first ^ 1 : first
            return idleSince(cell, now: now) == nil ? nil : cell
        }
        guard let one = idleSince(first, now: now) else {
            return idleSince(first ^ 1, now: now) == nil ? nil : first ^ 1
        }
        guard let other = idleSince(first ^ 1, now: now), other < one else { return first }
        return first ^ 1
    }

    /// Whether the key in this place was refused in the last few seconds.
    private func isRefused(_ cell: Int, now: ClockTime) -> Bool {
        // With many quiet keys, this runs for most requests. So it reads only a few fields, and copies no entry.
        guard ids[cell] != nil, now - entries[cell]!.windowStart < HotKeys.refusalLasts else { return false }
        return entries[cell]!.refused > .zero || entries[cell]!.refusedPerSecond > 0
    }

    /// Nil if a busy key has the place.
    private func idleSince(_ cell: Int, now: ClockTime) -> ClockTime? {
        guard ids[cell] != nil else { return ClockTime(ns: .min) }
        let updatedAt = entries[cell]!.updatedAt
        let isBusy = now - updatedAt < HotKeys.idle && (entries[cell]!.demand > 0.001 || entries[cell]!.asked > .zero)
        return isBusy ? nil : updatedAt
    }

    subscript(id: BucketID) -> Entry? { find(id).flatMap { entries[$0] } }

    /// The bucket of a key, without a copy of its whole entry.
    func bucket(_ id: BucketID) -> RequestedBucket? { find(id).map { entries[$0]!.bucket } }

    /// Notes that `asked` nanoseconds of virtual time were asked for. Adds the key if there is room.
    mutating func ask(_ bucket: RequestedBucket, key: [UInt8], asked: Int64, now: ClockTime) {
        if let cell = find(bucket.id) {
            entries[cell]!.asked += asked
            return
        }
        guard let cell = room(for: bucket.id, now: now) else { return }
        let longAgo = now + -2 * HotKeys.hungerLasts
        ids[cell] = bucket.id
        entries[cell] = Entry(
            key: key, asked: Amount(asked), updatedAt: now, windowStart: now, bucket: bucket.with(.normal),
            refill: (0, now), weighedAt: longAgo, refusedAt: longAgo)
    }

    /// Takes the settings of changed rules. Reports about a key whose requests the table decides have no other source.
    mutating func follow(_ directory: RuleDirectory) {
        for cell in ids.indices where ids[cell] != nil {
            let entry = entries[cell]!
            if let bucket = directory.current(entry.bucket, key: entry.key) { entries[cell]!.bucket = bucket }
        }
    }

    /// Whether a request for the key has ever counted as demand. Spending from the table keeps demand up, but must not
    /// start it: charges and reservations also spend there, from what a reservation has just put back.
    func hasDemand(for id: BucketID) -> Bool {
        find(id).map { entries[$0]!.demand > 0 || entries[$0]!.asked > .zero } ?? false
    }

    /// Records that a request of this process's own callers was refused.
    mutating func noteRefusal(of id: BucketID, now: ClockTime) {
        guard let cell = find(id) else { return }
        entries[cell]!.refusedAt = now
    }

    /// Records the total weight of the hungry clients.
    mutating func weigh(_ id: BucketID, clients weight: UInt32, now: ClockTime) {
        guard let cell = find(id) else { return }
        entries[cell]!.clientWeight = weight
        entries[cell]!.weighedAt = now
    }

    /// The total weight of hungry callers, at least 1. Each client adds its weight, and all local callers together add
    /// 1.
    func weight(of id: BucketID, now: ClockTime) -> UInt32 {
        guard let cell = find(id) else { return 1 }
        let clients = now - entries[cell]!.weighedAt < HotKeys.hungerLasts ? Int64(entries[cell]!.clientWeight) : 0
        return UInt32(clamping: max(1, clients + (now - entries[cell]!.refusedAt < HotKeys.hungerLasts ? 1 : 0)))
    }

    /// The tokens that were admitted in this second or in the last one, whichever are more.
    func spending(of id: BucketID) -> Double {
        find(id).map { max(Double(entries[$0]!.admitted.value), entries[$0]!.admittedPerSecond) } ?? 0
    }

    /// Counts decisions.
    mutating func count(
        _ id: BucketID, admitted: Int64, refused: Int64, asked: Int64 = 0,
        refill: (time: Int64, since: ClockTime)? = nil
    ) {
        guard let cell = find(id) else { return }
        entries[cell]!.admitted += admitted
        entries[cell]!.refused += refused
        entries[cell]!.asked += asked
        if let refill { entries[cell]!.refill = refill }
    }

    /// Brings a key's demand up to date and returns it.
    mutating func demand(for id: BucketID, now: ClockTime) -> Double? {
        guard let cell = find(id) else { return nil }
        entries[cell]!.refresh(now: now)
        return entries[cell]!.demand
    }

    /// Brings a key's demand up to date and returns the entry.
    mutating func refresh(_ id: BucketID, now: ClockTime) -> Entry? {
        demand(for: id, now: now) == nil ? nil : self[id]
    }

    /// Calls `body` for each key.
    func forEachEntry(_ body: (Entry) -> Void) {
        for case let entry? in entries { body(entry) }
    }

    /// The keys with the most decisions recently.
    mutating func top(_ count: Int, now: ClockTime, where matches: (Entry) -> Bool) -> [Entry] {
        var found: [Entry] = []
        for i in entries.indices {
            guard let id = ids[i], let entry = refresh(id, now: now), matches(entry) else { continue }
            found.append(entry)
        }
        found.sort {
            let (a, b) = ($0.admittedPerSecond + $0.refusedPerSecond, $1.admittedPerSecond + $1.refusedPerSecond)
            return a != b ? a > b : $0.bucket.id < $1.bucket.id
        }
        return Array(found.prefix(count))
    }
}
