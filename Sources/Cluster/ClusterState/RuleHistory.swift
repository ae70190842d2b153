import MillraceLimiterCore

/// The recent rule changes. The history shows who changed what, and can roll the rules back to an earlier version.
///
/// Each entry has the rule as it was before the change. What came after it is in the next entry, or still in force.
struct RuleHistory: Hashable, Sendable {
    struct Entry: Hashable, Sendable {
        var version: UInt64
        var name: String
        var origin: ChangeOrigin
        var before: Rule?

        /// Its approximate size in memory.
        var bytes: Int {
            256 + (before.map { $0.overrides.reduce($0.accountBytes) { $0 + 64 + $1.key.utf8.count } } ?? 0)
        }
    }

    /// The maximum number of changes. It is enough for a log entry that changes every rule.
    static let maximumChanges = RuleDirectory.maximumRules
    /// The maximum memory for all changes, in bytes.
    static let maximumBytes = 4 << 20

    /// Oldest first.
    private(set) var entries: [Entry]
    /// The version of the newest change that is forgotten; 0 if none is. The rules can be rolled back to this version
    /// and to later ones.
    private(set) var forgotten: UInt64
    private var bytes: Int

    init(_ entries: [Entry] = [], forgotten: UInt64 = 0) {
        self.entries = entries
        self.forgotten = forgotten
        bytes = entries.reduce(0) { $0 + $1.bytes }
    }

    /// Adds the differences between two lists of rules. Returns the names in the changes that it forgets for them.
    mutating func add(
        _ differences: [RuleDifference], from old: [VersionedRule], to new: [VersionedRule], version: UInt64,
        by origin: ChangeOrigin
    ) -> [String] {
        for difference in differences {
            let (before, after) = (difference.old.map { old[$0].rule }, difference.new.map { new[$0].rule })
            guard before != after, let name = (before ?? after)?.name else { continue }
            entries.append(Entry(version: version, name: name, origin: origin, before: before))
            bytes += entries.last!.bytes
        }
        return forgetOldest()
    }

    /// Removes the overrides of erased keys, which are given by their rules.
    mutating func forgetOverrides(of keys: [String: Set<[UInt8]>]) {
        for i in entries.indices where entries[i].before?.overrides.isEmpty == false {
            guard let erased = keys[entries[i].name] else { continue }
            bytes -= entries[i].bytes
            entries[i].before = entries[i].before?.withoutOverrides(of: erased)
            bytes += entries[i].bytes
        }
    }

    private mutating func forgetOldest() -> [String] {
        var count = 0
        while entries.count - count > RuleHistory.maximumChanges || bytes > RuleHistory.maximumBytes {
            bytes -= entries[count].bytes
            forgotten = entries[count].version
            count += 1
        }
        defer { entries.removeFirst(count) }
        return entries.prefix(count).map(\.name)
    }

    /// The changes that roll the rules with this prefix back to `version`. Nil if that version is no longer in the
    /// history.
    func changes(of rules: [VersionedRule], backTo version: UInt64, prefix: String) -> [RuleChange]? {
        guard version >= forgotten else { return nil }
        var then: [String: Rule?] = [:]
        for entry in entries.reversed() where entry.version > version && entry.name.utf8.starts(with: prefix.utf8) {
            then[entry.name] = .some(entry.before)
        }
        let now = RuleHistory.byName(rules)
        return then.keys.sorted().compactMap { name -> RuleChange? in
            let (old, new) = (then[name] ?? nil, now[name])
            if old == new { return nil }
            return old.map { .put($0) } ?? .delete(name)
        }
    }

    /// All changes, newest first. `rules` are the ones in force.
    func changes(rules: [VersionedRule]) -> [PastRuleChange] {
        var after = RuleHistory.byName(rules)
        return entries.reversed().map { entry in
            defer { after[entry.name] = entry.before }
            return PastRuleChange(
                version: entry.version, name: entry.name, origin: entry.origin, before: entry.before,
                after: after[entry.name])
        }
    }

    /// A snapshot from another node could have two rules with the same name.
    private static func byName(_ rules: [VersionedRule]) -> [String: Rule] {
        Dictionary(rules.map { ($0.rule.name, $0.rule) }) { first, _ in first }
    }
}
