/// A time zone with its offsets from UTC.
///
/// The offsets travel in the rule, because all nodes must find the same boundaries even if their own tables of time
/// zones differ. After the last change, its offset holds for ever.
public struct TimeZoneRules: Hashable, Sendable {
    /// A change of the offset, such as the beginning of daylight saving time.
    public struct Change: Hashable, Sendable {
        /// In seconds since 1970.
        public var time: Int64
        /// The offset from then on, in seconds east of UTC.
        public var offset: Int32

        public init(time: Int64, offset: Int32) { (self.time, self.offset) = (time, offset) }
    }

    /// Each request copies its periods, and one word is cheap to copy.
    private enum Storage: Hashable {
        case utc
        indirect case other(name: String, offset: Int32, changes: [Change])
    }

    private let storage: Storage

    /// Such as `Europe/Berlin`.
    public var name: String { if case .other(let name, _, _) = storage { name } else { "UTC" } }
    /// The offset before the first change, in seconds east of UTC.
    public var offset: Int32 { if case .other(_, let offset, _) = storage { offset } else { 0 } }
    /// In ascending order.
    public var changes: [Change] { if case .other(_, _, let changes) = storage { changes } else { [] } }

    /// Coordinated Universal Time.
    public static let utc = try! TimeZoneRules(name: "UTC", offset: 0, changes: [])
    /// The longest name, in bytes.
    public static let maximumNameLength: Int = 64
    /// The maximum number of changes.
    public static let maximumChanges: Int = 512

    /// Throws if the changes are not in order, or if no place on earth has such an offset.
    public init(name: String, offset: Int32, changes: [Change]) throws(RuleError) {
        let offsets: ClosedRange<Int32> = -18 * 3_600...18 * 3_600
        guard (1...TimeZoneRules.maximumNameLength).contains(name.utf8.count),
            name.utf8.allSatisfy({ (0x21...0x7E).contains($0) }), changes.count <= TimeZoneRules.maximumChanges,
            offsets.contains(offset),
            changes.allSatisfy({ offsets.contains($0.offset) && (0...Int64(UInt32.max)).contains($0.time) }),
            zip(changes, changes.dropFirst()).allSatisfy({ $0.time < $1.time })
        else { throw RuleError("'\(name.prefix(80))' is not a valid time zone: write one such as Europe/Berlin") }
        let isUTC: Bool = name == "UTC" && offset == 0 && changes.isEmpty
        storage = isUTC ? .utc : .other(name: name, offset: offset, changes: changes)
    }

    /// The offset in force at a time, in seconds.
    func offset(at time: Int64) -> Int64 { if case .utc = storage { 0 } else { offset(after: changesUp(to: time)) } }

    /// When the date begins here that begins in UTC at `date`. Both are in nanoseconds since 1970.
    package func beginning(ofDate date: Int64) -> Int64 {
        let (second, local): (Int64, Int64) = (1_000_000_000, date / 1_000_000_000)
        return firstTime(from: local - 86_400, showing: local) * second
    }

    /// The first time from `time` on at which local clocks show `local` or later. They may skip `local` itself.
    func firstTime(from time: Int64, showing local: Int64) -> Int64 {
        guard case .other(_, _, let changes) = storage else { return max(time, local) }
        var (passed, earliest) = (changesUp(to: time), time)
        while passed < changes.count, local - offset(after: passed) >= changes[passed].time {
            earliest = changes[passed].time
            passed += 1
        }
        return max(earliest, local - offset(after: passed))
    }

    private func offset(after passed: Int) -> Int64 { Int64(passed == 0 ? offset : changes[passed - 1].offset) }

    private func changesUp(to time: Int64) -> Int {
        let changes: [Change] = changes
        var (low, high) = (0, changes.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if changes[middle].time <= time { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension TimeZoneRules {
    /// It cannot fail, since the name is that of a valid zone.
    package var withoutOffsets: TimeZoneRules { try! TimeZoneRules(name: name, offset: 0, changes: []) }
}
