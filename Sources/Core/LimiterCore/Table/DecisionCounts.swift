/// What was decided about the requests for one rule.
public struct RuleDecisions: Equatable, Sendable, BitwiseCopyable {
    public var allowed: UInt64 = 0
    public var limited: UInt64 = 0
    /// Over the limit, and allowed because the rule is a shadow rule.
    public var shadowed: UInt64 = 0
    public var unavailable: UInt64 = 0
    /// Tokens that embedded clients have spent from their allowances.
    public var clientTokens: UInt64 = 0

    public init(
        allowed: UInt64 = 0, limited: UInt64 = 0, shadowed: UInt64 = 0, unavailable: UInt64 = 0,
        clientTokens: UInt64 = 0
    ) {
        self.allowed = allowed
        self.limited = limited
        self.shadowed = shadowed
        self.unavailable = unavailable
        self.clientTokens = clientTokens
    }

    /// Wraps instead of trapping, because numbers come from messages.
    public static func &+ (a: RuleDecisions, b: RuleDecisions) -> RuleDecisions {
        RuleDecisions(
            allowed: a.allowed &+ b.allowed, limited: a.limited &+ b.limited, shadowed: a.shadowed &+ b.shadowed,
            unavailable: a.unavailable &+ b.unavailable, clientTokens: a.clientTokens &+ b.clientTokens)
    }

    /// The number of requests.
    public var requests: UInt64 { allowed &+ limited &+ shadowed &+ unavailable }
}

/// Counts decisions by rule, for one shard or one thread.
///
/// Counting costs one addition on memory that the deciding thread has locked already. The counters follow a rule when
/// its index changes, and are deleted with it.
public struct DecisionCounts: ~Copyable {
    private struct Row: BitwiseCopyable {
        var hash: UInt64 = 0
        var decisions = RuleDecisions()
    }

    /// Identifies a rule's counters, even after the rules have changed.
    package struct RuleReference: Sendable {
        let index: Int32
        let hash: UInt64
    }

    /// Where the counters go when the rules have changed.
    public struct Renumbering: Sendable {
        /// The hash of each rule's name.
        fileprivate var hashes: [UInt64]
        /// The new index of each old rule; nil if the rule is gone.
        fileprivate var places: [Int?]
        fileprivate var rowsByHash: [UInt64: Int]
        /// Whether no rule was added or deleted.
        fileprivate let keepsPlaces: Bool

        /// Maps the rules of `old` to those of `new`.
        public init(from old: RuleDirectory?, to new: RuleDirectory) {
            hashes = new.ruleHashes
            keepsPlaces = old?.ruleHashes == hashes
            let rows = Dictionary(zip([0] + hashes, 0...)) { first, _ in first }
            places = (old?.ruleHashes ?? []).map { rows[$0].map { $0 - 1 } }
            rowsByHash = rows
        }
    }

    /// Raw memory, because an array would check for uniqueness on every decision. The first row is for caller-supplied
    /// limits, and the rules follow. The row at ``last`` is for deleted rules, and for all requests until the rules are
    /// known.
    private var rows: UnsafeMutablePointer<Row>
    private var last = 0
    /// Finds the row of a rule whose index has changed. All shards share its storage.
    private var rowsByHash: [UInt64: Int] = [:]

    public init() {
        rows = .allocate(capacity: 1)
        rows.initialize(to: Row())
    }

    deinit { rows.deallocate() }

    /// The rules have changed.
    public mutating func follow(_ change: Renumbering) {
        let newLast = change.hashes.count + 1
        guard !change.keepsPlaces || last != newLast else { return }
        let new = UnsafeMutablePointer<Row>.allocate(capacity: newLast + 1)
        new.initialize(repeating: Row(), count: newLast + 1)
        for (i, hash) in change.hashes.enumerated() { new[i + 1].hash = hash }
        new[newLast].decisions = rows[last].decisions
        if last > 0 { new[0].decisions = rows[0].decisions }
        for (i, place) in change.places.enumerated() where i + 1 < last {
            if let place { new[place + 1].decisions = rows[i + 1].decisions }
        }
        rows.deallocate()
        (rows, last) = (new, newLast)
        rowsByHash = change.rowsByHash
    }

    /// The row of a rule. A request may have been decided by a directory that was replaced a moment ago.
    @inline(__always)
    private func row(_ index: Int32, _ hash: UInt64) -> Int {
        let row = Int(index) &+ 1
        return UInt(bitPattern: row) < UInt(bitPattern: last) && rows[row].hash == hash ? row : movedRow(hash)
    }

    @inline(never)
    private func movedRow(_ hash: UInt64) -> Int { rowsByHash[hash] ?? last }

    /// Counts an allowed request for the rule with this place and hash.
    @inline(__always)
    mutating func noteAllowed(_ index: Int32, _ hash: UInt64) {
        rows[row(index, hash)].decisions.allowed &+= 1
    }

    /// Counts a request over the limit.
    @inline(__always)
    mutating func noteLimited(_ index: Int32, _ hash: UInt64, isShadowed: Bool) {
        let row = row(index, hash)
        if isShadowed { rows[row].decisions.shadowed &+= 1 } else { rows[row].decisions.limited &+= 1 }
    }

    /// Counts what was decided about requests for `bucket`.
    public mutating func add(_ decisions: RuleDecisions, for bucket: borrowing RequestedBucket) {
        add(decisions, for: RuleReference(index: bucket.ruleIndex, hash: bucket.ruleHash))
    }

    package mutating func add(_ decisions: RuleDecisions, for rule: RuleReference) {
        let row = row(rule.index, rule.hash)
        rows[row].decisions = rows[row].decisions &+ decisions
    }

    /// Counts decisions of the rule at `place` in the newest directory; -1 is for limits that callers supply.
    mutating func add(_ decisions: RuleDecisions, at place: Int) {
        precondition((0..<last).contains(place + 1), "no rule at place \(place)")
        rows[place + 1].decisions = rows[place + 1].decisions &+ decisions
    }

    mutating func reset() {
        for i in 0...last { rows[i].decisions = RuleDecisions() }
    }

    /// Adds the counts of another shard, which has followed the same changes.
    public mutating func add(_ other: borrowing DecisionCounts) {
        precondition(last == other.last, "counts of \(last) and \(other.last) rules")
        for i in 0...last { rows[i].decisions = rows[i].decisions &+ other.rows[i].decisions }
    }

    /// The decisions of each rule in `directory`, which must be the last one followed. Omits rules without requests.
    public func byRule(of directory: RuleDirectory) -> [(rule: String, decisions: RuleDecisions)] {
        (0...last).compactMap { i in
            guard rows[i].decisions != RuleDecisions() else { return nil }
            let name =
                i == last
                ? RuleDirectory.earlierVersionName
                : i == 0 ? RuleDirectory.adHocName : directory.rules[i - 1].rule.name
            return (name, rows[i].decisions)
        }
    }
}

/// Only one thread owns the value at a time, and its memory is never shared.
extension DecisionCounts: @unchecked Sendable {}
