/// A rule with the version that the log gave it, and its earlier versions.
public struct VersionedRule: Hashable, Sendable {
    public var rule: Rule
    /// The index of the log entry that set it.
    public var version: UInt64
    /// Earlier versions, newest first: those whose records may not have refilled, and the most recent ones. A node
    /// needs the latter to name the requests that a change has overtaken.
    public var previous: [Earlier]
    /// Whether the log counts its rates. It is set only in the rules that a directory is made from.
    public var isInLog: Bool = false

    public struct Earlier: Hashable, Sendable {
        public var version: UInt64
        public var limit: Limit
        public var overrides: [Rule.Override]
        /// The axis time by which all records of this version have refilled; ``unknown`` if it was not recorded, and
        /// ``AxisTime/never`` if the version had no records of its own.
        public var refilled: AxisTime

        /// Later than any axis can read.
        public static let unknown = AxisTime(ns: 1 << 62 - 1)

        public init(
            version: UInt64, limit: Limit, overrides: [Rule.Override], refilled: AxisTime = Earlier.unknown
        ) {
            self.version = version
            self.limit = limit
            self.overrides = overrides
            self.refilled = refilled
        }

        /// The limit for one key. Keys are compared by their bytes: two strings may be equal and yet be different keys.
        func limit(for key: [UInt8]) -> Limit { overrides.first { $0.key.utf8.elementsEqual(key) }?.limit ?? limit }
    }

    /// The maximum number of earlier versions up to log format 10. There, a rule at this limit cannot change until one
    /// of them has refilled.
    public static let maximumPrevious = 32
    /// The maximum number of earlier versions that embedded clients get, and that a log of the first format remembers.
    public static let maximumRecent = 3

    public init(rule: Rule, version: UInt64, previous: [Earlier] = []) {
        self.rule = rule
        self.version = version
        self.previous = previous
    }

    /// This version as a later one remembers it.
    package var current: Earlier { Earlier(version: version, limit: rule.limit, overrides: rule.overrides) }

    /// The newest few earlier versions.
    package var recent: ArraySlice<Earlier> { previous.prefix(VersionedRule.maximumRecent) }
}

extension [VersionedRule] {
    /// The index of a rule; nil if there is none of this name. The rules must be sorted by name.
    package func place(ofRule name: String) -> Int? {
        let place: Int = self.place(forRule: name)
        return place < count && self[place].rule.name == name ? place : nil
    }

    /// The index at which a rule of this name is, or would be inserted.
    package func place(forRule name: String) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].rule.name < name { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
