import MillraceLimiterCore

/// The rules that were deleted. One that is added again continues with its old buckets, or inherits their usage.
/// Without this memory, deleting a rule and adding it again would refill them (design, section 7).
struct DeletedRules: Hashable, Sendable {
    struct Entry: Hashable, Sendable {
        var rule: VersionedRule
        /// The axis time by which all of the rule's buckets have refilled.
        var refilled: AxisTime
    }

    /// The maximum number of deleted rules: as many as there can be rules, so all of them can be deleted at once.
    static let maximumCount = RuleDirectory.maximumRules

    /// In the order of their deletion.
    private(set) var entries: [Entry] = []

    init(_ entries: [Entry] = []) { self.entries = entries }

    /// Remembers a rule. `axis` is the latest time up to which any owner may have handed out slack.
    mutating func add(_ rule: VersionedRule, axis: AxisTime, lastLegacy: UInt64) {
        // Without records of its own, it is only kept so that its allowances stay valid if it comes back.
        let refilled = rule.version <= lastLegacy ? rule.refilled(after: axis) : rule.previous.map(\.refilled).max()
        entries.append(Entry(rule: rule, refilled: refilled ?? .never))
    }

    /// Records when the earlier versions of the rules will have refilled.
    mutating func noteRefilling(after axis: AxisTime) {
        for i in entries.indices { entries[i].rule.noteRefilling(after: axis) }
    }

    /// Removes the overrides of erased keys, which are given by their rules.
    mutating func forgetOverrides(of keys: [String: Set<[UInt8]>]) {
        for i in entries.indices {
            if let erased = keys[entries[i].rule.rule.name] {
                entries[i].rule = entries[i].rule.withoutOverrides(of: erased)
            }
        }
    }

    func has(_ name: String) -> Bool { entries.indices.contains { entries[$0].rule.rule.name == name } }

    /// Takes out the rule with this name, because it is added again.
    mutating func take(_ name: String) -> VersionedRule? {
        guard let at = entries.firstIndex(where: { $0.rule.rule.name == name }) else { return nil }
        return entries.remove(at: at).rule
    }

    /// Forgets the rules whose buckets have refilled, if there are more than the maximum. Returns false if too many
    /// remain.
    mutating func makeRoom(axis: AxisTime) -> Bool {
        guard entries.count > DeletedRules.maximumCount else { return true }
        entries.removeAll { $0.refilled <= axis }
        return entries.count <= DeletedRules.maximumCount
    }
}
