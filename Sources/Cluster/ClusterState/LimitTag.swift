public import LimiterCore

/// The limit under which a key's usage is written down. It says what a nanosecond of the key's virtual time is worth,
/// and whose part of the memory the key takes (design, section 2).
public struct LimitTag: Hashable, Sendable, BitwiseCopyable {
    /// ``KeyIdentity/rule`` with its highest bit set, or the tolerance if the caller supplied the limit.
    public var limit: UInt64
    public var emissionInterval: Int64
    public var unit: Int64

    /// The tag of records from before ``Format/keys``, whose limit is part of their identity.
    public static let none = LimitTag(limit: 0, emissionInterval: 1, unit: 1)

    public init(limit: UInt64, emissionInterval: Int64, unit: Int64) {
        self.limit = limit
        self.emissionInterval = emissionInterval
        self.unit = unit
    }

    /// The tag of a key of this rule. `rule` is 0 if the caller supplied the terms.
    public init(rule: UInt64, terms: BucketTerms) {
        self.init(
            limit: rule == 0 ? UInt64(terms.tolerance) : LimitTag.limit(ofRule: rule),
            emissionInterval: terms.emissionInterval,
            unit: terms.unit)
    }

    /// The ``limit`` of all keys of a rule.
    public static func limit(ofRule rule: UInt64) -> UInt64 { rule | 1 << 63 }

    /// Whether the caller supplied the limit.
    public var isOfCaller: Bool { limit != 0 && !isOfRule }

    var isOfRule: Bool { limit >> 63 == 1 }

    /// Whether virtual time is worth the same under both.
    public func hasSameRate(as other: LimitTag) -> Bool {
        emissionInterval == other.emissionInterval && unit == other.unit
    }

    /// The virtual time that the tokens in `time` take under another limit. It is rounded up, and at most 36 years.
    public func convert(_ time: Int64, to other: LimitTag) -> Int64 {
        guard time > 0 else { return 0 }
        let product = (UInt128(time) * UInt128(unit)).multipliedFullWidth(by: UInt128(other.emissionInterval))
        let divisor = UInt128(emissionInterval) * UInt128(other.unit)
        guard product.high < divisor else { return Limit.maximumTolerance }
        let (quotient, remainder) = divisor.dividingFullWidth(product)
        guard quotient < UInt128(Limit.maximumTolerance) else { return Limit.maximumTolerance }
        return Int64(quotient) + (remainder > 0 ? 1 : 0)
    }
}

/// The tags of a table's records, each with the number of its keys. A record has only the tag's index.
///
/// A tag is dropped with its last key, so there are never more tags than records.
package struct LimitTags: Sendable {
    private var entries: [(tag: LimitTag, keys: Int)] = []
    private var indexes: [LimitTag: UInt32] = [:]
    /// The keys of each rule. It has several tags while its rate changes, and if it has overrides.
    private var keysOfRules: [UInt64: Int] = [:]
    private var free: [UInt32] = []
    /// Most keys have the same tag as the one before, and need no look-up.
    private var last: UInt32 = 0

    package init() {}

    package subscript(index: UInt32) -> LimitTag { entries[Int(index)].tag }

    private func index(of tag: LimitTag) -> UInt32? {
        let isLast = Int(last) < entries.count && entries[Int(last)].keys > 0 && entries[Int(last)].tag == tag
        return isLast ? last : indexes[tag]
    }

    /// The number of keys of this tag's limit: those of its rule, or those whose callers bring the same numbers.
    package func keys(of tag: LimitTag) -> Int {
        guard !tag.isOfRule else { return keysOfRules[tag.limit] ?? 0 }
        guard entries.count > 4 else { return entries.reduce(0) { $0 + ($1.tag == tag ? $1.keys : 0) } }
        return index(of: tag).map { entries[Int($0)].keys } ?? 0
    }

    /// Whether each index has keys, and a tag that matches.
    package func matching(_ isMatch: (LimitTag) -> Bool) -> [Bool] { entries.map { $0.keys > 0 && isMatch($0.tag) } }

    /// Counts a key, and returns the index of its tag.
    package mutating func add(_ tag: LimitTag) -> UInt32 {
        if let known = index(of: tag) {
            last = known
        } else {
            last = free.popLast() ?? UInt32(entries.count)
            if Int(last) == entries.count { entries.append((tag, 0)) } else { entries[Int(last)].tag = tag }
            indexes[tag] = last
        }
        entries[Int(last)].keys += 1
        if tag.isOfRule { keysOfRules[tag.limit, default: 0] += 1 }
        return last
    }

    /// Counts a key less. There must be one with this tag.
    package mutating func remove(_ tag: LimitTag) { remove(index(of: tag)!) }

    /// Counts a key less.
    package mutating func remove(_ index: UInt32) {
        entries[Int(index)].keys -= 1
        if self[index].isOfRule, let keys = keysOfRules[self[index].limit] {
            keysOfRules[self[index].limit] = keys > 1 ? keys - 1 : nil
        }
        guard entries[Int(index)].keys == 0 else { return }
        indexes[self[index]] = nil
        free.append(index)
    }
}
