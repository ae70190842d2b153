import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillraceTables

/// A value whose times move when an operator sets the clock.
protocol SteppedValue: Sendable {
    /// As in ``Counter/keptUntil``. A step changes it by ``Swift/UInt32/kept(after:)``.
    var keptUntil: UInt32 { get }

    func moved(by step: Int64, from clock: ClusterClock) -> Self?
}

/// A table whose values follow a step of the clock only when they are read. To move two million of them at once would
/// take so long that it cost an election.
///
/// Nobody can tell: a snapshot has the moved values, and what had expired at a step stays gone.
struct SteppedTable<Value: SteppedValue>: SortedTable {
    private struct Entry {
        let value: Value
        /// How many of the ``SteppedTable/steps`` the value has followed.
        let era: UInt8
    }

    private typealias Step = (by: Int64, from: ClusterClock)

    private var entries: ShardedTable<Entry> = ShardedTable()
    private var steps: [Step] = []

    /// The memory of a value with its identity.
    static var bytesPerEntry: Int { MemoryLayout<(BucketID, Entry)>.stride }

    var count: Int { entries.count }

    subscript(id: BucketID) -> Value? { entries[id].flatMap(current) }

    /// Whether it has a value, which may have expired.
    func contains(_ id: BucketID) -> Bool { entries.contains(id) }

    func prefetch(_ id: BucketID, _ step: LookUpStep) { entries.prefetch(id, step) }

    func forEach(_ body: (BucketID, Value) -> Void) {
        entries.forEach { id, entry in if let value = current(entry) { body(id, value) } }
    }

    /// Reads the number of values in a snapshot, and makes room for them.
    mutating func readCount(bytesEach: Int, from reader: inout ByteReader) throws(DecodingFailure) -> Int {
        try reader.readCount(bytesEach: bytesEach, for: &entries)
    }

    /// Stores or removes a value, and returns the one that was there, as it was stored.
    @discardableResult
    mutating func set(_ id: BucketID, to value: Value?) -> Value? {
        entries.set(id, to: value.map { Entry(value: $0, era: UInt8(steps.count)) })?.value
    }

    /// Removes some of the values that have expired, and passes each to `removed` as it was stored.
    mutating func sweep(_ count: Int, at clock: ClusterClock, removed: (Value) -> Void = { _ in }) {
        func isOver(_ entry: Entry, after steps: [Step]) -> Bool {
            var keptUntil: UInt32 = entry.value.keptUntil
            for i in Int(entry.era)..<steps.count {
                if steps[i].from.isPast(keptUntil) { return true }
                keptUntil = keptUntil.kept(after: steps[i].by)
            }
            return clock.isPast(keptUntil)
        }
        entries.sweep(count, where: { [steps] in isOver($0, after: steps) }) { removed($0.value) }
    }

    /// Follows a step of the clock. If an era can count no more steps, all values catch up first, and `replaced` gets
    /// each as it was stored and as it is now.
    mutating func move(by step: Int64, from clock: ClusterClock, replaced: (Value, Value?) -> Void = { _, _ in }) {
        if steps.count == UInt8.max {
            var all: ShardedTable<Entry> = entries
            all.replaceAll { _, old in
                let new: Value? = current(old)
                replaced(old.value, new)
                return new.map { Entry(value: $0, era: 0) }
            }
            (entries, steps) = (all, [])
        }
        steps.append((step, clock))
    }

    @inline(__always)
    private func current(_ entry: Entry) -> Value? {
        guard entry.era < steps.count else { return entry.value }
        return steps[Int(entry.era)...].reduce(entry.value) { (value: Value?, step) in
            value.flatMap { step.from.isPast($0.keptUntil) ? nil : $0.moved(by: step.by, from: step.from) }
        }
    }
}

extension Bill: SteppedValue {}
extension KeptWindows: SteppedValue {}
extension SplitWindows: SteppedValue {}
